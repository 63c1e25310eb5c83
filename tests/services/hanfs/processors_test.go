// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// heard prints a sum that changes when the system's own nfsdcld hears of a start of the server: it writes that down.
const heard = "md5sum /var/lib/nfs/nfsdcld/main.sqlite"

// TestTwoProcessors: on a machine with two processors the kernel hears the nfsdcld that is the quicker one. It has
// to be the package's at every start, although the system's own was left running: what that one writes down stays
// on its node, so that clients lose their locks at the next move.
func TestTwoProcessors(t *testing.T) {
	rig.Soak(t)
	n := alone(t, settings, lab.QEMU(), lab.Processors(2))
	n.MustShell(leftover)
	before := n.MustShell(heard).Stdout
	for range rig.Rounds(4) {
		n.MustShell(leftover)
		n.MustRun("hanfs", "start", "--force", "nfs")
		n.MustRun("hanfs", "stop", "nfs")
	}
	if after := n.MustShell(heard).Stdout; after != before {
		t.Errorf("the system's own nfsdcld has heard the kernel")
	}

	// Without hanfs it does hear the kernel, and the sum tells.
	n.MustShell(leftover)
	await(t, n, "rpc.nfsd -V 4 -N 3 1 && rpc.nfsd 0 && ["+` "$(`+heard+`)" != "`+strings.TrimSpace(before)+`" ]`)
}
