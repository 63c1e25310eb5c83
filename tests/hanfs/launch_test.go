// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// TestLaunch: a daemon is there from the moment when it is started, although it gets its program and
// its name later; one that ends at once does not work.
func TestLaunch(t *testing.T) {
	for _, test := range []struct {
		daemon string
		works  bool
	}{
		{"sleep 0.5; exec sleep 60 9<" + script(t) + "/process", true},
		{"exit 0", false},
	} {
		cmd := exec.Command("sh", "-c", `run=$0; . "$1"
			say() { echo "$*"; }
			daemon() { `+test.daemon+`; }
			launch sleep hanfs/process daemon
			status=$?
			kill $! 2>/dev/null
			exit $status`, t.TempDir(), script(t)+"/process")
		out, err := cmd.CombinedOutput()
		if works := err == nil; works != test.works || works == strings.Contains(string(out), "sleep does not work") {
			t.Errorf("%s: %v, %s", test.daemon, err, out)
		}
	}
}

// TestFinishHalted: a stop ends a daemon that SIGSTOP has halted. It would keep its lock, so that no other
// node could serve the package.
func TestFinishHalted(t *testing.T) {
	run := t.TempDir()
	daemon := exec.Command("sleep", "3600")
	if err := daemon.Start(); err != nil {
		t.Fatal(err)
	}
	defer daemon.Process.Kill()
	pid := daemon.Process.Pid
	if err := errors.Join(
		os.WriteFile(filepath.Join(run, "sleep"), []byte(strconv.Itoa(pid)), 0o644),
		unix.Kill(pid, unix.SIGSTOP),
		unix.Waitid(unix.P_PID, pid, new(unix.Siginfo), unix.WSTOPPED, nil),
	); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("sh", "-c", `run=$0; . "$1"; ! alive sleep && finish sleep`, run, script(t)+"/process").CombinedOutput()
	if err != nil {
		t.Errorf("%v: %s", err, out)
	}
	if ended, err := unix.Wait4(pid, nil, unix.WNOHANG, nil); ended != pid {
		t.Errorf("the daemon has not ended (%v)", err)
	}
}

// TestNetlink: rpc.mountd of nfs-utils 3 answers the kernel over a netlink socket. That one works, too.
func TestNetlink(t *testing.T) {
	works := func() bool {
		cmd := exec.Command("sh", "-c", `. "$0"; has_open "$1" rpc/nfsd.fh/channel`, script(t)+"/process", strconv.Itoa(os.Getpid()))
		out, err := cmd.CombinedOutput()
		if len(out) > 0 {
			t.Errorf("has_open says %s", out)
		}
		return err == nil
	}
	if works() {
		t.Error("a process without such a socket works")
	}
	socket, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_GENERIC)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(socket)
	if err := unix.Bind(socket, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		t.Fatal(err)
	}
	if !works() {
		t.Error("a process with such a socket does not work")
	}
}
