// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/mounts/startlock"
	"github.com/o2cb-go/o2cb/internal/sys/semaphore"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/internal/kept"
	"github.com/o2cb-go/o2cb/libo2cb/internal/regiontest"
)

// recordingStarter records the starts of local heartbeats, and starts nothing.
type recordingStarter struct {
	Starter
	requests []heartbeat.Request
}

func (s *recordingStarter) Start(_ context.Context, r heartbeat.Request) (*heartbeat.Result, error) {
	s.requests = append(s.requests, r)
	return &heartbeat.Result{}, nil
}

// sharedRegion returns a machine with a mounted volume, and the name of its region, which has that many users.
func sharedRegion(t *testing.T, users int16) (files map[string]string, region string) {
	t.Helper()
	region = regiontest.New(t)
	id, _, err := semaphore.Own(t.Context(), kept.SetKey(region), 2)
	fixture.Must(t, err)
	fixture.Must(t, semaphore.Do(id, time.Minute, semaphore.Change{Number: 1, By: users}))
	files = map[string]string{"sys/fs/ocfs2/sda1/slot_num": "0\n", "run/o2cb/lock": ""}
	for name, content := range onlineMachine() {
		files[strings.Replace(name, "/R1/", "/"+region+"/", 1)] = content
	}
	return files, region
}

// A start by UUID passes the UUID on, so that it fails if the device has another volume by then.
func TestStartHeartbeatRequest(t *testing.T) {
	for _, test := range []struct {
		target, device, uuid string
		trust                bool
	}{
		{target: "/dev/y", device: "/dev/y"},
		{target: "/dev/y", device: "/dev/y", trust: true},
		{target: regionB, device: "/dev/x", uuid: regionB},
	} {
		starter := &recordingStarter{}
		m, _ := manager(t, onlineMachine(), Options{Find: findAll, Starter: starter, TrustDisks: test.trust})
		_, err := m.StartHeartbeat(t.Context(), test.target, nil)
		if err != nil || len(starter.requests) != 1 {
			t.Fatalf("%+v: the requests are %+v, %v", test, starter.requests, err)
		}
		got := starter.requests[0]
		if got.Cluster != "web" || got.Device != test.device || got.UUID != test.uuid || got.Trust != test.trust {
			t.Errorf("%+v: the request is %+v", test, got)
		}
	}
}

func TestHeartbeatNeedsACluster(t *testing.T) {
	unloaded, _ := manager(t, machine(), Options{Starter: &recordingStarter{}})
	loaded, root := manager(t, onlineMachine(), Options{Starter: &recordingStarter{}})
	fixture.Must(t, os.RemoveAll(filepath.Join(root, "sys/kernel/config/cluster/web")))
	for name, m := range map[string]*Manager{"without configfs": unloaded, "with an empty configfs": loaded} {
		if _, err := m.StartHeartbeat(t.Context(), "/dev/y", nil); !errors.Is(err, ErrNoCluster) {
			t.Errorf("%s: StartHeartbeat() = %v", name, err)
		}
		if err := m.ReleaseHeartbeat(t.Context(), regionB); !errors.Is(err, ErrNoCluster) {
			t.Errorf("%s: ReleaseHeartbeat() = %v", name, err)
		}
		if running, err := m.Heartbeats(); len(running) != 0 || err != nil {
			t.Errorf("%s: Heartbeats() = %v, %v", name, running, err)
		}
	}
}

func TestEachStopRemovesOneUser(t *testing.T) {
	files, region := sharedRegion(t, 3)
	m, _ := manager(t, files, Options{NotifyOfWait: func(message string) { t.Errorf("without a mount in progress: %s", message) }})
	expectUsers := func(want int) {
		t.Helper()
		running, err := m.Heartbeats()
		if err != nil || len(running) != 1 || running[0].References != want {
			t.Fatalf("Heartbeats() = %+v, %v, want %d users", running, err, want)
		}
	}
	if got, stopped, err := m.StopHeartbeat(t.Context(), strings.ToLower(region)); got != region || stopped || err != nil {
		t.Errorf("StopHeartbeat() = %s, %t, %v", got, stopped, err)
	}
	expectUsers(2)
	if _, err := (&DryRun{m}).StopHeartbeat(t.Context(), region); err != nil {
		t.Errorf("the preview refuses although another user remains: %v", err)
	}
	fixture.Must(t, m.ReleaseHeartbeat(t.Context(), region))
	expectUsers(1)
}

// A stop waits for a mount in progress, and says so. A release does not wait, because that mount may be its caller.
func TestStopBesideAMount(t *testing.T) {
	files, region := sharedRegion(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var endMount func()
	notified := false
	m, root := manager(t, files, Options{NotifyOfWait: func(string) {
		notified = true
		endMount()
	}})
	_, endMount, err := startlock.Take(ctx, root, region)
	fixture.Must(t, err)
	defer endMount()
	if err := m.ReleaseHeartbeat(ctx, region); err != nil || notified {
		t.Fatalf("ReleaseHeartbeat() = %v, notified: %t", err, notified)
	}
	if _, _, err := m.StopHeartbeat(ctx, region); err != nil || !notified {
		t.Errorf("StopHeartbeat() = %v, notified: %t", err, notified)
	}
}

// Neither the missing device nor the region's has a known number. That does not make them the same disk.
func TestStopOfAMissingDevice(t *testing.T) {
	files, _ := sharedRegion(t, 2)
	m, root := manager(t, files, Options{})
	if region, _, err := m.StopHeartbeat(t.Context(), filepath.Join(root, "dev/gone")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("StopHeartbeat() = %q, %v, want ENOENT", region, err)
	}
}

// An eviction continues if another process has stopped a region first, but not while the region still has a user.
func TestEvictionStopsHeartbeat(t *testing.T) {
	files, region := sharedRegion(t, 2)
	online, _ := manager(t, files, Options{})
	offline, _ := manager(t, machine(), Options{})
	for _, test := range []struct {
		name    string
		manager *Manager
		region  string
		want    bool
	}{
		{"another user remains", online, region, false},
		{"the region is gone", online, regiontest.New(t), true},
		{"the cluster is gone", offline, region, true},
	} {
		stopped, err := evictable{test.manager}.StopHeartbeat(t.Context(), test.region)
		if stopped != test.want || err != nil {
			t.Errorf("%s: got %t, %v, want %t", test.name, stopped, err, test.want)
		}
	}
}

// After mkfs on a disk whose heartbeat still runs, a stop by device must find that heartbeat, and never that of another disk.
func TestOtherRegionOn(t *testing.T) {
	const regions = "sys/kernel/config/cluster/web/heartbeat/"
	files := onlineMachine() // R1 runs on sda1
	files[regions+"R2/dev"] = "sda1\n"
	files[regions+"R3/dev"] = "sdb1\n"
	files["sys/class/block/sda1/dev"] = "8:1\n"
	files["sys/class/block/sdb1/dev"] = "8:17\n"
	m, _ := manager(t, files, Options{})
	for _, test := range []struct{ number, onDisk, want string }{
		{"8:17", "new", "R3"},
		{"8:17", "R1", "R3"},
		{"8:17", "R3", ""},
		{"8:1", "R2", ""},
		{"8:33", "new", ""},
	} {
		if got := m.otherRegionOn(test.number, test.onDisk); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

func TestPreviewOfHeartbeatInGlobalMode(t *testing.T) {
	m, _ := manager(t, globalMachine(), Options{})
	d := &DryRun{m}
	_, startErr := d.StartHeartbeat(t.Context(), "/dev/y")
	_, stopErr := d.StopHeartbeat(t.Context(), regionA)
	if !errors.Is(startErr, heartbeat.ErrGlobal) || !errors.Is(stopErr, heartbeat.ErrGlobal) {
		t.Errorf("StartHeartbeat() = %v, StopHeartbeat() = %v", startErr, stopErr)
	}
}

// An eviction stops only the local heartbeats without a mount. Those of global mode stop with the cluster.
func TestPreviewOfEvictedHeartbeats(t *testing.T) {
	for mode, want := range map[string]bool{"local": true, "global": false} {
		files := globalMachine()
		files["sys/kernel/config/cluster/web/heartbeat/mode"] = mode + "\n"
		m, _ := manager(t, files, Options{})
		evicted, _, err := (&DryRun{m}).Offline(t.Context(), "web", new(NewLadder(0)))
		stops := slices.ContainsFunc(evicted, func(e Eviction) bool { return e.Act == Stop })
		if stops != want || err != nil {
			t.Errorf("%s: got %v, %v", mode, evicted, err)
		}
	}
}
