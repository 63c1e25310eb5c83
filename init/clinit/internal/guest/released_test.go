// SPDX-License-Identifier: Apache-2.0

package guest

import "testing"

// TestReleasedRunsOn: after an upgrade, a daemon and its lines can be of different versions. Never change this text.
func TestReleasedRunsOn(t *testing.T) {
	const released = "the guest runs on beta"
	if RunsOn("beta") != released || Host(released) != "beta" {
		t.Errorf("a line writes %q, and the daemon finds the host %q in %q", RunsOn("beta"), Host(released), released)
	}
}
