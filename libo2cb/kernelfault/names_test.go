// SPDX-License-Identifier: Apache-2.0

package kernelfault

import "testing"

func TestFindsBothNameHashes(t *testing.T) {
	for release, want := range map[string]bool{
		"5.15.161": false, "6.1.197": false, "6.12.113": false, "6.12.117": true, "6.18.62": false, "6.18.63": true,
		"7.2.7": false, "7.3.0": false, "7.4.0": true, "8.0.1": true, "6.12.0-211.el10.x86_64": false,
	} {
		if k, err := Identify(release, "", ""); err != nil || k.FindsBothNameHashes() != want {
			t.Errorf("%s: want %t; %v", release, want, err)
		}
	}
}

// The fixes that were merged for Linux 7.4 end the doubt about that version.
func TestFixedInMainline(t *testing.T) {
	k := Kernel{Version: Version{7, 4, 0}, Exact: true}
	for _, f := range k.Faults() {
		if f.Subsystem == "quorum" || f.Title == "ocfs2/cluster: hold a reference on the heartbeat thread" {
			t.Errorf("Linux 7.4: %s", f)
		}
	}
}
