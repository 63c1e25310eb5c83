// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestServerInOtherPIDNamespace: the process that has the server's number here gets no signal.
func TestServerInOtherPIDNamespace(t *testing.T) {
	files, unrelated := serverFiles(filepath.Join(t.TempDir(), "data")), exec.CommandContext(t.Context(), "sleep", "1000")
	file, err := os.Create(files.path(".pid"))
	if err = errors.Join(err, unrelated.Start()); err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := unix.FcntlFlock(file.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK, Len: int64(unrelated.Process.Pid)}); err != nil {
		t.Fatal(err)
	}
	if files.terminate(time.Second/10) == nil {
		t.Error("the server counts as stopped")
	}
	_, _ = unrelated.Process.Signal(unix.SIGUSR1), unrelated.Wait()
	if got := unrelated.ProcessState.Sys().(syscall.WaitStatus).Signal(); got != unix.SIGUSR1 {
		t.Errorf("the unrelated process was %v", got)
	}
}
