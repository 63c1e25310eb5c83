// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/compare"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
)

// Types for comparing the configurations of the nodes. See package compare.
type (
	// PeerState is the result of comparing another node's configuration with this node's.
	PeerState = compare.State
	// Peer is another node of the kernel's cluster, compared with this one.
	Peer = compare.Peer
	// PeerReport is the result of comparing the configurations of the nodes.
	PeerReport = compare.Report
	// PeerOptions control how the other nodes are queried.
	PeerOptions = compare.Options
)

// The states of a peer.
const (
	PeerSame    = compare.Same
	PeerDiffers = compare.Differs
	PeerUnknown = compare.Unknown
)

// DefaultPatience is the default time to wait for the other nodes.
const DefaultPatience = compare.DefaultPatience

// Peers publishes this node's running configuration to the other nodes of the kernel's cluster, and
// compares theirs with it. It needs root and a heartbeat. The report explains any information that
// is unavailable. An error means that this node's own configuration cannot be read.
//
// Peers joins the lock domain [peers.DomainName]. The node stays in it until [Manager.Offline], or
// until its last heartbeat stops. In local mode a node that loses its last heartbeat while it is in
// a domain cannot use locks again until it reboots. Peers therefore publishes only if nothing
// except this package can stop the last region implicitly, and leaves the domain when that no
// longer holds.
//
// Changes of the cluster are blocked during the query. Peers returns within PeerOptions.Patience
// plus one second, even if the kernel hangs. It saves the nodes that differ for [Status].Differing.
// Such a node keeps its saved result if it does not answer in time, or if the caller is not root.
func (m *Manager) Peers(ctx context.Context, o PeerOptions) (_ PeerReport, err error) {
	defer explain("ask the other nodes", &err)
	report, err := m.peers(ctx, o, true)
	if err != nil {
		return report, err
	}
	// A node that differed last time keeps that result if it could not be asked now.
	for _, saved := range m.differing() {
		i := slices.IndexFunc(report.Peers, func(p Peer) bool { return p.Name == saved.Name })
		unanswered := i >= 0 && report.Peers[i].State == PeerUnknown
		if unanswered && (report.Peers[i].TimedOut || os.Geteuid() != 0) {
			report.Peers[i] = saved
		}
	}
	m.saveDiffering(report.Peers)
	return report, nil
}

// Publish is like [Manager.Peers], but only publishes this node's running configuration. It does
// not query the other nodes, so the report has no peers. It discards the result of the last comparison.
func (m *Manager) Publish(ctx context.Context, o PeerOptions) (_ PeerReport, err error) {
	defer explain("publish the configuration", &err)
	m.saveDiffering(nil)
	return m.peers(ctx, o, false)
}

// differingFile holds the peers that differed in the last comparison.
const differingFile = "run/o2cb/differing.json"

// saveDiffering saves those of the peers that differ, or removes the file if none does. It ignores errors: only root
// can write the file, and the caller has its result anyway.
func (m *Manager) saveDiffering(all []Peer) {
	path := rootpath.JoinNoFollow(m.root, differingFile)
	differing := slices.DeleteFunc(slices.Clone(all), func(p Peer) bool { return p.State != PeerDiffers })
	if len(differing) == 0 {
		_ = os.Remove(path)
		return
	}
	text, _ := json.Marshal(differing) // it has only plain types
	_ = smallfile.Write(path, text, 0o644)
}

// differing returns the peers that saveDiffering has saved, or nil if the file is missing or unreadable.
func (m *Manager) differing() (saved []Peer) {
	text, err := os.ReadFile(rootpath.JoinNoFollow(m.root, differingFile))
	if err != nil || json.Unmarshal(text, &saved) != nil {
		return nil
	}
	return saved
}

// peers publishes this node's record. With ask it also reads those of the other nodes, and compares them.
func (m *Manager) peers(ctx context.Context, o PeerOptions, ask bool) (PeerReport, error) {
	q := compare.Inquiry{Options: o, Root: m.root, Users: m.usage, DLMFS: m.stack.DLMFS, HoldOff: m.holdOff,
		Look: func() (*cluster.Cluster, peers.Record, error) {
			_, have, err := m.operations.Running()
			if err != nil || have == nil {
				return nil, peers.Record{}, err
			}
			return have, m.ownRecord(have), nil
		}}
	return q.Run(ctx, ask)
}

// holdOff takes the operations' lock in shared mode, which delays changes of the cluster.
func (m *Manager) holdOff(ctx context.Context) (*os.File, error) {
	f, err := m.operations.TakeLock(ctx, unix.LOCK_SH)
	if err != nil && ctx.Err() != nil {
		return nil, fmt.Errorf("another process is changing the cluster: %w", err)
	}
	return f, err
}

// ownRecord returns what this node publishes.
func (m *Manager) ownRecord(have *cluster.Cluster) peers.Record {
	r := peers.Record{Layout: peers.LayoutOf(have), Timing: have.Timing}
	if local := have.Local(); local != nil {
		r.Node = local.Number
	}
	// If the file cannot be read, the digest stays zero. Other nodes may report that as a
	// difference.
	if file, _, err := conf.Load(m.configPath()); err == nil {
		if c := file.Cluster(have.Name); c != nil {
			r.File = peers.LayoutOf(c).Digest()
		}
	}
	return r
}
