// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"net/netip"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
)

// recheckDelay is the time between the two surveys that follow the removal of an address.
const recheckDelay = time.Second

// AddressesRemoved schedules a survey at once if a group should have one of the addresses. systemd-networkd removes
// them whenever it restarts, and the periodic survey would leave a service unreachable for ten seconds.
func (e *Engine) AddressesRemoved(removed []netip.Addr) {
	for _, g := range e.groups {
		for _, l := range g.Lines {
			if a, _, ok := addressOf(l); ok && l.Levels.Has(g.Level) && slices.Contains(removed, a) {
				e.Survey()
				// That survey skips an address that has just been added, and a group that starts or stops a run
				// meanwhile. So a second one follows.
				e.survey.recheck = e.Now().Add(recheckDelay)
			}
		}
	}
}

// SetNFSVanished sets, by group, the addresses that a running NFS package has lost.
func (e *Engine) SetNFSVanished(addresses map[string][]string) { e.nfsVanished = addresses }

// missingNFSAddress describes a lost address of a frozen group's NFS package, or returns "". Without a freeze, hanfs monitor
// adds the address again or fails. During a freeze it only waits, so no line shows that the server is unreachable.
func (e *Engine) missingNFSAddress(g *group.Group) string {
	vanished := e.nfsVanished[g.Name]
	if len(vanished) == 0 || !g.Frozen || g.State != group.Done {
		return ""
	}
	return "the address " + vanished[0] + " has vanished"
}
