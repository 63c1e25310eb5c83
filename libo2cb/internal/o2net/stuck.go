// SPDX-License-Identifier: Apache-2.0

package o2net

import (
	"slices"

	"github.com/mdlayher/netlink"

	"github.com/o2cb-go/o2cb/internal/sys/sockdiag"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// StuckFinder finds connections that the kernel cannot close after it has declared their node dead.
// The heartbeat thread waits for them. See fault 21 in docs/kernel-faults.md.
type StuckFinder struct {
	// LiveNodes returns the nodes that the kernel counts as alive, or nil if that is unknown.
	LiveNodes func() []int

	settled  []int    // the live nodes at the last search, if that found no suspect; otherwise nil
	suspects []uint64 // the cookies (the kernel's unique socket IDs) of the last search's connections to dead nodes
}

// Find returns the connections to dead nodes that have queued data, and that the previous call has seen too. The
// pause between the calls gives the kernel time to close them itself.
func (f *StuckFinder) Find(c *cluster.Cluster) (stuck []Socket) {
	// Listing sockets is slow on a large server. Skip it if the last search found nothing and the same nodes are
	// alive.
	if live := f.LiveNodes(); live == nil || slices.Equal(live, f.settled) {
		return nil
	}
	// The sockets must be listed before the live nodes are read. Queued data shows that the node manager has used a
	// socket. If the socket's node is dead after that, the kernel never uses the socket again, even if the node
	// returns. So destroying it cannot break a connection that is in use.
	sockets, err := find(c, 1<<Established)
	live := f.LiveNodes()
	if err != nil {
		return nil
	}
	earlier, own := f.suspects, c.Local()
	f.settled, f.suspects = live, nil
	for _, s := range sockets {
		// The list of live nodes counts only if it includes this node.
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

// Destroy aborts the connection, which loses its queued messages. The request names the socket's cookie, so it
// cannot hit a later connection with the same ports.
func (s Socket) Destroy() error {
	_, err := send(s.Query, sockdiag.Destroy, netlink.Acknowledge)
	return err
}
