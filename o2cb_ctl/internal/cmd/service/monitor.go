// SPDX-License-Identifier: Apache-2.0

package service

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/o2hbmonitor"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
)

// startMonitor starts o2hbmonitor unless it is running. A failure is only a warning, because the
// cluster works without it.
func (s *service) startMonitor() {
	if !s.monitor {
		return
	}
	err := o2hbmonitor.Start(s.Std)
	if err != nil && !errors.Is(err, heartbeat.ErrMonitorRuns) {
		fmt.Fprintf(s.Std.Err, "o2cb_ctl: warning: %s was not started: %v\n", o2hbmonitor.Name, err)
	}
	daemon.HandOverMonitor(s.ctx)
}

// stopMonitor stops o2hbmonitor, whether it is ours or the C program.
func (s *service) stopMonitor() error {
	if !s.monitor {
		return nil
	}
	active, err := heartbeat.MonitorPID()
	if err != nil || active == 0 { // 0 means that no monitor runs
		return err
	}
	// The unit's monitor may be waiting for the active one. It must end first, or it would take over.
	if waiting := daemon.MonitorOfUnit(s.ctx); waiting != 0 && waiting != active {
		if err := s.endMonitor(waiting); err != nil {
			return err
		}
	}
	return s.endMonitor(active)
}

// endMonitor sends SIGTERM to the process pid if it is a monitor, and waits for its exit.
func (s *service) endMonitor(pid int) error {
	// Open a pidfd before checking the process, in case its PID is reused. Kernels before 5.3 have
	// no pidfds.
	process, err := os.FindProcess(pid)
	if err != nil {
		return fmt.Errorf("stop %s, process %d: %w", o2hbmonitor.Name, pid, err)
	}
	defer process.Release()
	if !heartbeat.IsMonitor(pid) {
		return nil
	}
	if err := process.Signal(unix.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("stop %s, process %d: %w", o2hbmonitor.Name, pid, err)
	}
	child.AwaitExit(s.ctx, func() bool { return heartbeat.IsMonitor(pid) })
	return nil
}
