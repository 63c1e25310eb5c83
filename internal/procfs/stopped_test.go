// SPDX-License-Identifier: Apache-2.0

package procfs

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"time"
)

// awaitStopped waits until a process is stopped by the cause, and returns the command that resumes it.
func awaitStopped(t *testing.T, pid int, want string) string {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		cause, resume := New("/").Stopped(pid)
		if cause == want {
			return resume
		}
		if time.Now().After(deadline) {
			t.Fatalf("the cause is %q, want %q", cause, want)
		}
	}
}

// debug is a debugger that starts a program, stops it, and prints its PID.
func debug() {
	runtime.LockOSThread()
	cmd := exec.Command("sleep", "600")
	cmd.SysProcAttr = &syscall.SysProcAttr{Ptrace: true}
	if cmd.Start() != nil {
		os.Exit(1)
	}
	_, _ = syscall.Wait4(cmd.Process.Pid, nil, 0, nil)
	fmt.Println(cmd.Process.Pid)
	_, _ = io.Copy(io.Discard, os.Stdin)
}

func TestStopped(t *testing.T) {
	if os.Getenv("BE_DEBUGGER") != "" {
		debug()
		return
	}
	debugger := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestStopped$")
	debugger.Env = append(os.Environ(), "BE_DEBUGGER=1")
	_, _ = debugger.StdinPipe() // these fail only after Start
	out, _ := debugger.StdoutPipe()
	if err := debugger.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = debugger.Wait() })
	pid := 0
	if _, err := fmt.Fscan(out, &pid); err != nil {
		t.Skipf("this host does not allow ptrace(2): %v", err)
	}
	defer syscall.Kill(pid, syscall.SIGKILL)
	resume := func(cause string) {
		t.Helper()
		command := awaitStopped(t, pid, cause)
		if out, err := exec.Command("sh", "-c", command).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", command, err, out)
		}
		awaitStopped(t, pid, "")
	}
	resume("debugger")
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	resume("signal")
}
