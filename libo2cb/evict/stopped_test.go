// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"context"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// After Ctrl-Z, a process must still get the chance to end cleanly.
func TestSignalReachesStoppedProcess(t *testing.T) {
	stopped, cmd := sleeper(t)
	if err := cmd.Process.Signal(unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	if _, err := unix.Wait4(stopped.pid, nil, unix.WUNTRACED, nil); err != nil {
		t.Fatal(err)
	}
	find := func(context.Context) ([]user, error) { return []user{stopped}, nil }
	if err := signalAll(t.Context(), []user{stopped}, find, unix.SIGTERM, func(user) {}); err != nil {
		t.Fatal(err)
	}
	limit := time.AfterFunc(20*time.Second, func() { cmd.Process.Kill() })
	cmd.Wait()
	if !limit.Stop() {
		t.Error("the process has not handled SIGTERM")
	}
}
