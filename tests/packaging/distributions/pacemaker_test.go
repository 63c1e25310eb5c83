// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"regexp"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestPacemaker prints what Pacemaker takes for one web server with its address: the figures in
// docs/clinit.md.
func TestPacemaker(t *testing.T) {
	rig.Soak(t)
	got := contain(t, "bookworm-systemd-pacemaker", "", "pacemaker.sh")
	if !regexp.MustCompile(`^packages: [1-9]\d*\ncorosync: [1-9]\d* MiB\npacemaker: [1-9]\d* MiB\n$`).MatchString(got) {
		t.Errorf("got\n%s", got)
	}
	t.Log("\n" + got)
}
