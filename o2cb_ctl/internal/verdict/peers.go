// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"context"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
)

// This file compares the configuration with the other nodes, without waiting for one that hangs.

// peerPolicy reports whether to ask the other nodes, and whether this node may join the lock domain for that.
func (o Options) peerPolicy(st libo2cb.Status) (ask, join bool) {
	if o.Peers && !o.Unattended {
		return true, true
	}
	allConnected := !slices.ContainsFunc(st.Cluster.Nodes, isUnconnectedPeer)
	isRequested := o.Peers || o.Recheck && len(st.Differing) > 0
	noNodeFails := len(st.Fencing.Overdue)+len(st.Fencing.Unrecovered) == 0
	return isRequested && noNodeFails, o.Peers && allConnected
}

// isUnconnectedPeer reports whether n is another node that is not known to be connected.
func isUnconnectedPeer(n libo2cb.NodeStatus) bool {
	return !n.Local && (n.Connected == nil || !*n.Connected)
}

// compare starts the comparison with the other nodes.
func (o Options) compare(ctx context.Context, m *libo2cb.Manager, st libo2cb.Status) <-chan peerAnswer {
	_, join := o.peerPolicy(st)
	return askPeers(ctx, st.Cluster, st.Differing, func(ctx context.Context, options libo2cb.PeerOptions) (libo2cb.PeerReport, error) {
		options.OnlyIfJoined = !join
		options.Blocks = o.Disks.PeerOptions().Blocks
		return m.Peers(ctx, options)
	})
}

// CompareAgain repeats the comparison in st.Peers with another timeout. After an error, the report is not published.
func (o Options) CompareAgain(ctx context.Context, st libo2cb.Status, timeout time.Duration) libo2cb.PeerReport {
	o, done := o.Shared()
	defer done()
	ctx, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	return (<-o.compare(ctx, libo2cb.New(o.System), st)).report
}

type peerAnswer struct {
	report libo2cb.PeerReport
	err    error
}

// askPeers compares the configurations in the background. The channel delivers an answer no later than the end
// of ctx. If the comparison times out, a node that was known to differ is still reported as different.
func askPeers(ctx context.Context, c *libo2cb.ClusterStatus, differing []libo2cb.Peer, ask func(context.Context, libo2cb.PeerOptions) (libo2cb.PeerReport, error)) <-chan peerAnswer {
	// Prepare the answer for a timeout.
	unknown := libo2cb.PeerReport{Peers: []libo2cb.Peer{}}
	for _, n := range c.Nodes {
		if i := slices.IndexFunc(differing, func(p libo2cb.Peer) bool { return p.Name == n.Name }); i >= 0 {
			unknown.Peers = append(unknown.Peers, differing[i])
		} else if !n.Local {
			unknown.Peers = append(unknown.Peers, libo2cb.Peer{Name: n.Name, Number: n.Number, State: libo2cb.PeerUnknown,
				Differences: []peers.Difference{}, Reason: "no answer in time"})
		}
	}
	options := child.PeerOptions()
	if end, limited := ctx.Deadline(); limited {
		// Wait for nine tenths of the time. The rest is for reporting which nodes have not answered.
		options.Patience = (time.Until(end) * 9 / 10).Round(100 * time.Millisecond)
	}
	answer := make(chan peerAnswer, 1)
	go func() {
		a, late := patience.AbandonOnCancel(ctx, func() (peerAnswer, error) {
			report, err := ask(ctx, options)
			return peerAnswer{report, err}, nil
		})
		if late != nil {
			a.report = unknown
		}
		answer <- a
	}()
	return answer
}
