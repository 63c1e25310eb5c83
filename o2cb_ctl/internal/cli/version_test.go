// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"strings"
	"testing"
)

func TestCompareVersions(t *testing.T) {
	ascending := []string{"", "0.7.0", "0.8.0~git", "0.8.0~git20270109.ffff", "0.8.0~git20270110.0000", "0.8.0", "0.8.1", "0.10.0", "1.0.0"}
	for i, a := range ascending {
		for j, b := range ascending {
			if got := compareVersions(a, b); got != cmp.Compare(i, j) {
				t.Errorf("%q compared with %q gives %d", a, b, got)
			}
		}
	}
}

// TestCheckVersion: the advice names the machine with the older version.
func TestCheckVersion(t *testing.T) {
	if err := CheckVersion("beta", Version()); err != nil {
		t.Error(err)
	}
	for version, want := range map[string]string{
		"":       "; upgrade beta to " + Version(),
		"0.7.0":  "; upgrade beta to " + Version(),
		"99.0.0": "; upgrade this machine to 99.0.0",
	} {
		if err := CheckVersion("beta", version); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%q: %v", version, err)
		}
	}
}
