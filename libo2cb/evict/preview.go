// SPDX-License-Identifier: Apache-2.0

// This file predicts the actions of Run, for a dry run. It sends no signal and unmounts nothing.

package evict

import (
	"context"
	"slices"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// Preview lists what [Run] would do now, without doing it. Run may do less, because a later action
// applies only to what the earlier ones leave. Preview does not list SIGKILL. Like Run, it fails if the
// cluster has a use that cannot be ended. It does not look for frozen groups of clinit(8), which Run refuses too.
func Preview(ctx context.Context, o Options) ([]Eviction, error) {
	e := &evictor{Options: o, proc: procfs.New(o.Root)}
	if err := e.retryWhileNodeSilent(ctx, e.checkObstacles); err != nil {
		return nil, err
	}
	processes, err := e.processesToEnd(ctx)
	if err != nil {
		return nil, err
	}
	inUse, _, err := e.Users.Find(ctx)
	if err != nil {
		return nil, err
	}
	helpers, err := e.findMountHelpers(ctx)
	if err != nil {
		return nil, err
	}

	var actions []Eviction
	for _, helper := range helpers {
		actions = append(actions, processAction(Terminate, helper, e.deadTime()))
	}
	for _, u := range lockHolders(processes) {
		actions = append(actions, processAction(Ask, u, o.Ladder.Ask))
	}
	for _, u := range processes {
		actions = append(actions, processAction(Terminate, u, o.Ladder.Terminate))
	}
	for _, mount := range slices.Backward(inUse.Mounts) { // the latest mount goes first
		actions = append(actions, Eviction{Act: Unmount, Object: mount.Target})
	}
	return actions, nil
}
