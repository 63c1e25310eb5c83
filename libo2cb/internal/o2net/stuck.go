// SPDX-License-Identifier: Apache-2.0

package o2net

import (
	"slices"

	"github.com/mdlayher/netlink"

	"github.com/o2cb-go/o2cb/internal/sockdiag"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// StuckFinder finds connections that the kernel cannot close after it has declared their node dead.
// The heartbeat thread waits for them. See fault 21 in docs/kernel-faults.md.
type StuckFinder struct {
	// LiveNodes returns the nodes that the kernel counts as alive, or nil if that is unknown.
	LiveNodes func() []int

	settled  []int    // the live nodes when the last search found nothing
	suspects []uint64 // the cookies that the last search found
}

// Find returns the connections to dead nodes that the previous call has seen too. The pause between the calls
// lets the kernel close them itself.
func (f *StuckFinder) Find(c *cluster.Cluster) (stuck []Socket) {
	// Listing sockets is slow on a large server, so do it only after a change.
	if live := f.LiveNodes(); live == nil || slices.Equal(live, f.settled) {
		return nil
	}
	// The order matters. Queued data shows that the node manager has used a socket. If its node is dead
	// afterwards, the kernel never uses it again, even if that node returns.
	sockets, err := find(c, 1<<Established)
	live := f.LiveNodes()
	if err != nil {
		return nil
	}
	earlier, own := f.suspects, c.Local()
	f.settled, f.suspects = live, nil
	for _, s := range sockets {
		isDead := slices.Contains(live, own.Number) && !slices.Contains(live, s.Node.Number)
		if !isDead || s.Queued == 0 || s.Local.Addr() != own.Address {
			continue
		}
		f.settled, f.suspects = nil, append(f.suspects, s.Cookie)
		if slices.Contains(earlier, s.Cookie) {
			stuck = append(stuck, s)
		}
	}
	return stuck
}

// Destroy aborts the connection, and loses its queued messages. The cookie protects a later connection with the same ports.
func (s Socket) Destroy() error {
	_, err := send(s.Query, sockdiag.Destroy, netlink.Acknowledge)
	return err
}
