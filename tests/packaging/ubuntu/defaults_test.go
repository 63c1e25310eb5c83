// SPDX-License-Identifier: Apache-2.0

package ubuntu

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
)

// TestDefaults: a user with sudo sets up a cluster and edits its table. Neither lsblk nor netplan harms it.
func TestDefaults(t *testing.T) {
	s := newSite(t, 2, install)
	s.init()
	s.wantNoDenial(s.beta)
	s.lsblkWorks(s.alpha, s.beta)

	s.addServices()
	s.keepsAddresses("netplan apply")

	s.run(s.alpha, `printf ':::boot:here=run\nhere:sleeper:run,:respawn:exec sleep infinity\n' >>/etc/cltab`)
	s.asAnn(s.alpha, "clbuild --yes", 0, "all nodes have the same configuration")
	for _, n := range s.Nodes() {
		booted.Await(t, n, "clstat | grep -q ^here")
	}
}
