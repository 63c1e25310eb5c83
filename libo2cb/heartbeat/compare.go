// SPDX-License-Identifier: Apache-2.0

package heartbeat

// This file keeps the comparison of the disks for the stop of a heartbeat region, and says how long it is valid.
//
// The comparison lists, for each other node, its alternatives: the remaining regions in which that node also sees
// this one. A node without an alternative is a dependent. After the stop it would regard this node as dead, and take
// over its locks.
//
// The other node may be stopping a region at the same moment. If each node relied on the region that the other one
// stops, they would share none. To prevent that, an overlap.Rule limits which regions count as alternatives, and a
// comparison is valid only for overlap.MaxAge.

import (
	"context"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/overlap"
)

// maxExpired is how many comparisons may expire before the region stays. Without a limit, an unmount would never end
// on a node that is too busy to act on any comparison in time.
const maxExpired = 3

// diskComparison is the latest comparison of a stopping region with the remaining ones. The zero value means that
// the disks have not been read yet.
type diskComparison struct {
	result     overlap.Comparison
	rule       overlap.Rule
	regions    []cluster.Region // the remaining regions whose disks were read
	madeAt     time.Time
	domainUsed bool // a process was using a lock domain
	expired    int  // how many comparisons had to be repeated although the regions had not changed
}

// exists reports whether the disks have been read.
func (dc *diskComparison) exists() bool {
	return dc.regions != nil
}

// domainUse is the result of [Keeper].Domains.
type domainUse struct {
	joined bool // this node is in a lock domain
	used   bool // a process uses one
}

// lockDomains finds out whether this node is in a lock domain.
func (k *Keeper) lockDomains(ctx context.Context) domainUse {
	if k.Domains == nil {
		return domainUse{joined: true} // Without better knowledge, assume that there are locks to protect.
	}
	joined, used := k.Domains(ctx)
	return domainUse{joined: joined, used: used}
}

// update reads the disks of the stopping region and of the remaining ones. That can take many seconds.
func (dc *diskComparison) update(ctx context.Context, k *Keeper, req stopRequest, d decision, domains domainUse) {
	if dc.exists() && slices.Equal(dc.regions, d.remaining) {
		dc.expired++
	}
	if dc.expired == maxExpired {
		// Give up on the safe side. Each node becomes a dependent, so the region stays while a lock is in use.
		for node := range dc.result.Alternatives {
			dc.result.Alternatives[node] = nil
		}
		dc.expired = 0
		return
	}

	dc.domainUsed = domains.used
	dc.rule = chooseRule(req.trigger, domains.joined)
	stopping := *d.cluster.Region(req.region)
	dc.result = k.findOverlap(ctx, k.root, d.cluster.Nodes, stopping, d.remaining, dc.rule)
	dc.regions = d.remaining
	dc.madeAt = time.Now()
}

// chooseRule returns the rule for which regions count as alternatives. joined says whether this node is in a lock domain.
func chooseRule(trigger stopTrigger, joined bool) overlap.Rule {
	switch {
	case trigger == backgroundRetry:
		// A program may be restarting, so the strict rule applies even without a domain.
		return overlap.LowerFirst
	case trigger == explicitStop && joined:
		// A region counts if the other node has its volume mounted. Among regions without a mount, only the node with
		// the lower number may choose, after a wait of 12 seconds.
		return overlap.LowerFirst
	case trigger == afterUnmount && joined:
		// The command umount should not be delayed by those 12 seconds, so only a volume that the other node has
		// mounted counts.
		return overlap.OnlyMounted
	}
	// This node has no locks, or a failed start removes a region that they have not needed so far.
	return overlap.AnyShared
}

// isOutdated reports whether the disks must be read again. remaining has the other regions that run now.
func (dc *diskComparison) isOutdated(remaining []cluster.Region) bool {
	regionsChanged := !slices.Equal(dc.regions, remaining)
	if len(dc.result.Dependents(remaining)) > 0 {
		// The result keeps the region, which is safe at any age. Only another set of regions can improve it.
		return regionsChanged
	}
	if dc.rule == overlap.AnyShared {
		return false // This rule ignores what the other nodes stop meanwhile.
	}
	if len(dc.result.Alternatives) == 0 {
		return false // No other node has used the stopping region.
	}

	// The result allows the stop, so it must be recent. The other node may have relied on a region that has stopped here
	// since. After MaxAge, that node may also have stopped the alternative.
	return regionsChanged || time.Since(dc.madeAt) > overlap.MaxAge
}

// blocksRetry reports whether a dependent keeps a background retry from stopping the region.
func (dc *diskComparison) blocksRetry(node string) bool {
	if dc.domainUsed {
		// Even a node that is off would take over the locks when it returns.
		return true
	}
	// No lock is in use, but a program may be restarting. It would form its domain without a node that is still alive.
	hasLeft := slices.Contains(dc.result.Gone, node)
	return !hasLeft
}
