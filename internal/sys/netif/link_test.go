// SPDX-License-Identifier: Apache-2.0

package netif

import "testing"

func TestLinkWorks(t *testing.T) {
	bridge, bond := link{index: 1, kind: "bridge", running: true}, link{index: 1, kind: "bond", running: true}
	dead, live, guest := link{index: 2, master: 1}, link{index: 3, master: 1, running: true}, link{index: 4, master: 1, kind: "tun", running: true}
	for name, c := range map[string]struct {
		links Links
		works bool
	}{
		"no carrier":                {Links{dead}, false},
		"a bond with one good port": {Links{bond, dead, live}, true},
		"an unmonitored bond":       {Links{bond, dead}, false},
		"a bridge with a guest":     {Links{bridge, dead, guest}, false},
		"a bridge only for guests":  {Links{bridge, guest}, true},
		"a VLAN on a dead bridge":   {Links{{index: 5, parent: 1, kind: "vlan", running: true}, bridge, dead, guest}, false},
		"a veth pair":               {Links{{index: 1, parent: 2, kind: "veth", running: true}, {index: 2, parent: 1, kind: "veth", running: true}}, true},
	} {
		if got := c.links.works(c.links[0]); got != c.works {
			t.Errorf("%s: works is %t", name, got)
		}
	}
}
