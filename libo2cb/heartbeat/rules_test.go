// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/mounts/startlock"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbblock"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbrecord"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// site is a machine that has just booted, with one volume, on the clock of package synctest.
type site struct {
	t      *testing.T
	kernel *fakeKernel
	keeper *Keeper
	candidate
	began time.Time
}

func playSite(t *testing.T, name string, test func(t *testing.T, s *site)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := &site{t: t, kernel: newFakeKernel(), began: time.Now()}
			s.keeper, s.Cluster = bootKeeper(t, s.kernel), "web"
			s.Device, s.UUID = newVolume(t)
			var err error
			s.candidate, err = s.keeper.openCandidate(s.Request, &s.kernel.cluster, os.O_RDWR)
			if err != nil {
				t.Fatal(err)
			}
			defer s.dev.Close()
			test(t, s)
		})
	})
}

// start is Keeper.Start for a candidate that the test may have changed.
func (s *site) start(ctx context.Context) error {
	set, err := s.keeper.lock(ctx, s.Cluster, s.UUID)
	if err == nil {
		_, err = s.keeper.startAndUnlock(ctx, set, s.candidate)
	}
	return err
}

func (s *site) second() int { return int(time.Since(s.began).Seconds()) }

// write writes a heartbeat of a node. This node has the number 1.
func (s *site) write(node int, generation uint64) volume.Slot {
	block := volume.Slot{Number: node, Node: node, Valid: true, Generation: generation, Sequence: uint64(time.Now().Unix()), DeadTime: 62 * time.Second}
	imagetest.BeatIn(s.t, s.Device, s.volume.Area, block)
	return block
}

// editOwn changes this node's block.
func (s *site) editOwn(change func(raw []byte)) {
	raw := imagetest.Block(s.write(1, 9), s.volume.Area.BlockBytes)
	change(raw)
	if _, err := s.dev.WriteAt(raw, int64(s.volume.Area.StartBlock+1)*int64(len(raw))); err != nil {
		s.t.Error(err)
	}
}

// loseDisk makes all further readings fail.
func (s *site) loseDisk() {
	if err := os.Truncate(s.Device, 0); err != nil {
		s.t.Error(err)
	}
}

func afterSeconds(n time.Duration, do func()) { time.AfterFunc(n*time.Second+time.Millisecond, do) }

func TestStartAwaitsResetTimer(t *testing.T) {
	for name, tt := range map[string]struct {
		next    func(s *site, cancel func()) // two seconds after the region is steady
		second  int
		started bool
	}{
		"a heartbeat":      {func(s *site, _ func()) { s.write(1, 9) }, 2, true},
		"no heartbeat":     {func(s *site, _ func()) { s.write(0, 7) }, 60, false},
		"an ended block":   {func(s *site, _ func()) { s.write(1, 0) }, 60, false},
		"a wrong checksum": {func(s *site, _ func()) { s.editOwn(func(raw []byte) { raw[hbblock.Checksum]++ }) }, 60, false},
		"the disk fails":   {func(s *site, _ func()) { s.loseDisk() }, 2, false},
		"cancelled":        {func(_ *site, cancel func()) { cancel() }, 2, false},
	} {
		playSite(t, name, func(t *testing.T, s *site) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var steady volume.Slot
			s.Trust = true // so that no later check can hide a fault
			s.kernel.onStart = func() {
				steady = s.write(1, 9)
				afterSeconds(2, func() { tt.next(s, cancel) })
			}
			err := s.start(ctx)
			if (err == nil) != tt.started || (s.kernel.regions() == 1) != tt.started || s.second() != tt.second {
				t.Errorf("error %v and %d regions after %d s", err, s.kernel.regions(), s.second())
			}
			if !hbrecord.Started(s.keeper.root).HasGeneration(steady) {
				t.Error("the heartbeat is not recorded")
			}
		})
	}
	playSite(t, "the disk fails at once", func(t *testing.T, s *site) {
		s.Trust, s.kernel.onStart = true, s.loseDisk
		if err := s.start(t.Context()); err == nil || s.kernel.regions() != 0 {
			t.Errorf("error %v and %d regions", err, s.kernel.regions())
		}
	})
}

func TestRefusalPrecedesHeartbeat(t *testing.T) {
	noKey := func(context.Context, string) error { return unix.EBADE }
	for name, tt := range map[string]struct {
		setup func(s *site)
		want  error
		keys  int // a registration removes the key of another machine with this node's number
	}{
		"its number is in use": {func(s *site) { s.write(1, 9); afterSeconds(2, func() { s.write(1, 9) }) }, admission.ErrNumberTaken, 0},
		"its number is taken during a wait": {func(s *site) {
			s.write(0, 7)
			afterSeconds(2, func() { s.write(1, 9); s.write(0, 7) })
		}, admission.ErrNumberTaken, 1},
		"a cached loop device": {func(s *site) { s.place.Cached = "loop0" }, admission.ErrCached, 0},
		"the region runs on a copy": {func(s *site) {
			s.place.Device, s.kernel.cluster.Regions = "sdc", []cluster.Region{{Name: s.UUID, Device: "sda"}}
		}, admission.ErrOtherDevice, 0},
		"the local node is gone": {func(s *site) { s.kernel.cluster.Nodes[1].Local = false }, ErrNoLocalNode, 0},
		"no key":                 {func(s *site) { s.registerKey = noKey }, unix.EBADE, 0},
		"no key despite trust":   {func(s *site) { s.registerKey, s.Trust = noKey, true }, unix.EBADE, 0},
		"a write fails": {func(s *site) {
			s.dev, _ = os.Open(s.Device)
			s.t.Cleanup(func() { s.dev.Close() })
		}, unix.EBADF, 1},
		"the cluster is locked": {func(s *site) { s.guard = func(context.Context) (func(), error) { return func() {}, unix.EAGAIN } }, unix.EAGAIN, 1},
	} {
		playSite(t, name, func(t *testing.T, s *site) {
			registered := 0
			s.registerKey = func(context.Context, string) error { registered++; return nil }
			tt.setup(s)
			if err := s.start(t.Context()); !errors.Is(err, tt.want) || s.kernel.starts != 0 || registered != tt.keys {
				t.Errorf("error %v after %d starts and %d keys, want %v", err, s.kernel.starts, registered, tt.want)
			}
		})
	}
}

func TestRecordsAreReadBelowRoot(t *testing.T) {
	for name, tt := range map[string]struct {
		store          func(root string) hbrecord.Store
		silent         time.Duration
		number, second int
	}{
		"a snapshot of this boot":     {hbrecord.Started, 0, 1, 5},
		"a removed node that is dead": {hbrecord.Ended, 62 * time.Second, 7, 0},
		"its silence was too short":   {hbrecord.Ended, 14 * time.Second, 7, 62},
	} {
		playSite(t, name, func(t *testing.T, s *site) {
			err := tt.store(s.keeper.root).Save(s.UUID, hbrecord.Record{Block: s.write(tt.number, 9), Silent: tt.silent})
			if err = errors.Join(err, s.start(t.Context())); err != nil || s.second() != tt.second {
				t.Errorf("error %v after %d s, want %d s", err, s.second(), tt.second)
			}
		})
	}
}

// timedKernel has a dead threshold above the default.
type timedKernel struct{ *fakeKernel }

func (timedKernel) Timing(string) (cluster.Timing, error) {
	return cluster.Timing{DeadThreshold: 35}, nil
}

func TestStartUsesKernelTiming(t *testing.T) {
	playSite(t, "a silent node", func(t *testing.T, s *site) {
		s.keeper.kernel = timedKernel{s.kernel}
		s.write(0, 7)
		if err := s.start(t.Context()); err != nil || s.second() < 70 {
			t.Errorf("error %v after %d s", err, s.second())
		}
	})
}

func TestGuardLastsUntilRegionExists(t *testing.T) {
	playSite(t, "a slow kernel", func(t *testing.T, s *site) {
		var held atomic.Bool
		guard := func(context.Context) (func(), error) { held.Store(true); return func() { held.Store(false) }, nil }
		s.kernel.onStart = func() {
			time.Sleep(time.Second)
			if !held.Load() {
				t.Error("the cluster could be removed before the region exists")
			}
			s.write(1, 9)
			afterSeconds(2, func() {
				if held.Load() {
					t.Error("a hanging disk would block all changes of the cluster")
				}
				s.write(1, 9)
			})
		}
		if _, err := s.keeper.Guarded(guard, nil).Start(t.Context(), s.Request); err != nil {
			t.Error(err)
		}
	})
}

// A second region blocks joins too, unless the first one has finished its waits.
func TestSecondRegionBlocksJoins(t *testing.T) {
	for name, firstStarts := range map[string]bool{"the first still starts": true, "the first runs": false} {
		playSite(t, name, func(t *testing.T, s *site) {
			s.kernel.cluster.Regions = []cluster.Region{{Name: "first", Device: "sda"}}
			finishFirst := dlmfs.BlockJoins(s.keeper.root)
			if !firstStarts {
				finishFirst()
			}
			blocked := false
			s.kernel.onStart = func() { finishFirst(); blocked = dlmfs.IsStarting(s.keeper.root) }
			if err := s.start(t.Context()); err != nil || blocked != firstStarts {
				t.Errorf("joins are blocked: %t, error %v", blocked, err)
			}
		})
	}
}

// A signal that interrupts the kernel leaves a region that cannot be removed.
func TestKernelStartsWithoutSignals(t *testing.T) {
	playSite(t, "SIGTERM", func(t *testing.T, s *site) {
		var mask unix.Sigset_t
		s.kernel.onStart = func() { _ = unix.PthreadSigmask(unix.SIG_BLOCK, nil, &mask) }
		if err := s.start(t.Context()); err != nil || !blocked(&mask, unix.SIGTERM) {
			t.Errorf("the signal is delivered, or %v", err)
		}
	})
}

func TestOwnBlockAfterAbort(t *testing.T) {
	for name, tt := range map[string]struct {
		setup         func(s *site)
		during        func(s *site)
		stopped, twin bool
	}{
		"aborted":                  {stopped: true},
		"its thread may still run": {setup: func(s *site) { s.kernel.startErr = errors.Join(unix.EIO, configfs.ErrHalfStarted) }},
		"intruders are not sought": {setup: func(s *site) { s.Trust = true }},
		"a slow twin":              {twin: true, during: func(s *site) { afterSeconds(4, func() { s.write(1, 5) }) }},
		"one node has joined":      {during: func(s *site) { s.write(0, 7) }, stopped: true},
		"an unknown node":          {during: func(s *site) { s.write(7, 5); afterSeconds(2, func() { s.write(7, 5) }) }},
		"a torn block":             {during: func(s *site) { s.editOwn(func(raw []byte) { raw[hbblock.Checksum]++ }) }},
		"a write in progress": {during: func(s *site) {
			afterSeconds(2, func() { s.editOwn(func(raw []byte) { raw[hbblock.Checksum]++ }) })
		}},
	} {
		playSite(t, name, func(t *testing.T, s *site) {
			s.kernel.startErr = unix.EIO
			s.kernel.onStart = func() {
				s.write(1, 9)
				if tt.during != nil {
					tt.during(s)
				}
			}
			if tt.setup != nil {
				tt.setup(s)
			}
			err := s.start(t.Context())
			if own, _ := s.ownBlock(&s.kernel.cluster); !errors.Is(err, unix.EIO) || (own.Generation == 0) != tt.stopped {
				t.Errorf("the block is %+v, and the error %v", own, err)
			}
			if errors.Is(err, admission.ErrNumberTaken) != tt.twin || s.kernel.starts != 1 {
				t.Errorf("%d starts and the error %v", s.kernel.starts, err)
			}
		})
	}
}

// StartAll has admitted the region once. Another machine takes this node's number before the second attempt.
func TestRetryChecksAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := newGlobalVolumes(t, 1)
		device := requests[0].Device
		kernel := abortingKernel(t, device, func(own volume.Slot) { afterSeconds(8, func() { keepWriting(t, device, own) }) })
		kernel.cluster.HeartbeatMode = cluster.GlobalHeartbeat
		if _, err := bootKeeper(t, kernel).StartAll(t.Context(), "web", requests, nil); !errors.Is(err, admission.ErrNumberTaken) || kernel.starts != 1 {
			t.Errorf("%d starts and the error %v", kernel.starts, err)
		}
	})
}

func TestOneRefusalStartsNoRegion(t *testing.T) {
	for number, want := range map[int]error{1: admission.ErrNumberTaken, 7: admission.ErrOtherNodes} {
		synctest.Test(t, func(t *testing.T) {
			kernel, requests := newGlobalKernel(), newGlobalVolumes(t, 2)
			keepWriting(t, requests[1].Device, volume.Slot{Number: number, Node: number, Generation: 9, Sequence: 100})
			if number == 7 { // another process that starts the region explains only this node's own heartbeats
				afterSeconds(1, func() {
					kernel.mu.Lock()
					defer kernel.mu.Unlock()
					kernel.cluster.Regions = []cluster.Region{{Name: requests[1].UUID, Device: "disk"}}
				})
			}
			if _, err := bootKeeper(t, kernel).StartAll(t.Context(), "web", requests, nil); !errors.Is(err, want) || kernel.starts != 0 {
				t.Errorf("%d starts and the error %v, want %v", kernel.starts, err, want)
			}
		})
	}
}

// The scan finds a second volume with a crash.
func TestCrashOutsideFstab(t *testing.T) {
	for name, tt := range map[string]struct {
		cluster              string
		clean, late, running bool
		want                 int
	}{
		"found":                        {want: 2},
		"a third disk is late":         {late: true, want: 2},
		"no scan without a crash":      {clean: true},
		"it is from another cluster":   {cluster: "db"},
		"its heartbeat is this boot's": {running: true},
	} {
		playSite(t, name, func(t *testing.T, s *site) {
			second, c := *s.volume, s.kernel.cluster
			second.Device, second.UUID = newVolume(t)
			second.ClusterName = tt.cluster
			imagetest.Beat(t, second.Device, volume.Slot{Number: 1, Node: 1, Generation: 8})
			if !tt.clean {
				s.write(1, 9)
			}
			if tt.late {
				fixture.Write(t, s.keeper.root, map[string]string{"etc/fstab": s.Device + " /a ocfs2 _netdev 0 0\n/nowhere /b ocfs2 _netdev 0 0\n"})
			}
			if tt.running {
				c.Regions = []cluster.Region{{Name: second.UUID, Device: "sdb"}}
			}
			crashes, complete := s.keeper.findCrashes(t.Context(), &c, s.volume, func(context.Context, string) (*volume.Survey, error) {
				return &volume.Survey{Volumes: []*volume.Volume{s.volume, &second, &second}}, nil
			})
			if len(crashes) != tt.want || complete == tt.late {
				t.Errorf("%d crashes, want %d; complete: %t", len(crashes), tt.want, complete)
			}
		})
	}
}

func TestStartSavesNoteOfFence(t *testing.T) {
	playSite(t, "fenced", func(t *testing.T, s *site) {
		s.editOwn(func(raw []byte) { hbblock.End(raw, hbblock.Note{Generation: 9, Time: 100, Cause: 1}) })
		err := s.start(t.Context())
		if saved, _ := os.ReadDir(filepath.Join(s.keeper.root, "var/lib/clinit")); err != nil || len(saved) == 0 {
			t.Errorf("the note is lost, or %v", err)
		}
	})
}

// A stop by hand leaves the reference of a mount in progress alone. The mount itself can release it.
func TestStopDuringMount(t *testing.T) {
	playSite(t, "start in progress", func(t *testing.T, s *site) {
		if err := s.start(t.Context()); err != nil {
			t.Fatal(err)
		}
		_, release, err := startlock.Take(t.Context(), s.keeper.root, s.UUID)
		if err != nil {
			t.Fatal(err)
		}
		defer release()
		if _, err := s.keeper.Stop(t.Context(), s.Cluster, s.UUID, Persistent); !errors.Is(err, unix.EBUSY) || len(s.kernel.cluster.Regions) != 1 {
			t.Errorf("the stop ends with %v, and leaves %v", err, s.kernel.cluster.Regions)
		}
		if _, err := s.keeper.StopAfterUnmount(t.Context(), s.Cluster, s.UUID); err != nil || len(s.kernel.cluster.Regions) != 0 {
			t.Errorf("the release ends with %v, and leaves %v", err, s.kernel.cluster.Regions)
		}
	})
}

func TestNoStartDuringForce(t *testing.T) {
	playSite(t, "forbidden", func(t *testing.T, s *site) {
		defer startlock.Forbid(s.keeper.root)()
		if _, err := s.keeper.Start(t.Context(), s.Request); !errors.Is(err, startlock.ErrGoingOffline) || len(s.kernel.cluster.Regions) != 0 {
			t.Errorf("the start ends with %v, and leaves %v", err, s.kernel.cluster.Regions)
		}
	})
}

func TestStopAwaitsEndOfMount(t *testing.T) {
	for name, tt := range map[string]struct {
		timeout time.Duration
		want    error
		regions int
	}{
		"the mount ends":        {time.Hour, nil, 0},
		"the stop is cancelled": {time.Second, context.DeadlineExceeded, 1},
	} {
		playSite(t, name, func(t *testing.T, s *site) {
			if err := s.start(t.Context()); err != nil {
				t.Fatal(err)
			}
			_, release, err := startlock.Take(t.Context(), s.keeper.root, s.UUID)
			if err != nil {
				t.Fatal(err)
			}
			afterSeconds(5, release)
			ctx, cancel := context.WithTimeout(t.Context(), tt.timeout)
			defer cancel()
			if _, err := s.keeper.Stop(ctx, s.Cluster, s.UUID, Persistent); !errors.Is(err, tt.want) || s.kernel.regions() != tt.regions {
				t.Errorf("%d regions and the error %v", s.kernel.regions(), err)
			}
			time.Sleep(time.Minute) // until the mount has ended
		})
	}
}

func TestForceCancelsWaitingStart(t *testing.T) {
	playSite(t, "a silent node", func(t *testing.T, s *site) {
		s.write(0, 7)
		allow := make(chan func(), 1)
		afterSeconds(10, func() { allow <- startlock.Forbid(s.keeper.root) })
		_, err := s.keeper.Start(t.Context(), s.Request)
		(<-allow)()
		if !errors.Is(err, startlock.ErrGoingOffline) || s.kernel.starts != 0 {
			t.Errorf("%d starts and the error %v", s.kernel.starts, err)
		}
	})
}
