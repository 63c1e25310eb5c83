// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/hanfs/internal/program"
)

func opened(d Daemon) bool { return d.HasOpen("/dev/zero") }

// TestStartAndStop: a daemon may get its name late. Stop also ends a daemon that SIGSTOP has halted.
func TestStartAndStop(t *testing.T) {
	d := Daemon{Name: "sleep", Dir: t.TempDir()}
	cmd := exec.Command("sh", "-c", "sleep 0.3; exec sleep 600 9</dev/zero >/dev/null 2>&1")
	if err := d.Start(cmd, opened); err != nil {
		t.Fatal(err)
	}
	defer cmd.Process.Kill()
	if !program.Poll(time.Minute, d.Runs) {
		t.Fatal("the daemon does not run")
	}
	if err := cmd.Process.Signal(unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	if !program.Poll(time.Minute, func() bool { return !d.Runs() }) || !d.Exists() {
		t.Error("a halted daemon runs, or does not exist")
	}
	if err := d.Stop(); err != nil || d.Started() || stateOf(cmd.Process.Pid, d.Name) != "" {
		t.Errorf("the daemon has not ended: %v", err)
	}
}

// TestEndsEarly: a daemon that ends before it is ready is an error, without a wait for the limit.
func TestEndsEarly(t *testing.T) {
	err := Daemon{Name: "sh", Dir: t.TempDir()}.Start(exec.Command("sh", "-c", "exit 3"), opened)
	if err == nil || !strings.Contains(err.Error(), "sh does not work: it has exited with exit status 3") {
		t.Errorf("got %v", err)
	}
}

// self returns a daemon whose file names this process.
func self(t *testing.T) Daemon {
	d := Daemon{Name: "rpc.mountd", Dir: t.TempDir()}
	if err := os.WriteFile(d.file(), []byte(strconv.Itoa(os.Getpid())), 0o644); err != nil {
		t.Fatal(err)
	}
	return d
}

// TestReusedID: another program that has the process ID of a dead daemon gets no signal.
func TestReusedID(t *testing.T) {
	if d := self(t); d.Exists() || d.Stop() != nil {
		t.Error("this process counts as the daemon")
	}
}

func TestHasNetlink(t *testing.T) {
	d := self(t)
	if d.HasNetlink() {
		t.Error("a process without such a socket has one")
	}
	socket, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_GENERIC)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(socket)
	if err := unix.Bind(socket, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		t.Fatal(err)
	}
	if !d.HasNetlink() {
		t.Error("the socket was not found")
	}
}
