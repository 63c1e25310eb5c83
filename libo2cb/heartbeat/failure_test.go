// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/mounts/startlock"
	"github.com/o2cb-go/o2cb/internal/sys/semaphore"
	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

func TestCheckFindsIntruder(t *testing.T) {
	playSite(t, "beside a running region", func(t *testing.T, s *site) {
		s.kernel.cluster.Regions = []cluster.Region{{Name: s.UUID, Device: "disk"}}
		keepWriting(t, s.Device, s.write(7, 9))
		if err := s.keeper.Check(t.Context(), s.Request); !errors.Is(err, admission.ErrOtherNodes) {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestUnusableDiskIsRefused(t *testing.T) {
	playSite(t, "another program has formatted it", func(t *testing.T, s *site) {
		if _, err := s.dev.WriteAt([]byte("LUKS\xba\xbe"), 0); err != nil {
			t.Fatal(err)
		}
		if _, err := s.keeper.Start(t.Context(), s.Request); !errors.Is(err, volume.ErrOccupied) {
			t.Errorf("the error is %v", err)
		}
	})
	playSite(t, "it fails after the checks", func(t *testing.T, s *site) {
		s.guard = func(context.Context) (func(), error) { s.loseDisk(); return func() {}, nil }
		if err := s.start(t.Context()); err == nil || s.kernel.starts != 0 {
			t.Errorf("%d starts and the error %v", s.kernel.starts, err)
		}
	})
}

func TestCancellationInKernel(t *testing.T) {
	playSite(t, "an aborted start clears its block", func(t *testing.T, s *site) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s.kernel.startErr, s.kernel.onStart = unix.EIO, func() { s.write(1, 9); cancel() }
		err := s.start(ctx)
		if own, _ := s.ownBlock(&s.kernel.cluster); err == nil || own.Generation != 0 {
			t.Errorf("the block is %+v, and the error %v", own, err)
		}
	})
	playSite(t, "StartAll stops its regions itself", func(t *testing.T, s *site) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s.callerUndoes, s.kernel.onStart = true, cancel
		if err := s.start(ctx); err != nil || s.kernel.regions() != 1 {
			t.Errorf("%d regions and the error %v", s.kernel.regions(), err)
		}
	})
}

// The count of a running region is lost when another user's semaphores are replaced. Our stop must not end that region.
func TestReplacedCountKeepsEarlierUser(t *testing.T) {
	playSite(t, "running", func(t *testing.T, s *site) {
		s.kernel.cluster.Regions = []cluster.Region{{Name: s.UUID, Device: "disk"}}
		set, err := s.keeper.lock(t.Context(), s.Cluster, s.UUID)
		if err != nil {
			t.Fatal(err)
		}
		set.foreign = new(ForeignError)
		if _, err := s.keeper.startAndUnlock(t.Context(), set, s.candidate); err != nil {
			t.Error(err)
		}
		wantReferences(t, s.UUID, 2)
	})
}

func TestFailedCountStopsOnlyNewRegion(t *testing.T) {
	for name, running := range map[string]int{"new": 0, "running": 1} {
		playSite(t, name, func(t *testing.T, s *site) {
			s.kernel.cluster.Regions = []cluster.Region{{Name: s.UUID, Device: "disk"}}[:running]
			set, err := s.keeper.lock(t.Context(), s.Cluster, s.UUID)
			if err != nil {
				t.Fatal(err)
			}
			const highest = 32767 // SEMVMX
			if err := semaphore.Do(set.id, semTimeout, semaphore.Change{Number: semCount, By: highest}); err != nil {
				t.Fatal(err)
			}
			if _, err := s.keeper.startAndUnlock(t.Context(), set, s.candidate); !errors.Is(err, unix.ERANGE) || s.kernel.regions() != running {
				t.Errorf("%d regions and the error %v", s.kernel.regions(), err)
			}
		})
	}
}

func TestLaunchBesideOtherStarts(t *testing.T) {
	playSite(t, "a region of another process is not undone", func(t *testing.T, s *site) {
		l := &launch{keeper: s.keeper, clusterName: s.Cluster, regions: []*launchRegion{{candidate: s.candidate, result: &Result{}}}}
		if err := errors.Join(s.start(t.Context()), l.undo(t.Context())); err != nil || s.kernel.regions() != 1 {
			t.Errorf("%d regions and the error %v", s.kernel.regions(), err)
		}
	})
	playSite(t, "the first region has no thread yet", func(t *testing.T, s *site) {
		s.kernel.hidden = true
		select {
		case <-(&launch{keeper: s.keeper}).threadStarted(t.Context(), &launchRegion{candidate: s.candidate}):
			t.Error("the other regions may start")
		case <-time.After(time.Second):
		}
	})
}

func TestTrustOverridesLocation(t *testing.T) {
	playSite(t, "the mark of another program", func(t *testing.T, s *site) {
		if _, err := s.dev.WriteAt([]byte("LUKS\xba\xbe"), 0); err != nil {
			t.Fatal(err)
		}
		s.Trust = true
		if _, err := s.keeper.Start(t.Context(), s.Request); err != nil {
			t.Error(err)
		}
	})
	playSite(t, "a cached loop device", func(t *testing.T, s *site) {
		s.Trust, s.place.Cached = true, "loop0"
		if err := s.start(t.Context()); err != nil {
			t.Error(err)
		}
	})
	playSite(t, "but not the superblock", func(t *testing.T, s *site) {
		s.Trust = true
		s.loseDisk()
		if _, err := s.keeper.Start(t.Context(), s.Request); err == nil || s.kernel.starts != 0 {
			t.Errorf("%d starts and the error %v", s.kernel.starts, err)
		}
	})
}

func TestCheckRefusesOtherVolume(t *testing.T) {
	playSite(t, "another UUID", func(t *testing.T, s *site) {
		s.UUID = "00112233445566778899AABBCCDDEEFF"
		err := s.keeper.Check(t.Context(), s.Request)
		if e, is := errors.AsType[*Error](err); !is || e.Op != "check" || !errors.Is(err, ErrOtherVolume) {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestLocalNodeVanishesAfterAdmission(t *testing.T) {
	playSite(t, "admitted by StartAll", func(t *testing.T, s *site) {
		s.admitted = true
		s.kernel.cluster.Nodes[1].Local = false
		if err := s.start(t.Context()); !errors.Is(err, ErrNoLocalNode) || s.kernel.starts != 0 {
			t.Errorf("%d starts and the error %v", s.kernel.starts, err)
		}
	})
}

func TestReservedDiskGetsAdvice(t *testing.T) {
	playSite(t, "no key", func(t *testing.T, s *site) {
		s.registerKey = func(context.Context, string) error { return unix.EBADE }
		if err := s.start(t.Context()); err == nil || !strings.Contains(err.Error(), "o2cb_ctl fence --disk") {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestCancelledStartBlamesNoOtherCause(t *testing.T) {
	playSite(t, "during an abort", func(t *testing.T, s *site) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s.keeper.kernel = abortingKernel(t, s.Device, func(volume.Slot) { cancel() })
		s.keeper.Notify = func(message string) { t.Errorf("the start announces %q", message) }
		if _, err := s.keeper.Start(ctx, s.Request); !errors.Is(err, unix.EIO) {
			t.Errorf("the error is %v", err)
		}
	})
	playSite(t, "in the kernel", func(t *testing.T, s *site) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s.kernel.onStart = cancel
		if _, err := s.keeper.Start(ctx, s.Request); !errors.Is(err, context.Canceled) || errors.Is(err, startlock.ErrGoingOffline) {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestProgressCountsFromBeginning(t *testing.T) {
	playSite(t, "a wait, then the kernel", func(t *testing.T, s *site) {
		runPeer(t, s.Device, 0, 0)
		s.kernel.onStart = func() { time.Sleep(3 * time.Second) }
		s.Progress = func(elapsed, _ time.Duration) {
			if want := time.Since(s.began); elapsed != want {
				t.Errorf("progress says %v after %v", elapsed, want)
			}
		}
		if err := s.start(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
