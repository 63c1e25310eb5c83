// SPDX-License-Identifier: Apache-2.0

// This file ends the mounts and the starts of heartbeats that are in progress. Without it, Run could stop the heartbeat of
// a mount that has not finished. ocfs2-tools would then start that heartbeat again, without our checks of the disk.
//
// A mount helper is a process of mount.ocfs2, either ours or that of ocfs2-tools, which ours runs as its last step. A start
// lock is the file lock by which our mounts and starts show that they are in progress: see package startlock.

package evict

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/mounts/mounthelper"
	"github.com/o2cb-go/o2cb/internal/mounts/startlock"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// endStarts ends the mounts and starts in progress, and waits up to the dead time for them. The caller has forbidden new
// start locks, which also cancels the existing ones.
func (e *evictor) endStarts(ctx context.Context) error {
	helpers, err := e.findMountHelpers(ctx)
	if err != nil {
		return err
	}
	if len(helpers) == 0 && !startlock.AnyHeld(e.Root) {
		return nil
	}

	// A helper gets SIGTERM, but never SIGKILL. If ours were killed, that of ocfs2-tools would continue without our
	// start lock on its heartbeat. The helper of ocfs2-tools blocks SIGTERM from the start of its heartbeat until its mount
	// has finished, so it may still mount the volume.
	limit := e.deadTime()
	announce := func(helper user) { e.announce(processAction(Terminate, helper, limit)) }
	if err := signalAll(ctx, helpers, e.findMountHelpers, unix.SIGTERM, announce); err != nil {
		return err
	}

	deadline := time.Now().Add(limit)
	for {
		now, err := e.findMountHelpers(ctx)
		if err != nil {
			return err
		}
		// Both conditions are needed. A helper of ocfs2-tools has no start lock, and a start without a mount has no helper.
		left := stillPresent(helpers, now)
		if len(left) == 0 && !startlock.AnyHeld(e.Root) {
			return nil
		}

		if !time.Now().Before(deadline) {
			// Fail, and leave the heartbeats running. The mount or the start may still succeed, and rely on one.
			if len(left) > 0 {
				return fmt.Errorf("process %d (%s) is still mounting a volume after %v, so its heartbeat keeps running; "+
					"it may be waiting for a disk or another node; type this command again when it has ended",
					left[0].pid, left[0].command, limit)
			}
			return fmt.Errorf(
				"a heartbeat is still starting after %v; its disk may hang; type this command again when the start has ended",
				limit)
		}
		if err := patience.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// findMountHelpers returns the running processes of mount.ocfs2, both ours and those of ocfs2-tools.
func (e *evictor) findMountHelpers(ctx context.Context) ([]user, error) {
	var found []user
	err := e.proc.Each(ctx, func(pid int) {
		dir := e.proc.Process(pid)
		if !mounthelper.IsProcess(dir) {
			return
		}
		// A zombie has exited, but stays in /proc until its parent collects it.
		if stat, err := procfs.ReadStat(dir); err == nil && stat.State != "Z" {
			found = append(found, user{pid: pid, command: mounthelper.Name, uses: []string{"a mount in progress"}})
		}
	})
	return e.identify(found), err
}

// deadTime returns how long a node must be silent to be declared dead. It returns the default if the running cluster
// cannot be read.
func (e *evictor) deadTime() time.Duration {
	timing := cluster.DefaultTiming()
	if running, err := e.Cluster.Running(); err == nil && running != nil {
		timing = running.Timing.Or(timing)
	}
	return timing.DeadTime()
}
