// SPDX-License-Identifier: Apache-2.0

package service

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/o2hbmonitor"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
)

// keptHeartbeats is the directory with a file for each region that has the service as a
// user. What is in /run ends with the heartbeat, at a reboot.
const keptHeartbeats = "run/o2cb/heartbeats"

// startHeartbeats gives each volume of the file a user of its heartbeat: the service. A
// global heartbeat has its regions in cluster.conf. What cannot start is told, and the
// others start: the cluster is online already.
func (s *service) startHeartbeats(have *cluster.Cluster) error {
	if have == nil || have.Mode() != cluster.LocalHeartbeat {
		return nil
	}
	targets, findings, err := libo2cb.ReadBootHeartbeats(s.heartbeatsFile())
	if err != nil {
		return err
	}
	// Each start may wait for its disk and for a silent node, so they run at the same time.
	started, errs := make([]bool, len(targets)), make([]error, len(targets))
	var starts sync.WaitGroup
	var regionLocks sync.Map
	for i, target := range targets {
		away := []error{volume.ErrNotFound}
		if target.Device != "" {
			// A DRBD device exists before it is primary, and cannot be opened until then.
			away = []error{fs.ErrNotExist, unix.EMEDIUMTYPE}
		}
		starts.Go(func() {
			errs[i] = s.awaitDisks(func() (err error) {
				started[i], err = s.keepHeartbeat(target, &regionLocks)
				return err
			}, away...)
		})
	}
	starts.Wait()
	for i, target := range targets {
		if started[i] || errs[i] != nil {
			s.say("Starting heartbeat on %s: %s", target, word(started[i], "OK", "Failed"))
		}
		if target.Device == "" && errors.Is(errs[i], volume.ErrAmbiguous) {
			errs[i] = fmt.Errorf("%w; or write the right device instead of the UUID in %s", errs[i], s.heartbeatsFile())
		}
	}
	return errors.Join(append([]error{findings.Err()}, errs...)...)
}

// checkHeartbeats looks whether the volumes of the file can beat in a cluster.
func (s *service) checkHeartbeats(c *cluster.Cluster) error {
	if c.Mode() != cluster.LocalHeartbeat {
		return nil
	}
	targets, findings, err := libo2cb.ReadBootHeartbeats(s.heartbeatsFile())
	if err = errors.Join(err, findings.Err()); err != nil || len(targets) == 0 {
		return err
	}
	regions := make([]string, len(targets))
	for i, target := range targets {
		if regions[i], err = child.RegionOn(s.ctx, target.Below(s.Root)); err != nil {
			return err
		}
	}
	volumes, err := child.FindVolumes(s.ctx, s.Root, regions)
	for _, v := range volumes {
		err = errors.Join(err, heartbeat.Fits(v, c))
	}
	return err
}

func (s *service) heartbeatsFile() string {
	return filepath.Join(filepath.Dir(s.Path(s.Config)), libo2cb.BootHeartbeats)
}

// keepHeartbeat becomes a user of one heartbeat, unless the service is one already. regionLocks has a
// mutex for each region, because two lines can name the same volume.
func (s *service) keepHeartbeat(target libo2cb.Target, regionLocks *sync.Map) (started bool, err error) {
	manager := s.Manager(false)
	region, err := child.RegionOn(s.ctx, target.Below(s.Root))
	if err != nil {
		return false, fmt.Errorf("start heartbeat on %s: %w", target, err)
	}
	lock, _ := regionLocks.LoadOrStore(region, new(sync.Mutex))
	lock.(*sync.Mutex).Lock()
	defer lock.(*sync.Mutex).Unlock()
	running, err := manager.Heartbeats()
	if err != nil {
		return false, err
	}
	runs := slices.ContainsFunc(running, func(h libo2cb.Heartbeat) bool { return h.Region == region })
	if _, err := os.Stat(s.keptFile(region)); err == nil && runs {
		return false, nil
	}
	ctx, stop := cli.CatchSignals(s.ctx)
	defer stop()
	result, err := manager.StartHeartbeat(ctx, target.String(), nil)
	if err != nil {
		return false, err
	}
	if err := os.MkdirAll(filepath.Dir(s.keptFile(region)), 0o755); err != nil {
		return false, err
	}
	if err := os.WriteFile(s.keptFile(result.Volume.UUID), nil, 0o644); err != nil {
		return false, err
	}
	return true, nil
}

func (s *service) keptFile(region string) string {
	return filepath.Join(s.Path("/"+keptHeartbeats), region)
}

// ownHeartbeats returns the regions that the service keeps when they alone kept the cluster
// from going offline, which is what err says; none when it is something else.
func (s *service) ownHeartbeats(err error) ([]cluster.Region, error) {
	var used *libo2cb.InUseError
	if !errors.As(err, &used) || len(used.Regions) == 0 || len(used.Mounts)+len(used.Domains)+len(used.Waiting) > 0 {
		return nil, nil
	}
	running, err := s.Manager(false).Heartbeats()
	if err != nil {
		return nil, err
	}
	for _, r := range used.Regions {
		ours := func(h libo2cb.Heartbeat) bool { return h.Region == r.Name && h.References == 1 }
		if _, err := os.Stat(s.keptFile(r.Name)); err != nil || !slices.ContainsFunc(running, ours) {
			return nil, nil // somebody else's
		}
	}
	return used.Regions, nil
}

// endHeartbeats stops the heartbeats of the service when they alone kept the cluster from
// going offline, which is what err says. It reports whether it did.
func (s *service) endHeartbeats(err error) (ended bool, failure error) {
	own, err := s.ownHeartbeats(err)
	if err != nil || len(own) == 0 {
		return false, err
	}
	for _, r := range own {
		if _, _, err := s.Manager(false).StopHeartbeat(s.ctx, r.Name); err != nil {
			return true, err
		}
		if err := os.Remove(s.keptFile(r.Name)); err != nil {
			return true, err
		}
	}
	return true, nil
}

// startMonitor starts o2hbmonitor beside a cluster that is online, unless one runs.
// That it does not start is no failure of the cluster's.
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

// stopMonitor ends it, ours or the C program.
func (s *service) stopMonitor() error {
	if !s.monitor {
		return nil
	}
	pid, err := heartbeat.MonitorPID()
	if err != nil || pid == 0 {
		return err
	}
	// The descriptor comes before the look: another process may have the number a moment
	// later. Kernels before 5.3 have none.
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
	return nil
}
