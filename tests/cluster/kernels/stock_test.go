// SPDX-License-Identifier: Apache-2.0

package kernels

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestStock is a cluster's life on the release's own kernel. Of the host's release
// tests/cluster/stack does more.
func TestStock(t *testing.T) {
	rig.Soak(t)
	live(t, lab.QEMU())
}
