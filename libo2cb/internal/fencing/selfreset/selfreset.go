// SPDX-License-Identifier: Apache-2.0

// Package selfreset resets this node as soon as it finds evidence that the cluster has declared it dead.
//
// The other nodes have taken over the locks of such a node, and have replayed its journal. The kernel relies on a dead node
// to reset itself, but a machine that was paused does not, and neither does a lone node whose disk hangs. Without this
// package, it would go on with its old locks, and overwrite the changes of the other nodes.
//
// Any one of these is enough evidence:
//
//   - Another node has removed this node's reservation key from a disk. Package keys reports that.
//   - Another node has replayed this node's journal (mount.go).
//   - Another node has written a fence note into this node's heartbeat block (note.go).
//   - Another node has sent a notice that names one of this node's heartbeats (notice.go, expired.go). death.go finds
//     the nodes to which this one sends such a notice.
//
// A false reset stops a healthy node. So each check makes sure that its evidence is about this boot, and not about an earlier
// one, or about the copy of a heartbeat in a snapshot.
//
// The package also marks the volumes that need a check after such a reset (unchecked.go), and prepares each mount for the
// recovery of another node (recovery.go).
//
// # Terms
//
//   - A region is the heartbeat area of a volume, with one block for each node.
//   - A generation is a random number that the kernel chooses at each start of a heartbeat, and writes into its block.
//     The generation 0 means that the heartbeat has ended.
//   - A fence note is what a node writes into the block of another node, to end its heartbeat after a fence.
//   - A notice is an ICMP message that tells a node that it was declared dead.
package selfreset

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// state says what this node knows about its own death. It only ever moves down this list.
type state int

const (
	// alive means that there is no evidence. The first evidence leads to resetting, or to warned if the setting forbids a reset.
	alive state = iota
	// warned means that the evidence was only logged. If the setting changes, further evidence leads to resetting.
	warned
	// resetting means that Reset has been called. It is not called again.
	resetting
)

// Service watches for evidence that this node was declared dead, and sends notices to fenced nodes.
type Service struct {
	*watch.Watcher
	log  host.Log
	keys *keys.Service

	// mu guards the fields below. It is not held during a reset.
	mu          sync.Mutex
	mounts      host.Workers[host.Mount] // one goroutine for each mount of the last call of Follow
	resetIfDead bool                     // the setting: reset this node, and do not only warn
	demote      bool                     // see Follow
	state       state
	evidence    string                        // the first evidence; empty while the state is alive
	superblocks map[host.Mount]*volume.Volume // of those mounts, from their first reading
}

// New returns a service that runs until ctx ends. It only warns until the first call of Follow.
func New(ctx context.Context, w *watch.Watcher, log host.Log, disks *keys.Service) *Service {
	s := &Service{Watcher: w, log: log, keys: disks, mounts: host.Workers[host.Mount]{}}
	disks.OnLostKey = s.lostKey
	disks.OnOldList = func(disk string) { s.declaredDead(logtext.KeysReplaced.With(disk)) }
	go s.watchKernelLog(ctx)
	go s.receiveNotices(ctx)
	go s.watchBlocks(ctx)
	return s
}

// Follow takes the settings and the mounts. demote says that a failover is fast enough to gain from package superblock,
// which saves up to 12 seconds of a recovery.
func (s *Service) Follow(ctx context.Context, set *settings.Settings, mounts []host.Mount, demote bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resetIfDead = set.IfDeclaredDead != settings.Warn
	s.demote = demote
	s.mounts.Match(ctx, mounts, s.watchMount)
	maps.DeleteFunc(s.superblocks, func(m host.Mount, _ *volume.Volume) bool { return !slices.Contains(mounts, m) })
}

// Evidence returns why this node counts as dead, or "".
func (s *Service) Evidence() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.evidence
}

// lostKey is called when another node has removed this node's key from a disk.
func (s *Service) lostKey(disk string) {
	// After the evidence KeyRemoved, "o2cb_ctl why" advises no repair. That would be wrong if this node could still write
	// to another disk.
	if s.keys.AllProtected(true) {
		s.fenced(disk)
	} else {
		s.declaredDead(logtext.PartlyFenced.With(disk))
	}
}

// fenced acts on a fence while all disks are protected. It marks no volume, although some keys may not be gone yet:
// each is removed before its journal is replayed.
func (s *Service) fenced(disk string) { s.act(logtext.KeyRemoved.With(disk), func() {}) }

// declaredDead acts on any other evidence.
func (s *Service) declaredDead(evidence string) { s.act(evidence, s.markUnchecked) }

// act calls record and resets this node, unless the setting forbids that. If the node still runs, it records and logs the
// first evidence.
func (s *Service) act(evidence string, record func()) {
	s.mu.Lock()
	isFirst := s.state == alive
	if isFirst {
		s.state = warned
		s.evidence = evidence
	}
	mustReset := s.resetIfDead && s.state != resetting
	if mustReset {
		s.state = resetting
	}
	s.mu.Unlock()

	if isFirst || mustReset {
		record()
	}
	why := logtext.DeclaredDead.With(evidence)
	if mustReset {
		s.Reset(why)
	}
	if isFirst {
		s.log.Errorf("this node still runs, but %s; power it off now, run tunefs.ocfs2 --fs-features=noindexed-dirs on the volumes, and check them with fsck.ocfs2", why)
	}
}
