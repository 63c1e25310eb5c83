// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/semaphore"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/regiontest"
)

// holderVariable makes the test binary a process that holds something of the
// region named by it until its standard input ends.
const holderVariable = "O2CB_TEST_HOLDER"

func TestMain(m *testing.M) {
	if region := os.Getenv(holderVariable); region != "" {
		os.Exit(hold(region))
	}
	os.Exit(m.Run())
}

// hold takes one reference of each kind, takes the mutex, says so, and waits.
func hold(region string) int {
	s, err := lockSet(context.Background(), region, baseWait)
	if err == nil {
		err = errors.Join(s.addReference(ProcessBound), s.addReference(Persistent))
	}
	fmt.Println("holding", err)
	_, _ = io.Copy(io.Discard, os.Stdin)
	return 0
}

// startHolder runs hold in another process and returns a function that kills it.
func startHolder(t *testing.T, region string) (kill func()) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), holderVariable+"="+region)
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(stdout).ReadString('\n'); line != "holding <nil>\n" {
		t.Fatalf("holder says %q (%v)", line, err)
	}
	return func() {
		_ = cmd.Process.Signal(unix.SIGKILL)
		_ = cmd.Wait()
		stdin.Close()
	}
}

// The key that the C programs were seen to use for this region.
func TestSetKey(t *testing.T) {
	if got := uint32(setKey("52AA69F32F394C6EB28419F786C5BF0C")); got != 0xe40e3c54 {
		t.Errorf("key %#x, want 0xe40e3c54", got)
	}
}

// The kernel takes back what a killed process holds, other than what is
// persistent, whatever thread of it had taken it.
func TestKilledHolder(t *testing.T) {
	region := regiontest.New(t)
	kill := startHolder(t, region)
	wantReferences(t, region, 2)
	kill()
	wantReferences(t, region, 1)
	wantUnlocked(t, region)
}

// A set that is removed while a process waits for it is looked for again.
func TestLockRemovedSet(t *testing.T) {
	region := regiontest.New(t)
	first, err := lockSet(t.Context(), region, baseWait)
	if err != nil {
		t.Fatal(err)
	}
	locked := make(chan *semaphoreSet)
	go func() {
		second, err := lockSet(t.Context(), region, baseWait)
		if err != nil {
			t.Error(err)
		}
		locked <- second
	}()
	waitForWaiter(t, first)
	if err := first.destroy(); err != nil {
		t.Fatal(err)
	}
	second := <-locked
	if second == nil || second.id == first.id {
		t.Fatalf("locked %+v after %+v was removed", second, first)
	}
	if err := errors.Join(first.destroy(), first.unlock()); err != nil {
		t.Errorf("a set that is gone: %v", err)
	}
	if _, err := first.references(); !semaphore.Gone(err) {
		t.Errorf("count of a set that is gone: error %v", err)
	}
	if err := second.unlock(); err != nil {
		t.Error(err)
	}
}

// waitForWaiter returns when a process sleeps until the mutex of s is zero.
// GETZCNT, include/uapi/linux/sem.h.
func waitForWaiter(t *testing.T, s *semaphoreSet) {
	t.Helper()
	const waitingForZero = 15
	for {
		n, _, errno := unix.Syscall6(unix.SYS_SEMCTL, uintptr(s.id), semMutex, waitingForZero, 0, 0, 0)
		if errno != 0 {
			t.Fatal(errno)
		}
		if n > 0 {
			return
		}
		if t.Context().Err() != nil {
			t.Fatal("nobody waits")
		}
		time.Sleep(time.Millisecond)
	}
}

// Under the signals of Go's runtime no call gives up.
func TestSemOpInterrupted(t *testing.T) {
	region := regiontest.New(t)
	s, err := lockSet(t.Context(), region, baseWait)
	if err != nil {
		t.Fatal(err)
	}
	thread := make(chan int)
	result := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		thread <- unix.Gettid()
		result <- semaphore.Do(s.id, time.Minute, semaphore.Change{Number: semMutex})
	}()
	tid := <-thread
	for range 5 {
		waitForWaiter(t, s)
		if err := unix.Tgkill(os.Getpid(), tid, unix.SIGURG); err != nil {
			t.Fatal(err)
		}
	}
	waitForWaiter(t, s)
	select {
	case err := <-result:
		t.Fatalf("gave up with %v", err)
	default:
	}
	if err := s.unlock(); err != nil {
		t.Fatal(err)
	}
	if err := <-result; err != nil {
		t.Error(err)
	}
}

// slowKernel has the dead time that multipath often needs.
type slowKernel struct{ *fakeKernel }

func (slowKernel) Timing(string) (cluster.Timing, error) {
	return cluster.Timing{DeadThreshold: 121}, nil
}

func TestLockOutlastsWaitForSilentNode(t *testing.T) {
	const healthyStart = 242*time.Second + FirstRegionTime
	if got := New(slowKernel{newFakeKernel()}, nil).lockTimeout("web"); got <= healthyStart {
		t.Errorf("a second mount gives up after %v, but the first one may take %v", got, healthyStart)
	}
}

// A set that any user may change is not believed. Its replacement counts the earlier user of the running region.
func TestForeignSetIsReplaced(t *testing.T) {
	for name, warns := range map[string]bool{"with Warn": true, "without Warn": false} {
		playSite(t, name, func(t *testing.T, s *site) {
			s.kernel.cluster.Regions = []cluster.Region{{Name: s.UUID, Device: "disk"}}
			if _, _, errno := unix.Syscall(unix.SYS_SEMGET, uintptr(setKey(s.UUID)), semTotal, unix.IPC_CREAT|0o666); errno != 0 {
				t.Fatal(errno)
			}
			wantReferences(t, s.UUID, -1)
			var warnings []error
			if warns {
				s.keeper.Warn = func(err error) { warnings = append(warnings, err) }
			}
			for range 2 {
				if _, err := s.keeper.Start(t.Context(), s.Request); err != nil {
					t.Fatal(err)
				}
			}
			wantReferences(t, s.UUID, 3)
			if warns && (len(warnings) != 1 || !errors.As(warnings[0], new(*ForeignError))) {
				t.Errorf("the warnings are %v", warnings)
			}
		})
	}
}

// The key 0 is IPC_PRIVATE. Each caller would get its own set, and the mutex would exclude no other process.
func TestPrivateKeyIsRefused(t *testing.T) {
	s, err := lockSet(t.Context(), "", baseWait)
	if err == nil {
		_ = s.destroy()
	}
	if !errors.Is(err, unix.EINVAL) {
		t.Errorf("error %v, want EINVAL", err)
	}
	wantReferences(t, "", -1)
}

func TestLockTimesOut(t *testing.T) {
	region := regiontest.New(t)
	if _, err := lockSet(t.Context(), region, baseWait); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err := lockSet(ctx, region, 0)
	if busy, is := errors.AsType[*BusyError](err); !is || busy.PID != os.Getpid() {
		t.Errorf("error %v, want a BusyError that names this process", err)
	}
}
