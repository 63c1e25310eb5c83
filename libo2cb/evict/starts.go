// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/mounthelper"
	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/internal/startlock"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// endStarts ends the mounts and the starts of heartbeats that are in progress. The caller has forbidden new ones.
//
// A mount gets SIGTERM, but never SIGKILL. The mount.ocfs2 of ocfs2-tools would continue without our claim on its heartbeat.
func (e *evictor) endStarts(ctx context.Context) error {
	mounts, err := e.findMounts(ctx)
	if err != nil || len(mounts) == 0 && !startlock.HasClaims(e.Root) {
		return err
	}
	limit := e.deadTime()
	if err := signalAll(ctx, mounts, e.findMounts, unix.SIGTERM, func(m user) { e.act(eviction(Terminate, m, limit)) }); err != nil {
		return err
	}
	for deadline := time.Now().Add(limit); ; {
		now, err := e.findMounts(ctx)
		if err != nil {
			return err
		}
		left := stillPresent(mounts, now)
		switch {
		case len(left) == 0 && !startlock.HasClaims(e.Root):
			return nil
		case time.Now().Before(deadline):
		case len(left) > 0:
			return fmt.Errorf("process %d (%s) is still mounting a volume after %v, so its heartbeat keeps running; "+
				"it may be waiting for a disk or another node; type this command again when it has ended", left[0].pid, left[0].command, limit)
		default:
			return fmt.Errorf("a heartbeat is still starting after %v; its disk may hang; type this command again when the start has ended", limit)
		}
		if err := patience.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// findMounts returns the running processes of mount.ocfs2, both ours and those of ocfs2-tools.
func (e *evictor) findMounts(ctx context.Context) (found []user, err error) {
	err = e.proc.Each(ctx, func(pid int) {
		dir := e.proc.Process(pid)
		if !mounthelper.IsProcess(dir) {
			return
		}
		if stat, err := procfs.ReadStat(dir); err == nil && stat.State != "Z" {
			found = append(found, user{pid: pid, command: mounthelper.Name, uses: []string{"a mount in progress"}})
		}
	})
	return e.identify(found), err
}

// deadTime returns the dead time of the running cluster, or else the default one.
func (e *evictor) deadTime() time.Duration {
	timing := cluster.DefaultTiming()
	if have, err := e.Cluster.Running(); err == nil && have != nil {
		timing = have.Timing.Or(timing)
	}
	return timing.DeadTime()
}
