// SPDX-License-Identifier: Apache-2.0

package compare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// peersFile is taken by the child process that asks the other nodes.
const peersFile = "run/o2cb/peers"

// Inquiry is one query to the other nodes.
type Inquiry struct {
	Options
	Root  string // the root directory of the system
	Users *usage.View
	DLMFS func() (string, error) // returns the mount point of dlmfs
	// Look returns the kernel's cluster, or nil if there is none, and the record that this node publishes.
	Look func() (*cluster.Cluster, peers.Record, error)
	// HoldOff blocks changes of the cluster until the returned file is closed, both in this process
	// and in the child.
	HoldOff func(context.Context) (*os.File, error)

	cluster *cluster.Cluster // nil for none
	own     peers.Record
	fencing []byte // this node's
	report  *Report
}

// Run publishes this node's configuration and, if ask is true, compares the other nodes' with it.
// The report explains any information that is unavailable. An error means that this node's own
// configuration cannot be read.
func (q *Inquiry) Run(ctx context.Context, ask bool) (Report, error) {
	report := Report{Peers: []Peer{}}
	q.Patience = cmp.Or(q.Patience, DefaultPatience)
	q.report = &report
	err := q.look()
	if err != nil || q.cluster == nil {
		report.Reason = errNotOnline.Error()
		return report, err
	}
	if ask {
		report.Peers = unknownPeers(q.cluster)
	}
	q.run(ctx)
	return report, nil
}

func (q *Inquiry) path(rel string) string { return filepath.Join(q.Root, rel) }

// look reads the kernel's cluster.
func (q *Inquiry) look() (err error) {
	q.cluster, q.own, err = q.Look()
	return err
}

// unknownPeers returns all registered nodes but the local one.
func unknownPeers(have *cluster.Cluster) []Peer {
	all := []Peer{}
	for _, n := range have.Nodes {
		if !n.Local {
			all = append(all, Peer{Name: n.Name, Number: n.Number, State: Unknown, Differences: []peers.Difference{}})
		}
	}
	return all
}

// run asks and fills the report.
func (q *Inquiry) run(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, q.Patience)
	defer cancel()
	if err := q.ask(ctx); err != nil {
		q.report.Reason = err.Error()
		for i := range q.report.Peers {
			q.report.Peers[i].Reason = "no node was asked: " + err.Error()
			q.report.Peers[i].TimedOut = ctx.Err() != nil || errors.Is(err, peers.ErrNoAnswer)
		}
	}
	q.addRefusals(q.beating())
}

// ask has a child ask the other nodes. The child has the lock that holds off
// changes as long as it lives: none pulls the heartbeat away under it, and none
// is refused because of it.
func (q *Inquiry) ask(ctx context.Context) error {
	if q.OnlyIfJoined {
		if joined, err := q.Users.Joined(ctx, peers.DomainName); !joined {
			return cmp.Or(err, errNotJoined)
		}
	}
	if err := q.reach(ctx); err != nil {
		return err
	}
	held, err := q.HoldOff(ctx)
	if err != nil {
		return needsRoot(err)
	}
	defer held.Close()
	if err := q.look(); err != nil { // somebody may have changed it till now
		return err
	}
	if q.cluster == nil {
		return errNotOnline
	}
	mount, err := q.DLMFS()
	if err != nil {
		return err
	}
	// Listing can be given up when somebody joins or leaves a domain, looking for
	// one name cannot.
	joined, err := q.Users.Joined(ctx, peers.DomainName)
	if err != nil {
		return err
	}
	asker := peers.Asker{Path: q.Path, Args: q.Args, LockFile: q.path(peersFile), Keep: []*os.File{held}}
	request := peers.Request{Mount: mount, Node: q.own.Node}
	if unsafe := q.unsafeToJoin(ctx, q.cluster); unsafe != nil {
		// That there was no time to look is no reason to leave.
		if joined && ctx.Err() == nil {
			return leavePeers(ctx, &asker, request, unsafe)
		}
		return unsafe
	}
	if !joined {
		if err := q.mayHang(); err != nil {
			return err
		}
	}
	record := q.own.Encode()
	q.fencing = q.readFencing()
	request.Record, request.Fencing = record[:], q.fencing
	for _, p := range q.report.Peers {
		request.Ask = append(request.Ask, p.Number)
	}
	reply, err := asker.Ask(ctx, request)
	if err != nil {
		return err
	}
	if reply.Publish != nil {
		return whyNotPublished(reply.Publish)
	}
	q.report.Published = true
	for i := range q.report.Peers {
		q.compare(&q.report.Peers[i], reply)
	}
	return nil
}

// mayHang returns why not to join now. While a node is alive and not connected,
// because its timeouts are others, say, the kernel waits for half a minute, and
// all of dlmfs with it, before it refuses.
func (q *Inquiry) mayHang() error {
	for _, r := range q.refusals() {
		if !r.Connected {
			return fmt.Errorf("no node can join a lock domain while node %d is alive and not connected: %s", r.Node, r.Text)
		}
	}
	return nil
}

// leavePeers leaves the domain and returns why.
func leavePeers(ctx context.Context, asker *peers.Asker, request peers.Request, why error) error {
	request.Leave = true
	reply, err := asker.Ask(ctx, request)
	if err == nil {
		err = reply.Publish
	}
	if err != nil {
		return fmt.Errorf("%w; and lock domain %s cannot be left: %w", why, peers.DomainName, err)
	}
	return why
}

// needsRoot says what a refusal of permission means here.
func needsRoot(err error) error {
	if errors.Is(err, unix.EACCES) || errors.Is(err, unix.EPERM) {
		return fmt.Errorf("only root may ask: %w", err)
	}
	return err
}
