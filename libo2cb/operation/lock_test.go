// SPDX-License-Identifier: Apache-2.0

package operation

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// runner returns a Runner for a machine without a cluster.
func runner(t testing.TB) *Runner {
	t.Helper()
	return &Runner{Root: fixture.Lay(t, fixture.Machine(), fixture.Descriptors), Wait: LockWait}
}

func TestLockExcludes(t *testing.T) {
	r := runner(t)
	var inside, most int
	var mu sync.Mutex
	count := func(by int) {
		mu.Lock()
		defer mu.Unlock()
		inside += by
		most = max(most, inside)
	}
	var wg sync.WaitGroup
	for range 5 {
		wg.Go(func() {
			_, unlock, err := r.Lock(t.Context())
			if err != nil {
				t.Error(err)
				return
			}
			count(1)
			for range 100 { // time for the others to get in, if they could
				runtime.Gosched()
			}
			count(-1)
			unlock()
		})
	}
	wg.Wait()
	if most != 1 {
		t.Errorf("%d were inside at once", most)
	}
}

// Several heartbeats can start at the same time. Changes of the cluster exclude each other and
// them.
func TestLockShared(t *testing.T) {
	r := runner(t)
	ended, cancel := context.WithCancelCause(t.Context())
	cancel(ErrLocked)
	_, first, err := r.LockShared(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	_, second, err := r.LockShared(ended)
	if err != nil {
		t.Fatalf("a second start waits: %v", err)
	}
	first()
	if _, _, err := r.Lock(ended); !errors.Is(err, ErrLocked) {
		t.Errorf("lock() beside a start: %v", err)
	}
	second()
	_, change, err := r.Lock(ended)
	if err != nil {
		t.Fatal(err)
	}
	defer change()
	if _, _, err := r.LockShared(ended); !errors.Is(err, ErrLocked) {
		t.Errorf("lockShared() beside a change: %v", err)
	}
}

func TestLockNamesItsHolder(t *testing.T) {
	r := runner(t)
	_, unlock, err := r.Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(ErrLocked)
	_, _, err = r.Lock(ctx)
	if !errors.Is(err, ErrLocked) {
		t.Errorf("lock() = %v", err)
	}
	fixture.Says(t, err, filepath.Join(r.Root, lockFile), fmt.Sprintf("process %d", os.Getpid()))
	unlock()
	_, again, err := r.Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	again()
}

func TestLockFollowsNoLink(t *testing.T) {
	r := runner(t)
	path := filepath.Join(r.Root, lockFile)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	victim := filepath.Join(r.Root, "etc/ocfs2/cluster.conf")
	if err := os.Symlink(victim, path); err != nil {
		t.Fatal(err)
	}
	if _, _, err := r.Lock(t.Context()); !errors.Is(err, unix.ELOOP) {
		t.Errorf("lock() through a link: %v", err)
	}
	if content, err := os.ReadFile(victim); err != nil || string(content) != fixture.Config {
		t.Errorf("the file behind the link holds %q, %v", content, err)
	}
}

// TestRefusalsToLock: an error for root does not say to become root.
func TestRefusalsToLock(t *testing.T) {
	for errno, advice := range map[unix.Errno]string{
		unix.EACCES: "run the command as root",
		unix.EROFS:  "mount -o remount,rw /run",
		unix.ENOSPC: "df /run",
	} {
		err := withAccessFix(&os.PathError{Op: "open", Path: lockFile, Err: errno})
		if !errors.Is(err, errno) || !strings.Contains(err.Error(), advice) || errno != unix.EACCES && strings.Contains(err.Error(), "root") {
			t.Errorf("%v is explained as %v, want %q", errno, err, advice)
		}
	}
}

// The owner of a lock file could lock it for good.
func TestLockFileOfAUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give a file away")
	}
	r := runner(t)
	r.Wait = time.Second
	path := filepath.Join(r.Root, lockFile)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	theirs, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer theirs.Close()
	if err := errors.Join(os.Chown(filepath.Dir(path), 65534, 65534), theirs.Chown(65534, 65534), unix.Flock(int(theirs.Fd()), unix.LOCK_EX)); err != nil {
		t.Fatal(err)
	}
	_, unlock, err := r.Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	unlock()
}

// A process that may not open the lock file reads the kernel's list of locks.
func TestIsLocked(t *testing.T) {
	r := runner(t)
	path := filepath.Join(r.Root, "held")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := os.Symlink("/proc/locks", filepath.Join(r.Root, "proc/locks")); err != nil {
		t.Fatal(err)
	}
	for _, want := range []bool{false, true} {
		if want {
			if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := r.isLocked(path); err != nil || got != want {
			t.Errorf("isLocked() = %v, %v, want %v", got, err, want)
		}
	}
}

// A user can lock a file with the same number on another file system.
func TestLockOnAnotherDevice(t *testing.T) {
	var where unix.Statfs_t
	if unix.Statfs("/dev/shm", &where) != nil || where.Type != unix.TMPFS_MAGIC {
		t.Skip("/dev/shm is not a tmpfs, as /run is")
	}
	var st unix.Stat_t
	if err := unix.Stat("/dev/shm", &st); err != nil {
		t.Fatal(err)
	}
	r := runner(t)
	for other := range uint32(2) {
		line := fmt.Appendf(nil, "1: FLOCK  ADVISORY  WRITE 758 %02x:%02x:%d 0 EOF\n", unix.Major(uint64(st.Dev)), unix.Minor(uint64(st.Dev))+other, st.Ino)
		if err := os.WriteFile(filepath.Join(r.Root, "proc/locks"), line, 0o644); err != nil {
			t.Fatal(err)
		}
		if got, err := r.isLocked("/dev/shm"); err != nil || got != (other == 0) {
			t.Errorf("%s: %v, %v", line, got, err)
		}
	}
}
