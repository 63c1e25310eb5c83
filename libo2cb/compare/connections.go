// SPDX-License-Identifier: Apache-2.0

package compare

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/klog"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/o2net"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// The node manager is the kernel's part of O2CB. It keeps one TCP connection to
// each live node. This file checks those connections before this node joins a
// lock domain, and explains missing answers with the refusals in the kernel's
// log.

// Connections are the kernel's TCP connections, by the other end's address.
type Connections map[netip.Addr][]Ports

// Ports holds the ports at the two ends of a connection.
type Ports struct {
	Local, Remote int
	// Silent is set if the other end has not acknowledged data for several seconds despite
	// retransmissions. The kernel reports such a connection as established until the node is dead.
	Silent bool
}

// silentAfter is the number of retransmissions after which a connection counts as silent. They take
// 6 s, because TCP starts at 0.2 s and doubles the delay. The node manager sends data every two
// seconds.
const silentAfter = 5

// Connected returns the TCP connections of process 1, which shares the node manager's network
// namespace even if this process does not. It falls back to the connections of this process. The
// result known is false if neither can be read.
func Connected(root string) (all Connections, known bool) {
	found, known := o2net.List(root)
	if !known {
		return nil, false
	}
	return byAddress(found), true
}

func byAddress(found []procfs.Connection) Connections {
	all := Connections{}
	for _, c := range found {
		if at := c.Remote.Addr(); c.State == o2net.Established {
			all[at] = append(all[at], Ports{int(c.Local.Port()), int(c.Remote.Port()), c.Again >= silentAfter})
		}
	}
	return all
}

// To reports whether this node's node manager for c is connected to node n. The node with the
// higher number connects to the other's port.
func (all Connections) To(n cluster.Node, c *cluster.Cluster) bool { return len(all.linksTo(n, c)) > 0 }

// Silent reports whether node n is connected, and does not answer.
func (all Connections) Silent(n cluster.Node, c *cluster.Cluster) bool {
	found := all.linksTo(n, c)
	return len(found) > 0 && !slices.ContainsFunc(found, func(p Ports) bool { return !p.Silent })
}

func (all Connections) linksTo(n cluster.Node, c *cluster.Cluster) []Ports {
	var found []Ports
	for _, p := range all[n.Address] {
		if o2net.IsLink(p.Local, p.Remote, n, c) {
			found = append(found, p)
		}
	}
	return found
}

const (
	// connectTimeout is how long two nodes may take to connect after they see each other's heartbeat: one
	// heartbeat interval plus a second.
	connectTimeout = 3 * time.Second
	connectPoll    = 200 * time.Millisecond
)

// awaitConnections waits briefly until all live nodes are connected. Call it before taking any
// lock.
//
// A live node stays disconnected if the nodes disagree about a number or an address, or because of
// a firewall. Joining a lock domain then blocks for a minute. Neither a signal nor stopping the
// cluster interrupts that wait.
func (q *Inquiry) awaitConnections(ctx context.Context) error {
	for deadline := time.Now().Add(connectTimeout); ; {
		err := q.checkConnections(ctx)
		if err == nil || time.Now().After(deadline) {
			return err
		}
		if patience.Sleep(ctx, connectPoll) != nil {
			return err
		}
	}
}

// checkConnections returns an error if a live node is not connected. It reads the heartbeat blocks
// only if a connection is missing.
func (q *Inquiry) checkConnections(ctx context.Context) error {
	all, known := Connected(q.Root)
	if !known || q.Blocks == nil {
		return nil
	}
	disconnected := slices.DeleteFunc(slices.Clone(q.cluster.Nodes), func(n cluster.Node) bool {
		return n.Local || all.To(n, q.cluster)
	})
	if len(disconnected) == 0 {
		return nil
	}
	for _, r := range q.cluster.Regions {
		if r.Device == "" {
			continue
		}
		slots, err := q.Blocks(ctx, r)
		if err != nil {
			return fmt.Errorf("node %s is not connected, and whether it is alive cannot be read: %w",
				disconnected[0].Name, err)
		}
		for _, n := range disconnected {
			isLive := func(s volume.Slot) bool { return s.Number == n.Number && beat.Fresh(s, time.Now()) }
			if slices.ContainsFunc(slots, isLive) {
				return fmt.Errorf("no node can join a lock domain while node %s (number %d, %s) is alive and not connected, or has just died: "+
					"compare the cluster.conf of both nodes, then the network", n.Name, n.Number, n.Address)
			}
		}
	}
	return nil
}

// refusals returns the refusals of peers in the kernel log, except those that no longer apply.
func (q *Inquiry) refusals() []peers.Refusal {
	now := klog.Now()
	return slices.DeleteFunc(peers.Refusals(klog.Read(q.path("dev/kmsg"))), func(r peers.Refusal) bool {
		// A refusal is outdated if this node's setting has changed since. A
		// refusal to connect has expired if the kernel has stopped repeating
		// it.
		outdated := r.Own != "" && r.Own != q.own.Timing.Get(cluster.Setting(r.Setting))
		expired := !r.Connected && now-r.At > q.maxRefusalAge()
		return outdated || expired
	})
}

// maxRefusalAge returns the time within which the kernel logs a lasting refusal again. A refused
// node retries after the reconnect delay, or after the idle timeout at the latest.
func (q *Inquiry) maxRefusalAge() time.Duration {
	return 2*(q.own.Timing.IdleTimeout+q.own.Timing.ReconnectDelay) + 10*time.Second
}

// addRefusals adds the refusals in the kernel log to the peers that did not answer. For the dead
// threshold it prefers a peer's heartbeat block, which is more recent.
func (q *Inquiry) addRefusals(live map[int]volume.Slot) {
	if !slices.ContainsFunc(q.report.Peers, unanswered) {
		return
	}
	refusals := q.refusals()
	for i := range q.report.Peers {
		p := &q.report.Peers[i]
		if !unanswered(*p) {
			continue
		}
		slot, isLive := live[p.Number]
		for _, r := range refusals {
			superseded := isLive && r.Setting == string(cluster.DeadThreshold)
			if r.Node == p.Number && !superseded {
				q.addRefusal(p, r)
			}
		}
		if isLive {
			q.compareDeadThreshold(p, slot)
		}
	}
}

// addRefusal adds one refusal to a peer. A refusal without a setting only
// explains why the peer's state is unknown.
func (q *Inquiry) addRefusal(p *Peer, r peers.Refusal) {
	if r.Setting == "" {
		if p.State == Unknown {
			p.Reason = "the kernel's log: " + r.Text
		}
		return
	}
	d := peers.Difference{Setting: r.Setting, Own: r.Own, Theirs: r.Theirs}
	if d.Own == "" {
		// The kernel has logged that the values differ, but not what they are.
		d.Own, d.Theirs = q.own.Layout.Describe(r.Setting), "another"
	}
	if p.State == Unknown {
		p.State, p.Reason = Differs, "the kernel's log: "+r.Text
	}
	p.Differences = append(p.Differences, d)
}
