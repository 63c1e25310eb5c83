// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// This file is the part of watchdog fencing that removes keys. In watchdog fencing, each node promises to reset itself
// soon after it has lost its disks and the network, and the other nodes recover it when that time is over. But a paused
// machine cannot keep its promise. So all its disks must refuse its writes before it is recovered:
//
//  1. A node sends the result of [Service.Own] with each promise.
//  2. The receiver finds those disks with [Service.DisksWith]. It relies on the promise only if it uses all of them.
//  3. When the promised time is over, the receiver removes the keys with [Exclusion.Apply].

// Own returns this node's key on each of its disks, if all are protected. Otherwise it returns the name of one that is
// not. Both are empty until the disks have been read.
func (s *Service) Own() (own []uint64, unprotected string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// The list has to be complete. Otherwise this node could be recovered while it can still write to a disk.
	if len(s.storage.unsupported) > 0 {
		devices := slices.Collect(maps.Keys(s.storage.unsupported))
		return nil, slices.Min(devices)
	}
	for _, disk := range s.storage.disks {
		state, isRead := s.states[disk.ID]
		if !isRead {
			return nil, ""
		}
		if state.report.State != Protected {
			return nil, disk.Name
		}
		own = append(own, uint64(state.own))
	}
	return own, ""
}

// DisksWith takes the result of [Service.Own] on another node, and returns the IDs of those disks. It returns nil unless
// this node uses all of them, and they are protected. The keys identify the disks, because the IDs can differ between nodes.
func (s *Service) DisksWith(theirs []uint64) (ids []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// The keys are counted, because an older version can register the same key on several disks.
	disksToFind := map[key]int{}
	for _, k := range theirs {
		disksToFind[key(k)]++
	}
	for id, state := range s.states {
		if state.report.State != Protected {
			continue
		}
		for _, k := range state.keys {
			if _, isTheirs := disksToFind[k]; isTheirs {
				ids = append(ids, id)
				disksToFind[k]--
			}
		}
	}
	// This node cannot remove a key from a disk that it does not use. The other node could still write there.
	for _, missing := range disksToFind {
		if missing > 0 {
			return nil
		}
	}
	return ids
}

// Exclusion describes the keys to remove from a node whose promised time is over.
type Exclusion struct {
	Node  int
	Keys  []uint64     // the result of [Service.Own] on that node
	Disks []string     // the result of [Service.DisksWith] for these keys
	Valid func() bool  // reports whether the fence may still go on; it is called after each reading of a disk
	Tell  func(string) // is called after each change of a disk; may be nil
}

// Apply removes the keys from the disks. It fails unless each of the disks then refuses the node's writes.
func (e Exclusion) Apply(ctx context.Context, m host.Machine, c *cluster.Cluster) error {
	choose := func(keys []key) []key {
		return filterKeys(keys, func(k key) bool {
			// Only the keys that came with the promise are removed, because the node may have booted again and its new key
			// must stay. A key that names another node stays too, even if the message has listed it.
			promised := k.node() == e.Node && slices.Contains(e.Keys, uint64(k))
			return promised && e.Valid()
		})
	}
	used := guardedStorage(m, c)
	// Two nodes may try to remove each other's keys at the same time. If both begin with the same disk, the one that loses
	// its key there stops. So the disks are sorted by their IDs. If the two nodes know the disks under IDs that sort
	// differently, each can lose a key, and both reset.
	for _, id := range slices.Sorted(slices.Values(e.Disks)) {
		disk, found := used.disk(id)
		if !found {
			return errors.New("this node no longer uses all disks of that node")
		}
		o, err := newStrictGuard(m, disk, e.Tell).remove(ctx, c, choose)
		if err != nil {
			return fmt.Errorf("remove its key from %s: %w", disk.Name, err)
		}
		// The disk may have lost its reservation, or the node may have another key. Without this check, the caller
		// would recover a node that can still write.
		if !o.protected() || keyOf(o.keys, e.Node) != 0 {
			return fmt.Errorf("%s does not refuse its writes", disk.Name)
		}
	}
	return nil
}
