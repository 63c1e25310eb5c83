// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// sleeper starts a process that does nothing and returns it as a user of the cluster.
func sleeper(t *testing.T) (user, *exec.Cmd) {
	t.Helper()
	cmd := exec.Command("sleep", "1000")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if cmd.ProcessState == nil {
			cmd.Process.Kill()
			cmd.Wait()
		}
	})
	st, err := procfs.ReadStat(procfs.New("/").Process(cmd.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	return user{pid: cmd.Process.Pid, start: st.Start, command: "sleep"}, cmd
}

// Only processes that still use the cluster get the signal, and only if they are the same processes
// as before.
func TestSignalAll(t *testing.T) {
	hit, hitCmd := sleeper(t)
	left, leftCmd := sleeper(t)
	other, otherCmd := sleeper(t)
	gone := user{pid: 1 << 30}
	reused := other
	reused.start = "1"
	var told []int
	err := signalAll(t.Context(), []user{hit, left, reused, gone}, func(context.Context) ([]user, error) {
		return []user{hit, other}, nil // left has let go
	}, unix.SIGTERM, func(s user) { told = append(told, s.pid) })
	if err != nil || len(told) != 1 || told[0] != hit.pid {
		t.Errorf("signalAll() = %v, told of %v, want %d", err, told, hit.pid)
	}
	hitCmd.Wait()
	if status := hitCmd.ProcessState.Sys().(interface{ Signal() unix.Signal }); status.Signal() != unix.SIGTERM {
		t.Errorf("ended by %v", status.Signal())
	}
	for _, cmd := range []*exec.Cmd{leftCmd, otherCmd} {
		if err := cmd.Process.Signal(unix.SIGKILL); err != nil {
			t.Fatal(err)
		}
		cmd.Wait()
		if status := cmd.ProcessState.Sys().(interface{ Signal() unix.Signal }); status.Signal() != unix.SIGKILL {
			t.Errorf("a bystander was ended by %v", status.Signal())
		}
	}
}

// The process ID is reused between the last search and the signal.
func TestSignalAllComparesTheStartTime(t *testing.T) {
	reused, cmd := sleeper(t)
	reused.start = "another"
	find := func(context.Context) ([]user, error) { return []user{reused}, nil }
	if err := signalAll(t.Context(), []user{reused}, find, unix.SIGKILL, func(user) {}); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Process.Signal(unix.SIGTERM); err != nil {
		t.Fatal(err)
	}
	cmd.Wait()
	if status := cmd.ProcessState.Sys().(interface{ Signal() unix.Signal }); status.Signal() != unix.SIGTERM {
		t.Errorf("a bystander was ended by %v", status.Signal())
	}
}

func TestKnock(t *testing.T) {
	file := filepath.Join(t.TempDir(), "lock")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	old := time.Unix(1, 0)
	if err := os.Chtimes(file, old, old); err != nil {
		t.Fatal(err)
	}
	touchAll(t.Context(), []string{filepath.Join(filepath.Dir(file), "gone"), file})
	info, err := os.Stat(file)
	if err != nil || info.ModTime().Equal(old) {
		t.Errorf("%v was not touched: %v", info.ModTime(), err)
	}
}
