// SPDX-License-Identifier: Apache-2.0

// Package compare finds nodes of a running cluster whose configuration differs from this
// node's. It first makes sure that this node may join a lock domain. Then it publishes its
// configuration and asks for the others through package peers. If a node does not answer, it
// uses the heartbeat blocks and the kernel's log.
//
// A peer is another node of the cluster. A lock domain is a named set of
// cluster locks. Each lock has a value block of 64 bytes, and a node publishes
// data by writing it there. A heartbeat block is the sector of a shared disk
// that a node rewrites to show that it is alive, and a region is the disk area
// with these blocks. A refusal is a message in the kernel's log that two nodes
// could not connect or share a domain.
//
// This package exists for the product itself. Other programs should start at
// package libo2cb.
//
// Do not use it to compare configuration files that are not in use.
package compare

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/mounts/mounthelper"
	"github.com/o2cb-go/o2cb/internal/mounts/mountsource"
	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// State is the result of comparing another node's configuration with this node's.
type State string

// The states of a peer.
const (
	Same    State = "same"
	Differs State = "differs"
	Unknown State = "unknown"
)

// Peer is another node of the kernel's cluster, compared with this one.
type Peer struct {
	Name        string             `json:"name"`
	Number      int                `json:"number"`
	State       State              `json:"state"`
	Differences []peers.Difference `json:"differences"`      // what differs, as far as it is known
	Reason      string             `json:"reason,omitempty"` // why the state is unknown, or how it is known without a reply
	// TimedOut reports that the state is unknown only because the time was up.
	TimedOut bool `json:"-"`
}

// Report is the result of comparing the configurations of the nodes.
type Report struct {
	// Published says that the other nodes can read this one's configuration.
	Published bool `json:"published"`
	// Reason is why it is not published.
	Reason string `json:"reason,omitempty"`
	Peers  []Peer `json:"peers"` // all registered nodes but this one, by number
}

// Options control how the other nodes are queried.
type Options struct {
	// Path is the program to run as a child process, and Args holds its name and arguments. The
	// program must call [peers.Serve]. See the source of o2cb_ctl for an example.
	Path string
	Args []string
	// Patience is how long to wait for replies. Zero means DefaultPatience.
	Patience time.Duration
	// OnlyIfJoined keeps this node from joining the lock domain. A program that runs unattended should
	// set it, because nodes that share no heartbeat region would each form a domain of the same name.
	OnlyIfJoined bool
	// Blocks reads the heartbeat blocks of a region, in a process that may hang. It is used to find
	// out whether a disconnected node is alive. Without it this node may have to wait a minute for
	// such a node, and the cluster cannot go offline during that time.
	Blocks func(ctx context.Context, r cluster.Region) ([]volume.Slot, error)
}

// DefaultPatience is the default time to wait for the other nodes. They reply either within
// milliseconds, or not until a failed node is declared dead.
const DefaultPatience = 5 * time.Second

// peersFile is the lock file of the child process that queries the other nodes.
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

	cluster  *cluster.Cluster // nil for none
	own      peers.Record
	fencing  []byte            // this node's
	uncopied []settings.Change // the values behind the checksums in fencing
	mounts   map[string]mountsource.Source
	report   *Report
}

// Run publishes this node's configuration and, if ask is true, compares the other nodes' with it.
// The report explains any information that is unavailable. An error means that this node's own
// configuration cannot be read.
func (q *Inquiry) Run(ctx context.Context, ask bool) (Report, error) {
	report := Report{Peers: []Peer{}}
	q.Patience = cmp.Or(q.Patience, DefaultPatience)
	q.report = &report
	err := q.readCluster()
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

// readCluster reads the kernel's cluster.
func (q *Inquiry) readCluster() (err error) {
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

// run queries the peers and fills the report, within the time limit Patience.
// It starts again if this node's configuration changes meanwhile. For peers
// that did not answer, it then consults the heartbeat blocks and the kernel's
// log.
func (q *Inquiry) run(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, q.Patience)
	defer cancel()
	err := q.ask(ctx)
	for errors.Is(err, errOutdated) && ctx.Err() == nil {
		err = q.ask(ctx)
	}
	if err != nil {
		q.report.Reason = err.Error()
		for i := range q.report.Peers {
			q.report.Peers[i].Reason = "no node was asked: " + err.Error()
			q.report.Peers[i].TimedOut = ctx.Err() != nil || errors.Is(err, peers.ErrNoAnswer)
		}
	}
	q.addRefusals(q.liveSlots())
}

// ask queries the other nodes through a child process. Until it exits, the child holds the lock
// that delays changes of the cluster. So a change cannot stop the heartbeat that the child needs,
// and is not refused because of the child.
func (q *Inquiry) ask(ctx context.Context) error {
	if q.OnlyIfJoined {
		if joined, err := q.Users.Joined(ctx, peers.DomainName); !joined {
			return cmp.Or(err, errNotJoined)
		}
	}
	if err := q.awaitConnections(ctx); err != nil {
		return err
	}
	held, err := q.HoldOff(ctx)
	if err != nil {
		return needsRoot(err)
	}
	defer held.Close()
	if err := q.readCluster(); err != nil { // it may have changed before the lock was taken
		return err
	}
	if q.cluster == nil {
		return errNotOnline
	}
	mount, err := q.DLMFS()
	if err != nil {
		return err
	}
	// Joined lists the domains. A listing can be cancelled while a process joins or leaves a
	// domain, but the lookup of one name cannot.
	joined, err := q.Users.Joined(ctx, peers.DomainName)
	if err != nil {
		return err
	}
	asker := peers.Asker{Path: q.Path, Args: q.Args, LockFile: rootpath.JoinNoFollow(q.Root, peersFile), Keep: []*os.File{held}}
	request := peers.Request{Mount: mount, Node: q.own.Node}
	if unsafe := q.unsafeToJoin(ctx, q.cluster); unsafe != nil {
		// Stay in the domain if the check only timed out.
		if joined && ctx.Err() == nil {
			return leavePeers(ctx, &asker, request, unsafe)
		}
		return unsafe
	}
	if !joined {
		if dlmfs.IsStarting(q.Root) { // this node could form the domain alone
			return errStarting
		}
		if err := q.checkRefusals(); err != nil {
			return err
		}
	}
	return q.exchange(ctx, &asker, request)
}

// exchange publishes this node's records, asks for those of the peers, and
// compares them. The caller holds off changes of the cluster, and has checked
// that this node may join the lock domain.
func (q *Inquiry) exchange(ctx context.Context, asker *peers.Asker, request peers.Request) error {
	record := q.own.Encode()
	q.fencing = q.readFencing()
	request.Record, request.Fencing = record[:], q.fencing
	now := time.Now() // before the reading, so that no unmount is older
	q.mounts = q.readMounts()
	request.Mounts = encodeMounts(q.mounts, now)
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
	if ctx.Err() == nil && q.filesChanged() {
		return errOutdated
	}
	q.report.Published = true
	for i := range q.report.Peers {
		q.compare(ctx, &q.report.Peers[i], reply)
	}
	return nil
}

// errOutdated makes run publish and ask again.
var errOutdated = errors.New("the configuration has changed while it was published")

// filesChanged reports whether the published records are outdated. They may then have replaced the newer ones of
// another process, and the other nodes would keep reporting a difference.
func (q *Inquiry) filesChanged() bool {
	_, own, err := q.Look()
	recordChanged := err == nil && own.Encode() != q.own.Encode()
	return recordChanged || !bytes.Equal(q.readFencing(), q.fencing)
}

// checkRefusals returns an error if joining would block. While a live node is disconnected, for
// example because its timeouts differ, the kernel blocks all of dlmfs for half a minute and then
// refuses the join.
func (q *Inquiry) checkRefusals() error {
	for _, r := range q.refusals() {
		if !r.Connected {
			return fmt.Errorf("no node can join a lock domain while node %d is alive and not connected: %s",
				r.Node, r.Text)
		}
	}
	return nil
}

// leavePeers leaves the peers' lock domain. It returns the error why, together with any failure to
// leave.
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

// needsRoot adds an explanation to a permission error.
func needsRoot(err error) error {
	if errors.Is(err, unix.EACCES) || errors.Is(err, unix.EPERM) {
		return fmt.Errorf("only root may ask: %w", err)
	}
	return err
}

// Reasons not to join the peers' lock domain.
var (
	errNotOnline   = errors.New("no cluster is online")
	errNoLocalNode = errors.New("this host is not a registered node of the cluster")
	errNoHeartbeat = errors.New("no heartbeat runs on this node")
	errStarting    = errors.New("the heartbeat of this node is still starting")
	errNotJoined   = errors.New("not compared yet; to compare, type: o2cb_ctl status")
	errUnguarded   = errors.New("with the C ocfs2_hb_ctl the last umount would stop the heartbeat; " +
		"to compare, type: o2cb_ctl heartbeat start DEVICE")
)

// unsafeToJoin returns an error if this node's heartbeat could stop while it is in the peers' lock
// domain.
//
// In global mode the kernel prevents that. In local mode there must be a region that only libo2cb
// will stop, because libo2cb leaves idle domains first. A region qualifies if it has a user other
// than a mount, or if it is mounted and the kernel's unmount helper is ours.
func (q *Inquiry) unsafeToJoin(ctx context.Context, have *cluster.Cluster) error {
	running := slices.DeleteFunc(slices.Clone(have.Regions), func(r cluster.Region) bool { return r.Device == "" })
	switch {
	case have.Local() == nil:
		return errNoLocalNode
	case len(running) == 0:
		return errNoHeartbeat
	case have.Mode() == cluster.GlobalHeartbeat:
		return nil
	}
	mounts, err := q.Users.Mounted(ctx)
	if err != nil {
		return err
	}
	mounting := q.mountsInProgress()
	ours := q.unmountHelperIsOurs()
	for _, r := range running {
		users, _, err := heartbeat.New(nil, nil).References(r.Name)
		if err != nil {
			return err
		}
		device := DeviceNumber(q.Root, r.Device)
		// users counts the references to the region. Subtract that of a mount
		// and those of running mount helpers, to see whether any other remains.
		isMounted := slices.ContainsFunc(mounts, func(v procfs.Mount) bool { return v.Device == device })
		if isMounted {
			users--
		}
		hasOtherUsers := users-mounting > 0
		if (isMounted && ours) || hasOtherUsers {
			return nil
		}
	}
	return errUnguarded
}

// DeviceNumber returns "major:minor" for the kernel's short name of a block device, or "" if the
// number is unknown.
func DeviceNumber(root, name string) string { return blockdev.ByName(root, name).Number() }

// mountsInProgress returns the number of running mount helpers. Each counts as a user of its region
// before the volume appears as mounted, and stops the region unchecked if the mount fails. Our
// mount.ocfs2 and the original, whose name has a suffix, are one user each.
func (q *Inquiry) mountsInProgress() int {
	n := 0
	processes := procfs.New(q.Root)
	_ = processes.Each(context.Background(), func(pid int) {
		if mounthelper.IsProcess(processes.Process(pid)) {
			n++
		}
	})
	return n
}

// unmountHelperIsOurs reports whether the program that the kernel runs at unmount is a link to
// o2cb_ctl. The C ocfs2_hb_ctl is a regular file.
func (q *Inquiry) unmountHelperIsOurs() bool {
	path, err := smallfile.Read(q.path("proc/sys/fs/ocfs2/nm/hb_ctl_path"))
	if err != nil {
		return false
	}
	target, err := filepath.EvalSymlinks(q.path(path))
	return err == nil && filepath.Base(target) == "o2cb_ctl"
}
