// SPDX-License-Identifier: Apache-2.0

// Package owner keeps a group of processes on exactly one node of a cluster. Only the node that
// owns the group's lease may run it, so the kernel's lock manager decides and there is no vote.
// When that node dies, the lease passes on once the others have declared it dead:
//
//	k := owner.Keeper{Domain: domain, Group: "web", Node: "node0"}
//	err := k.Keep(ctx, func(ctx context.Context) error {
//		return clinit.Run(ctx, config) // returns when nothing runs any more
//	})
//
// The lease of a process that dies stays with its node, because the group may still be running there. Only another
// process on that node can take it over, unless the whole node dies.
package owner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/news"
	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// DomainName is the lock domain that all nodes join for the leases of groups.
const DomainName = dlmfs.ClinitDomain

// Reasons why a group must leave this node. They are the causes with which Keep cancels the context
// of its run function.
var (
	// ErrAsked means that a move of the group was requested.
	ErrAsked = errors.New("the group was asked to move")
	// ErrLost means that this node has lost the cluster. Another node starts the group within two
	// seconds, so it must be killed, not stopped gracefully.
	ErrLost = errors.New("this node has dropped out of the cluster, and no longer owns the group")
	// ErrElsewhere means that the lease was taken by hand from a live node, where the group may
	// still be running.
	ErrElsewhere = errors.New("the group may still run on another node, whose lease was taken away by hand")
)

// DefaultPause gives other nodes time to take a group that has left this node.
const DefaultPause = 5 * time.Second

// Never is the result of Turn on a node where part of the group is, or may be, still running.
const Never time.Duration = math.MinInt64

// ownerCheckPolls is the number of polls between two checks of the owner, on a node that does not want the group.
const ownerCheckPolls = 10

// Keeper competes for the lease of one group on behalf of this node, as a candidate in a leader election does.
type Keeper struct {
	Domain *libo2dlm.Domain
	Group  string
	Node   string // the owner's name, as other nodes see it

	Poll  time.Duration // how often to request the lease; 0 means libo2dlm.DefaultLeasePoll
	Pause time.Duration // how long to wait before competing again for a released group; 0 means DefaultPause

	// Turn returns how long the group must have been free before this node may take it, so that its
	// preferred nodes come first. A nil Turn means no delay.
	//
	// A negative result means that this node does not want the group now. Unless the result is
	// Never, the Keeper still takes over the lease of a process that died on this node, because no
	// other node can.
	Turn func() time.Duration

	// Free, if set, is called after this node has released the group. If the process dies before
	// that call, the lease may have stayed with its node.
	Free func()
}

// lease returns the lease of the group.
func (k *Keeper) lease() *libo2dlm.Lease {
	return k.Domain.Lease("g."+k.Group, &libo2dlm.LeaseOptions{Poll: k.Poll})
}

// Keep calls run whenever this node owns the group, until ctx ends.
//
// When the context of run ends, run must stop the group, and context.Cause gives the reason. If run
// returns nil, nothing of the group remains on this node, and only then can another node take it.
// If run returns an error, part of the group may still be running. The lease then stays with this
// node, even after the process exits, and Keep returns the error.
func (k *Keeper) Keep(ctx context.Context, run func(context.Context) error) error {
	lease := k.lease()
	for {
		err := k.campaign(ctx, lease)
		// If the lease was acquired just as ctx ended, runOwned still has to release it.
		if ctx.Err() != nil && !lease.Owned() {
			return nil
		}
		if err == nil {
			err = k.runOwned(ctx, lease, run)
		}
		if err != nil {
			return fmt.Errorf("group %s: %w", k.Group, err)
		}
		if patience.Sleep(ctx, cmp.Or(k.Pause, DefaultPause)) != nil {
			return nil
		}
	}
}

// campaign returns when this node has acquired the lease, or when ctx has ended.
func (k *Keeper) campaign(ctx context.Context, lease *libo2dlm.Lease) error {
	var state campaignState
	for {
		if k.due(ctx, &state) {
			owned, err := lease.Try([]byte(k.Node))
			if errors.Is(err, libo2dlm.ErrOffline) {
				return ErrLost
			}
			if owned || err != nil && !errors.Is(err, libo2dlm.ErrTooManyWaiters) {
				return err
			}
			state = campaignState{} // the attempt has failed, so the delay of Turn begins anew
		}
		if patience.Sleep(ctx, k.jitteredPoll()) != nil {
			return ctx.Err()
		}
	}
}

// jitteredPoll returns the poll interval with a jitter of an eighth, so that the nodes do not poll in step.
func (k *Keeper) jitteredPoll() time.Duration {
	poll := cmp.Or(k.Poll, libo2dlm.DefaultLeasePoll)
	return poll - poll/8 + rand.N(poll/4+1)
}

// campaignState is what a campaign has observed so far.
type campaignState struct {
	free     time.Time // since when the lease has been free; zero if it is not known to be free
	unwanted int       // the number of polls at which this node did not want the group
}

// due reports whether this node may try to acquire the lease now.
func (k *Keeper) due(ctx context.Context, state *campaignState) bool {
	if k.Turn == nil {
		return true
	}
	turn := k.Turn()
	if turn == 0 || turn == Never {
		return turn == 0
	}
	if turn < 0 {
		state.unwanted++
		if state.unwanted%ownerCheckPolls != 0 {
			return false
		}
	}
	// If the lease names this node as its owner, a process has died here while holding it. No other node can take the
	// lease, so this one does, even if it does not want the group.
	o, err := k.lease().Owner(ctx)
	switch {
	case turn < 0:
		return string(o.Info) == k.Node
	case errors.Is(err, libo2dlm.ErrNoOwner):
		if state.free.IsZero() {
			state.free = time.Now()
		}
		return time.Since(state.free) >= turn
	case err == nil:
		state.free = time.Time{}
		return string(o.Info) == k.Node
	}
	return true // the unknown owner may be this node, and only an attempt can tell
}

// runOwned runs the group once, and then releases its lease.
func (k *Keeper) runOwned(ctx context.Context, lease *libo2dlm.Lease, run func(context.Context) error) error {
	if lease.Left() == libo2dlm.LeftElsewhere {
		return ErrElsewhere // a start here could run the group twice
	}
	runCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case <-k.Domain.Lost():
			cancel(ErrLost)
		case <-lease.Asked():
			cancel(ErrAsked)
		case <-runCtx.Done():
		}
	}()
	if err := run(runCtx); err != nil {
		// Do not resign. Another node would start the group while a part of it may still run here.
		return fmt.Errorf("it stays with this node: %w", err)
	}
	lost := errors.Is(context.Cause(runCtx), ErrLost)
	_ = lease.Resign(context.WithoutCancel(ctx)) // the lease is released even after an error
	if k.Free != nil {
		k.Free()
	}
	if lost {
		return ErrLost
	}
	return nil
}

// Release releases the lease that a dead process has left on this node. No part of the group may
// still be running here. If another node owns the group, Release does nothing. Because the process
// may still be exiting, or the node may be slow, it retries until the result is certain or ctx
// ends.
func (k *Keeper) Release(ctx context.Context) error {
	lease := k.lease()
	for {
		owned, err := lease.Try([]byte(k.Node))
		switch {
		case err != nil && !errors.Is(err, libo2dlm.ErrTooManyWaiters):
			return err
		case owned && lease.Left() == libo2dlm.LeftElsewhere:
			return ErrElsewhere
		case owned:
			return lease.Resign(ctx)
		}
		if owner, err := k.Owner(ctx); err == nil && owner != k.Node {
			return nil
		}
		if patience.Sleep(ctx, k.jitteredPoll()/10) != nil {
			return ctx.Err()
		}
	}
}

// Move asks the group's owner to hand it over. If the owner is already the node named by to, Move
// does nothing and returns true. The request does not apply to a node that acquires the group in
// the meantime.
func (k *Keeper) Move(ctx context.Context, to string) (there bool, err error) {
	lease := k.lease()
	o, err := lease.Owner(ctx)
	if err != nil {
		return false, err
	}
	if to != "" && string(o.Info) == to {
		return true, nil
	}
	if err := lease.AskOwner(ctx, o); err != nil {
		return false, err
	}
	return false, news.Notify(ctx, k.Domain, k.Group) // a daemon does not poll each of its leases
}

// Owner returns the Node of the Keeper that owns the group. It returns the same errors as
// libo2dlm.Lease.Owner.
func (k *Keeper) Owner(ctx context.Context) (string, error) {
	o, err := k.lease().Owner(ctx)
	if err != nil {
		return "", err
	}
	return string(o.Info), nil
}
