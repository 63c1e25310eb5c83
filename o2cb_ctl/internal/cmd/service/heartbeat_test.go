// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/mounts/startlock"
	"github.com/o2cb-go/o2cb/internal/sys/semaphore"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	file "github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

const regionsDir = "sys/kernel/config/cluster/web/heartbeat/"

// testService is the service on a machine whose cluster web is online, without mounts, lock domains or regions.
type testService struct {
	*service
	t      *testing.T
	output strings.Builder
}

func newTestService(t *testing.T) *testService {
	files := fixture.Online()
	maps.DeleteFunc(files, func(name, _ string) bool {
		return strings.Contains(name, "/R1/") || strings.HasPrefix(name, "dlm/") || strings.HasPrefix(name, "proc/1")
	})
	files["proc/self/mountinfo"], _, _ = strings.Cut(files["proc/self/mountinfo"], "35 25 ")
	files["run/o2cb/lock"] = ""
	s := &testService{t: t}
	s.service = newServiceAction(t.Context(), &front.Env{
		Std:    cli.Streams{Out: &s.output, Err: io.Discard},
		Root:   fixture.Lay(t, files, nil),
		Config: libo2cb.DefaultConfig,
	})
	s.settings = &file.Settings{}
	return s
}

// addRegion adds a region with that many users. Its name is random, because all processes share its semaphores.
// It has no device, so an attempt to stop it fails with heartbeat.ErrHalfStarted, and takes no machine-wide lock.
func (s *testService) addRegion(users int16) string {
	raw := make([]byte, 16)
	_, _ = rand.Read(raw) // it never fails
	region := fmt.Sprintf("%X", raw)
	id, _, err := semaphore.Own(s.ctx, int32(crc32.ChecksumIEEE([]byte(region))), 2)
	fixture.Must(s.t, err)
	s.t.Cleanup(func() { _ = semaphore.Remove(id) })
	fixture.Must(s.t, semaphore.Do(id, time.Minute, semaphore.Change{Number: 1, By: users}))
	fixture.Write(s.t, s.Root, map[string]string{regionsDir + region + "/dev": "\n", regionsDir + region + "/blocks": "0\n"})
	return region
}

// addOwnRegion adds a region whose only user is the service.
func (s *testService) addOwnRegion() string {
	region := s.addRegion(1)
	fixture.Must(s.t, s.writeRecord(region))
	return region
}

func (s *testService) hasRecord(region string) bool {
	_, err := os.Stat(s.recordFile(region))
	return err == nil
}

// A second reference of the service would never be released. A missing one lets an unmount stop the heartbeat.
func TestStartHeartbeats(t *testing.T) {
	for _, test := range []struct {
		name              string
		have              *cluster.Cluster
		recorded, running bool
		wantStart         bool
	}{
		{name: "first start", have: &cluster.Cluster{}, wantStart: true},
		{name: "reload", have: &cluster.Cluster{}, recorded: true, running: true},
		{name: "started by a mount", have: &cluster.Cluster{}, running: true, wantStart: true},
		{name: "stopped by hand", have: &cluster.Cluster{}, recorded: true, wantStart: true},
		{name: "global mode", have: &cluster.Cluster{HeartbeatMode: cluster.GlobalHeartbeat}},
		{name: "no cluster"},
	} {
		s := newTestService(t)
		s.addOwnRegion() // another region must not count
		region := s.addRegion(1)
		fixture.File(t, s.HeartbeatsFile(), "UUID="+region+"\n")
		if test.recorded {
			fixture.Must(t, s.writeRecord(region))
		}
		if !test.running {
			fixture.Must(t, os.RemoveAll(filepath.Join(s.Root, regionsDir, region)))
		}
		// The machine has no disks, so an attempt shows as a failure. The cancellation saves the search for them.
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		s.ctx = ctx
		err := s.startHeartbeats(test.have)
		want := ""
		if test.wantStart {
			want = "Starting heartbeat on " + region + ": Failed\n"
		}
		if s.output.String() != want || (err != nil) != test.wantStart {
			t.Errorf("%s: got %q and %v, want %q", test.name, s.output.String(), err, want)
		}
		if s.hasRecord(region) != test.recorded {
			t.Errorf("%s: the record has changed without a start", test.name)
		}
	}
}

// A restart is refused for a wrong list of heartbeats only if the next start would read that list.
func TestCheckHeartbeats(t *testing.T) {
	s := newTestService(t)
	fixture.File(t, s.HeartbeatsFile(), "no volume\n")
	if err := s.checkHeartbeats(&cluster.Cluster{}); err == nil {
		t.Error("local mode accepts the list")
	}
	if err := s.checkHeartbeats(&cluster.Cluster{HeartbeatMode: cluster.GlobalHeartbeat}); err != nil {
		t.Errorf("global mode: %v", err)
	}
}

// The service stops its heartbeats only if they are all that keeps the cluster online.
func TestOwnHeartbeats(t *testing.T) {
	s := newTestService(t)
	regions := []cluster.Region{{Name: s.addOwnRegion()}}
	onlyRegions := &libo2cb.InUseError{Regions: regions}
	mount, domain, waiter := *onlyRegions, *onlyRegions, *onlyRegions
	mount.Mounts = withZero(mount.Mounts)
	domain.Domains = withZero(domain.Domains)
	waiter.Waiting = withZero(waiter.Waiting)
	for _, test := range []struct {
		name    string
		offline error
		want    int
	}{
		{"only regions", fmt.Errorf("offline: %w", onlyRegions), 1},
		{"a success", nil, 0},
		{"another failure", libo2cb.ErrLocked, 0},
		{"no region", &libo2cb.InUseError{}, 0},
		{"a mount", &mount, 0},
		{"a lock domain", &domain, 0},
		{"a waiting process", &waiter, 0},
	} {
		if own, err := s.ownHeartbeats(test.offline); len(own) != test.want || err != nil {
			t.Errorf("%s: got %+v, %v, want %d regions", test.name, own, err, test.want)
		}
	}
	s.addRegion(1)
	if own, err := s.ownHeartbeats(onlyRegions); len(own) != 0 || err != nil {
		t.Errorf("beside the region of another user: got %+v, %v", own, err)
	}
}

// withZero appends a zero element.
func withZero[T any](list []T) []T { return append(list, *new(T)) }

func TestOfflineStopsOnlyOwnHeartbeats(t *testing.T) {
	s := newTestService(t)
	own := s.addOwnRegion()
	if err := s.checkOffline(); err != nil {
		t.Errorf("the service's own heartbeat counts as a user: %v", err)
	}
	if err := s.offline(); !errors.Is(err, heartbeat.ErrHalfStarted) {
		t.Errorf("got %v, want the failure of the heartbeat's stop", err)
	}
	if !s.hasRecord(own) {
		t.Error("the record is gone, although the service still has its reference")
	}

	s.addRegion(1)
	for name, action := range map[string]func() error{"check": s.checkOffline, "offline": s.offline} {
		s.named = "web"
		if err := action(); !errors.As(err, new(*libo2cb.InUseError)) {
			t.Errorf("%s beside another user: %v", name, err)
		}
		s.named = "db"
		if err := action(); err != nil {
			t.Errorf("%s of another cluster: %v", name, err)
		}
	}
}

// onWrite calls a function for each message.
type onWrite func()

func (f onWrite) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

// The process that retries a stop after an unmount can stop the region first.
func TestOwnHeartbeatHasJustStopped(t *testing.T) {
	s := newTestService(t)
	region := s.addOwnRegion()
	// The stop announces its wait for this start lock, which lets the test remove the region at that moment.
	_, releaseStartLock, err := startlock.Take(t.Context(), s.Root, region)
	fixture.Must(t, err)
	defer releaseStartLock()
	s.Std.Err = onWrite(func() {
		fixture.Must(t, os.RemoveAll(filepath.Join(s.Root, regionsDir, region)))
		releaseStartLock()
	})
	ended, err := s.stopOwnHeartbeats(&libo2cb.InUseError{Regions: []cluster.Region{{Name: region}}})
	if !ended || err != nil || s.hasRecord(region) {
		t.Errorf("got %t, %v; the record stays: %t", ended, err, s.hasRecord(region))
	}
}

// A restart must not stop the cluster if the boot would start another one. Without a configuration, the next check fails.
func TestRestartOfAnotherBootCluster(t *testing.T) {
	for _, test := range []struct {
		enabled bool
		boot    string
		refused bool
	}{
		{true, "db", true},
		{true, "web", false},
		{true, "", false},
		{false, "db", false},
	} {
		s := newTestService(t)
		fixture.Must(t, os.Remove(s.Path(s.Config)))
		s.settings.Enabled = test.enabled
		s.cluster = test.boot
		err := s.checkRestart("web")
		if err == nil || errors.As(err, new(*libo2cb.UnknownClusterError)) == test.refused {
			t.Errorf("%+v: %v", test, err)
		}
	}
}
