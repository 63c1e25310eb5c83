// SPDX-License-Identifier: Apache-2.0

package mount

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/mounts/latemount"
	"github.com/o2cb-go/o2cb/internal/mounts/startlock"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

const testRegion = "R1"

// fakeMachine records the steps of a mount. A step that runs under a start lock is followed by a star.
// Unless a test changes it, the cluster is online, and the volume has a local heartbeat that does not run yet.
type fakeMachine struct {
	root   string
	volume volume.Volume
	typed  []string

	failing        string // the step that fails
	offline        bool
	clusterErr     error
	heartbeatRuns  bool
	notBlockDevice bool
	mounted        bool
	onStep         func(name string)

	steps  []string
	stderr strings.Builder
}

func newFakeMachine(t *testing.T) *fakeMachine {
	f := &fakeMachine{root: t.TempDir(), volume: volume.Volume{Stack: "o2cb", UUID: testRegion}, onStep: func(string) {}}
	fixture.Must(t, os.MkdirAll(filepath.Join(f.root, "run/o2cb"), 0o755))
	return f
}

func (f *fakeMachine) step(name string) error {
	if startlock.AnyHeld(f.root) {
		f.steps = append(f.steps, name+"*")
	} else {
		f.steps = append(f.steps, name)
	}
	f.onStep(name)
	if name == f.failing {
		return errors.New(name + " has failed")
	}
	return nil
}

func (f *fakeMachine) StartHeartbeat(context.Context, string, func(_, _ time.Duration)) (*heartbeat.Result, error) {
	return &heartbeat.Result{Volume: &f.volume, Device: "sdb", Started: !f.heartbeatRuns}, f.step("start")
}

func (f *fakeMachine) ReleaseHeartbeat(ctx context.Context, region string) error {
	if ctx.Err() != nil || region != testRegion {
		return errors.New("the heartbeat keeps running")
	}
	return f.step("release")
}

func (f *fakeMachine) machine() machine {
	return machine{
		root:           f.root,
		typedArguments: func(string) []string { return f.typed },
		kernelName: func(string) string {
			if f.notBlockDevice {
				return ""
			}
			return "sdb"
		},
		isMountedOn: func(_, _ string) bool { return f.mounted },
		runningCluster: func() (*beat.Running, error) {
			if f.offline {
				return nil, f.clusterErr
			}
			return &beat.Running{}, f.clusterErr
		},
		readVolume:        func(context.Context, string) (*volume.Volume, error) { return &f.volume, f.step("read") },
		checkNoCopy:       func(context.Context, string, string, []string, *volume.Volume) error { return f.step("copies") },
		checkHeartbeat:    func(context.Context, string, string) error { return f.step("check") },
		startAheadJob:     func(int, string) { _ = f.step("ahead") },
		newManager:        func(func(string)) heartbeatManager { return f },
		registerKey:       func(context.Context, string) error { return f.step("key") },
		startFenceService: func(context.Context, string, io.Writer) { _ = f.step("service") },
		fenceDeadNodes:    func(context.Context, string, func(string)) error { return f.step("fence") },
		runOriginal: func(context.Context, string, []string, cli.Streams) int {
			if f.step("mount") != nil {
				return failed
			}
			return 0
		},
	}
}

// mount mounts a volume on the machine's root, and returns the exit status.
func (f *fakeMachine) mount(ctx context.Context, t *testing.T, options string) int {
	l, err := parse([]string{"/dev/missing", f.root, "-o", options})
	fixture.Must(t, err)
	return f.machine().mount(ctx, l, "original", cli.Streams{Err: &f.stderr})
}

func (f *fakeMachine) wantSteps(t *testing.T, want string) {
	t.Helper()
	if got := strings.Join(f.steps, " "); got != want {
		t.Errorf("got the steps %q, want %q; messages %q", got, want, f.stderr.String())
	}
	if startlock.AnyHeld(f.root) {
		t.Error("the start lock is still held")
	}
}

const ordinarySteps = "read copies start* key* service* fence* mount* release*"

func TestStepsOfMount(t *testing.T) {
	all := []string{"mount", "-a"}
	for name, test := range map[string]struct {
		options string
		change  func(f *fakeMachine)
		steps   string
		message string // a part of it
		fails   bool
	}{
		"ordinary":    {steps: ordinarySteps},
		"trust-disks": {options: "trust-disks", steps: "key* service* mount*"},
		"remount":     {options: "remount", steps: "mount"},
		"nocluster":   {options: "nocluster", steps: "mount"},
		"a second mount": {
			change:  func(f *fakeMachine) { f.mounted = true },
			message: "/dev/missing is already mounted on /", fails: true,
		},
		"a remount of a mounted volume": {options: "remount", change: func(f *fakeMachine) { f.mounted = true }, steps: "mount"},
		"the heartbeat runs": {
			change: func(f *fakeMachine) { f.heartbeatRuns = true },
			steps:  "read copies start* check* key* service* fence* mount* release*",
		},
		"the heartbeat runs, and the checks fail": {
			change: func(f *fakeMachine) { f.heartbeatRuns, f.failing = true, "check" },
			steps:  "read copies start* check* release*", message: "check has failed", fails: true,
		},
		"global heartbeat": {
			change: func(f *fakeMachine) { f.volume.GlobalHeartbeat, f.typed = true, all },
			steps:  "read copies check* key* service* fence* mount*",
		},
		"global heartbeat, and the checks fail": {
			change: func(f *fakeMachine) { f.volume.GlobalHeartbeat, f.failing = true, "check" },
			steps:  "read copies check*", message: "check has failed", fails: true,
		},
		"volume for one node": {
			change: func(f *fakeMachine) { f.volume, f.offline = volume.Volume{LocalMount: true}, true },
			steps:  "read copies mount",
		},
		"volume of Pacemaker": {
			change: func(f *fakeMachine) { f.volume.Stack = "pcmk" },
			steps:  "read copies", message: "pcmk", fails: true,
		},
		"the cluster cannot be read": {
			change: func(f *fakeMachine) { f.offline, f.clusterErr = true, errors.New("broken") },
			steps:  "read copies start* release*", message: "cannot read the running cluster", fails: true,
		},
		"a part of the cluster cannot be read": {
			change: func(f *fakeMachine) { f.clusterErr = errors.New("broken") },
			steps:  ordinarySteps,
		},
		"not a block device": {
			change: func(f *fakeMachine) { f.notBlockDevice = true },
			steps:  "read copies start* key* service* mount* release*",
		},
		"the release fails": {
			change: func(f *fakeMachine) { f.failing = "release" },
			steps:  ordinarySteps, message: "warning: release has failed",
		},
		"mount -a": {
			change: func(f *fakeMachine) { f.typed = all },
			steps:  "read copies ahead start* key* service* fence* mount* release*",
		},
		"mount -a with trust-disks": {
			options: "trust-disks",
			change:  func(f *fakeMachine) { f.typed = all },
			steps:   "key* service* mount*",
		},
		"mount -a while the cluster is offline": {
			change: func(f *fakeMachine) { f.typed, f.offline, f.failing = all, true, "start" },
			steps:  "read copies start*", message: "start has failed", fails: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFakeMachine(t)
			if test.change != nil {
				test.change(f)
			}
			status := f.mount(t.Context(), t, test.options)
			f.wantSteps(t, test.steps)
			messages := f.stderr.String()
			if (status != 0) != test.fails || !strings.Contains(messages, test.message) || test.message == "" && messages != "" {
				t.Errorf("status %d, messages %q", status, messages)
			}
			// The device is missing, so only a success ends the late mount.
			point := latemount.MountPoint{Root: f.root, Path: fstab.Resolve(f.root, f.root, nil)}
			if point.Pending() != test.fails {
				t.Errorf("the late mount is pending: %t", point.Pending())
			}
		})
	}
}

// No step may follow a failed one, except the release of a heartbeat that was started.
func TestFailedStepEndsMount(t *testing.T) {
	for failing, steps := range map[string]string{
		"read":   "read",
		"copies": "read copies",
		"start":  "read copies start*",
		"key":    "read copies start* key* release*",
		"fence":  "read copies start* key* service* fence* release*",
		"mount":  ordinarySteps,
	} {
		f := newFakeMachine(t)
		f.failing = failing
		if f.mount(t.Context(), t, "rw") == 0 {
			t.Errorf("the mount succeeds although %s fails", failing)
		}
		f.wantSteps(t, steps)
	}
}

func TestInterruptedMountReleasesHeartbeat(t *testing.T) {
	f := newFakeMachine(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	f.onStep = func(name string) {
		if name == "mount" {
			cancel()
		}
	}
	f.mount(ctx, t, "rw")
	f.wantSteps(t, ordinarySteps)
}

func TestNoStartWhileGoingOffline(t *testing.T) {
	for options, steps := range map[string]string{"rw": "read copies", "trust-disks": ""} {
		f := newFakeMachine(t)
		allow := startlock.Forbid(f.root)
		if f.mount(t.Context(), t, options) == 0 || !strings.Contains(f.stderr.String(), "offline --force") {
			t.Errorf("%s: messages %q", options, f.stderr.String())
		}
		allow()
		f.wantSteps(t, steps)
	}
}

// Before the end of that start, the kernel may not know the other nodes.
func TestMountAwaitsGlobalHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeMachine(t)
		fixture.Write(t, f.root, fixture.Online())
		f.volume.GlobalHeartbeat = true
		defer dlmfs.BlockJoins(f.root)()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if f.mount(ctx, t, "rw") == 0 {
			t.Error("the mount has not waited")
		}
		f.wantSteps(t, "read copies")
	})
}

// The job of an earlier line holds the start lock. An unmount must not find it still using the heartbeat.
func TestMountAwaitsHandOver(t *testing.T) {
	const jobTime = time.Second
	for failing, wantWait := range map[string]bool{"": true, "mount": false} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeMachine(t)
			f.typed, f.failing = []string{"mount", "-a"}, failing
			_, endJob, err := startlock.Take(t.Context(), f.root, testRegion)
			fixture.Must(t, err)
			time.AfterFunc(jobTime, endJob)
			began := time.Now()
			f.mount(t.Context(), t, "rw")
			if took := time.Since(began); (took >= jobTime) != wantWait || took >= handOverTimeout {
				t.Errorf("failing step %q: the mount took %v", failing, took)
			}
			time.Sleep(2 * jobTime)
			f.wantSteps(t, "read* copies* start* key* service* fence* mount* release*")
		})
	}
}

func TestHoldHeartbeat(t *testing.T) {
	const (
		held     = "read copies start* service* release*"
		lifetime = time.Second // of mount(8)
	)
	mountVolume := func(f *fakeMachine) { fixture.Must(t, os.MkdirAll(filepath.Join(f.root, "sys/fs/ocfs2/sdb"), 0o755)) }
	for name, test := range map[string]struct {
		change  func(f *fakeMachine)
		folder  string // below the root
		options string
		steps   string
		waits   bool
	}{
		"never mounted":          {change: func(*fakeMachine) {}, steps: held, waits: true},
		"mounted meanwhile":      {change: func(f *fakeMachine) { f.onStep = func(string) { mountVolume(f) } }, steps: held},
		"mounted already":        {change: mountVolume},
		"not a block device":     {change: func(f *fakeMachine) { f.notBlockDevice = true }},
		"no folder":              {change: func(*fakeMachine) {}, folder: "gone"},
		"mount makes the folder": {change: func(*fakeMachine) {}, folder: "new", options: "X-mount.mkdir=0700", steps: held, waits: true},
		"unreadable":             {change: func(f *fakeMachine) { f.failing = "read" }, steps: "read"},
		"global heartbeat":       {change: func(f *fakeMachine) { f.volume.GlobalHeartbeat = true }, steps: "read"},
		"a copy":                 {change: func(f *fakeMachine) { f.failing = "copies" }, steps: "read copies"},
		"the start fails":        {change: func(f *fakeMachine) { f.failing = "start" }, steps: "read copies start*"},
		"going offline":          {change: func(f *fakeMachine) { t.Cleanup(startlock.Forbid(f.root)) }, steps: "read copies"},
	} {
		f := newFakeMachine(t)
		test.change(f)
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), lifetime)
			defer cancel()
			f.machine().holdHeartbeat(ctx, fstab.Line{Source: "/dev/missing", Target: filepath.Join(f.root, test.folder), Options: test.options})
			if waited := ctx.Err() != nil; waited != test.waits {
				t.Errorf("%s: the job has waited for the end of mount(8): %t", name, waited)
			}
			f.wantSteps(t, test.steps)
		})
	}
}

// Only a mount by UUID or label looks for copies. The job must do so for each line, and still notice a stale link of udev.
func TestHoldHeartbeatLooksForCopies(t *testing.T) {
	for source, want := range map[string]string{"/dev/sdb": "UUID=" + testRegion, "LABEL=data": "LABEL=data"} {
		f := newFakeMachine(t)
		m := f.machine()
		m.checkNoCopy = func(_ context.Context, _, _ string, typed []string, _ *volume.Volume) error {
			if l, found := taggedSource(typed, nil, func(string) bool { return true }, nil); !found || l.Source != want {
				t.Errorf("%s: the job looks for copies of %q, want %s", source, l.Source, want)
			}
			return errors.New("the volume has a copy")
		}
		m.holdHeartbeat(t.Context(), fstab.Line{Source: source, Target: f.root})
		f.wantSteps(t, "read")
	}
}
