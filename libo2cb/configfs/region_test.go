// SPDX-License-Identifier: Apache-2.0

package configfs

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// A region with a heartbeat thread stays, whatever the kernel answered: to remove
// it crashes the kernel.
func TestDropFailed(t *testing.T) {
	const region = "cluster/web/heartbeat/R"
	for _, tt := range []struct {
		name string
		pid  string // what the attribute holds
		half bool
	}{
		{"interrupted", "4711000\n", true},
		{"refused", "", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			fs, root := fixture(t, web)
			if err := os.Mkdir(filepath.Join(root, region), 0o755); err != nil {
				t.Fatal(err)
			}
			put(t, filepath.Join(root, region, "pid"), tt.pid)
			group, err := fs.clusterSubdir("web", "heartbeat")
			if err != nil {
				t.Fatal(err)
			}
			defer group.close()
			err = dropFailed(group, "R")
			if errors.Is(err, ErrHalfStarted) != tt.half {
				t.Errorf("dropFailed() = %v, half started: %t", err, tt.half)
			}
			// A plain directory with a file in it is not empty; configfs does not mind.
			if !tt.half && err != nil && !errors.Is(err, unix.ENOTEMPTY) {
				t.Errorf("dropFailed() = %v, want an attempt at rmdir", err)
			}
		})
	}
}

// TestWithThreadPreempted: nothing that the removal of a region depends on runs during it, where the
// system allows that, and everything is as before afterwards.
func TestWithThreadPreempted(t *testing.T) {
	thread := exec.CommandContext(t.Context(), "sleep", "100")
	if err := thread.Start(); err != nil {
		t.Fatal(err)
	}
	var before, during, after, theirs unix.CPUSet
	policy := func() uint32 {
		attr, err := unix.SchedGetAttr(0, 0)
		if err != nil {
			t.Fatal(err)
		}
		return attr.Policy
	}
	affinity := func(pid int, set *unix.CPUSet) {
		if err := unix.SchedGetaffinity(pid, set); err != nil {
			t.Fatal(err)
		}
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	affinity(0, &before)
	was := policy()
	original, err := unix.SchedGetAttr(0, 0) // with the nice value, which an ordinary user cannot lower
	if err != nil {
		t.Fatal(err)
	}
	first := unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_FIFO, Priority: 1}
	allowed := unix.SchedSetAttr(0, &first, 0) == nil
	if err := unix.SchedSetAttr(0, original, 0); err != nil {
		t.Fatal(err)
	}
	root, container, pid := t.TempDir(), t.TempDir(), strconv.Itoa(thread.Process.Pid)
	put(t, filepath.Join(root, "proc", pid, "comm"), "o2hb-R\n")
	put(t, filepath.Join(container, "proc", pid, "comm"), "o2hb-R\n")
	namespaces := filepath.Join(container, "proc/self/ns")
	if err := errors.Join(os.MkdirAll(namespaces, 0o755), os.Symlink("pid:[1]", namespaces+"/pid")); err != nil {
		t.Fatal(err)
	}
	for name, root := range map[string]string{"another PID namespace": container, "a reused PID": host} {
		err := withThreadPreempted(root, "R", pid, func() error { return unix.EBUSY })
		if affinity(thread.Process.Pid, &theirs); err != unix.EBUSY || theirs != before {
			t.Errorf("%s: %v, and the unrelated process runs on processors %v", name, err, theirs)
		}
	}
	ran := 0
	err = withThreadPreempted(root, "R", pid, func() error {
		ran++
		affinity(0, &during)
		affinity(thread.Process.Pid, &theirs)
		if got := policy(); allowed && got != unix.SCHED_FIFO {
			t.Errorf("the thread of the kernel could go first: policy %d", got)
		}
		return unix.EBUSY
	})
	affinity(0, &after)
	if during.Count() != 1 || theirs != during {
		t.Errorf("they run on processors %v and %v", during, theirs)
	}
	if err != unix.EBUSY || ran != 1 || after != before || policy() != was {
		t.Errorf("afterwards: %v after %d runs, processors %v, policy %d", err, ran, after, policy())
	}
	if err := withThreadPreempted(root, "R", "none", func() error { ran++; return nil }); err != nil || ran != 2 {
		t.Errorf("without a thread: %v after %d runs", err, ran)
	}
}

func putVersion(t *testing.T, root, version string) {
	t.Helper()
	release, _, _ := strings.Cut(version, " ")
	put(t, filepath.Join(root, "proc/version"), "Linux version "+version+"\n")
	put(t, filepath.Join(root, "proc/sys/kernel/osrelease"), release+"\n")
}

func TestRemovable(t *testing.T) {
	const region = "1F548B5454764008ABB6D1F903252F86"
	for _, tt := range []struct {
		name, pid, comm, version string
		want                     bool
	}{
		{"the thread has not ended yet", "47", "o2hb-" + region, "6.1.176", true},
		{"an old kernel truncates its name", "47", "o2hb-1F548B5454", "5.15.0", true},
		{"its number is another one's now", "47", "kworker/0:1", "6.1.176", false},
		{"it has ended", "47", "", "6.1.176", false},
		{"it has ended, the memory is cleared", "", "", "6.1.176", false},
		{"the kernel has stopped it", "", "", "6.1.191", true},
		{"mainline", "", "", "7.1.0-rc3", true},
		{"mainline before", "", "", "7.0.9", false},
		{"a series that was never fixed", "", "", "6.6.200", false},
		{"Debian", "", "", "6.1.0-60-amd64 (debian-kernel@lists.debian.org) #1 SMP Debian 6.1.194-1 (2026-10-01)", true},
		{"older Debian", "", "", "6.1.0-50-amd64 (debian-kernel@lists.debian.org) #1 SMP Debian 6.1.176-1 (2026-04-01)", false},
		{"memory of somebody else", "-", "", "6.1.194", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			root := t.TempDir()
			putVersion(t, root, tt.version)
			if tt.comm != "" {
				put(t, filepath.Join(root, "proc", tt.pid, "comm"), tt.comm+"\n")
			}
			if got := removable(root, region, tt.pid); got != tt.want {
				t.Errorf("removable() = %t, want %t", got, tt.want)
			}
		})
	}
}

// TestFindThread: where the kernel forgets the thread of a region, its name tells.
func TestFindThread(t *testing.T) {
	for version, want := range map[string]bool{
		"5.4.0": false, "6.1.190": false, "6.1.191": true, "6.1.194": false, "6.12.118": true, "6.12.119": false, "7.0.9": false, "7.2.7": true,
	} {
		root := t.TempDir()
		putVersion(t, root, version)
		if got := pidAttributeUnsafe(root); got != want {
			t.Errorf("Linux %s: %t, want %t", version, got, want)
		}
	}
	root := t.TempDir()
	for _, thread := range []struct{ pid, name, parent string }{
		{"45", "o2hb-1F548B5454764008ABB6D1F903252F86", "1"}, // somebody's process
		{"46", "o2hb-1F548B5454764008ABB6D1F903252F86", "2"},
		{"47", "o2hb-2A548B5454", "2"},
		{"self", "o2hb-C", "2"},
	} {
		dir := filepath.Join(root, "proc", thread.pid)
		put(t, filepath.Join(dir, "comm"), thread.name+"\n")
		put(t, filepath.Join(dir, "stat"), "1 (x) S "+thread.parent+" 0 0 0 -1 0 0 0 0 0 0 0 0 0 0 0 1 0 77\n")
	}
	for region, want := range map[string]int{"1F548B5454764008ABB6D1F903252F86": 46, "2A548B5454764008ABB6D1F903252F86": 47, "C": 0} {
		if got, err := findThreads(root, []string{region}); got[region] != want || err != nil {
			t.Errorf("%s: %v, %v, want %d", region, got, err, want)
		}
	}
}

// Removing such a region can crash the kernel.
func TestRemoveHalfStartedRegion(t *testing.T) {
	fs, root := fixture(t, web)
	region := filepath.Join(root, "cluster/web/heartbeat/R")
	if err := os.Mkdir(region, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{"dev": "", "blocks": "255\n", "pid": "4711000\n"} { // no process has that PID
		put(t, filepath.Join(region, name), value)
	}
	if err := fs.RemoveRegion("web", "R"); !errors.Is(err, ErrHalfStarted) {
		t.Errorf("RemoveRegion() = %v, want ErrHalfStarted", err)
	}
}

// TestRegionPIDsSearchOnce: the search for threads reads the name of each process once, however many regions run.
func TestRegionPIDsSearchOnce(t *testing.T) {
	fs, _ := fixture(t, web)
	const started, unstarted = "1F548B5454764008ABB6D1F903252F86", "52AA69F32F394C6EB28419F786C5BF0C"
	root := t.TempDir()
	putVersion(t, root, "7.2.0")
	put(t, filepath.Join(root, "proc/46/comm"), "o2hb-"+started+"\n")
	put(t, filepath.Join(root, "proc/46/stat"), "1 (x) S 2 0 0 0 -1 0 0 0 0 0 0 0 0 0 0 0 1 0 77\n")
	put(t, filepath.Join(root, "proc/99/comm"), "sh\n")

	events, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(events)
	// The kernel merges equal events that follow each other, so watch two kinds.
	if _, err := unix.InotifyAddWatch(events, filepath.Join(root, "proc/99/comm"), unix.IN_OPEN|unix.IN_CLOSE); err != nil {
		t.Fatal(err)
	}
	pids, err := fs.regionPIDs(root, "web", []string{started, unstarted})
	if err != nil || pids[started] != 46 || pids[unstarted] != 0 {
		t.Errorf("got %v, %v", pids, err)
	}
	n, err := unix.Read(events, make([]byte, 4096))
	if reads := n / unix.SizeofInotifyEvent / 2; err != nil || reads != 1 {
		t.Errorf("the name of a process was read %d times: %v", reads, err)
	}
}
