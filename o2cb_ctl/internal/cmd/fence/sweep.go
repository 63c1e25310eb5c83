// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"context"
	"io"
	"os"
	"runtime/debug"
	"time"

	"github.com/sirupsen/logrus"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/errorlog"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2dlm/sweep"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
)

// sweepJob names the child process that sweeps dlmfs. Its calls can wait in the kernel for a dead node. So the
// service never waits for it, and it ends by itself when its standard input is closed.
const sweepJob = "o2cb-sweep"

// sweepRetry is the pause before the sweep starts again.
const sweepRetry = time.Second

// keepSweeping keeps the sweep's process running until ctx ends.
func keepSweeping(ctx context.Context, spared omitList, log logrus.FieldLogger) {
	var failures errorlog.Filter
	for {
		err := runSweepJob(ctx, spared)
		if ctx.Err() != nil {
			return
		}
		failures.Report(log.Warnf, sweepJob+" has ended, and starts again", err)
		if patience.Sleep(ctx, sweepRetry) != nil {
			return
		}
	}
}

func runSweepJob(ctx context.Context, spared omitList) error {
	cmd := reexec.Command(sweepJob)
	cmd.Dir = "/"
	cmd.SysProcAttr = &unix.SysProcAttr{Setsid: true}
	input, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	spared.setSweep(cmd.Process.Pid)
	stop := context.AfterFunc(ctx, func() { input.Close() })
	defer stop()
	return cmd.Wait()
}

func init() {
	reexec.Register(sweepJob, func([]string) error {
		go func() {
			_, _ = io.Copy(io.Discard, os.Stdin)
			os.Exit(0)
		}()
		daemon.DropPriority()
		leaveUnit()
		debug.SetGCPercent(50) // by default, even a small process keeps 4 MiB of garbage
		log := daemon.SystemLog(sweepJob, io.Discard)
		var failures errorlog.Filter
		for ; ; time.Sleep(sweepRetry) {
			mount, err := stack.New("/", nil).DLMFS()
			if err != nil {
				continue // dlmfs may be mounted later
			}
			err = sweep.Run(context.Background(), mount)
			failures.Report(log.Warnf, "cannot sweep dlmfs, so a program whose try is refused cannot exit until the lock is free", err)
		}
	})
}

// leaveUnit moves this process out of the cgroup of the service's unit. systemd waits for each process there before it
// stops or restarts the unit, so a sweep that hangs would leave the node without fencing.
func leaveUnit() {
	if os.Getenv("INVOCATION_ID") == "" { // systemd has not started the service
		return
	}
	// systemd uses one or two of these hierarchies, and the others do not exist. 0 means the calling process.
	for _, root := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified", "/sys/fs/cgroup/systemd"} {
		_ = smallfile.Set(root+"/cgroup.procs", "0")
	}
}
