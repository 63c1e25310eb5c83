// SPDX-License-Identifier: Apache-2.0

// Package daemon starts, watches and ends the daemons of a package, which is one NFS server of hanfs. A file
// with the name of a daemon holds its process ID. A foreign process is one that has the name of a daemon, but
// another ID.
package daemon

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/hanfs/internal/program"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

const (
	startLimit = time.Minute     // how long a daemon may take to become ready
	termLimit  = 3 * time.Second // how long to wait after SIGTERM
	killLimit  = time.Minute     // how long to wait after SIGKILL
)

// Daemon is a daemon of a package. It need not be running.
type Daemon struct {
	Name string // the name of its process
	Dir  string // the directory of the file with its process ID
}

func (d Daemon) file() string { return filepath.Join(d.Dir, d.Name) }

// pid returns the process ID, or 0 if the daemon has not been started.
func (d Daemon) pid() int {
	text, _ := smallfile.Read(d.file())
	pid, _ := strconv.Atoi(text)
	return max(pid, 0)
}

// Started reports whether the daemon has been started and not stopped. It may have died.
func (d Daemon) Started() bool { return d.pid() != 0 }

// state returns the letter of proc_pid_stat(5), or "" if the daemon has ended.
func (d Daemon) state() string { return stateOf(d.pid(), d.Name) }

// Exists reports whether the daemon has not ended. One that SIGSTOP has halted exists.
func (d Daemon) Exists() bool { return d.state() != "" }

// Runs reports whether the daemon exists, and is not halted by a signal (state T) or a debugger (state t).
func (d Daemon) Runs() bool { return !slices.Contains([]string{"", "T", "t"}, d.state()) }

// Args returns the arguments of the daemon's process, without its name.
func (d Daemon) Args() []string {
	line, _ := os.ReadFile(process(d.pid()) + "/cmdline") // it may have ended
	return strings.Split(strings.TrimSuffix(string(line), "\x00"), "\x00")[1:]
}

// Start starts the daemon, and returns when ready reports that it works.
func (d Daemon) Start(cmd *exec.Cmd, ready func(Daemon) bool) error {
	if cmd.Stdout == nil {
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr // not pipes, which would close when this process exits
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	if err := smallfile.Write(d.file(), fmt.Appendln(nil, cmd.Process.Pid), 0o644); err != nil {
		return errors.Join(err, cmd.Process.Kill())
	}
	// Detect an early exit with Wait, not with d.Exists. That compares the name of the process, and a wrapper
	// script has another name.
	ended := make(chan *os.ProcessState, 1)
	go func() {
		_ = cmd.Wait() // ProcessState has the details
		ended <- cmd.ProcessState
	}()
	if !program.Poll(startLimit, func() bool { return len(ended) > 0 || ready(d) }) {
		return fmt.Errorf("%s does not work: it is not ready after %v", d.Name, startLimit)
	}
	if len(ended) > 0 {
		return fmt.Errorf("%s does not work: it has exited with %v; see its messages, and /etc/nfs.conf", d.Name, <-ended)
	}
	return nil
}

// Stop ends the daemon. It also ends a halted one, which may still hold the lock that keeps other nodes from
// serving the package.
func (d Daemon) Stop() error {
	if err := end(d.pid(), d.Name); err != nil {
		return err
	}
	return os.RemoveAll(d.file())
}

// HasOpen reports whether the daemon has a descriptor whose link in /proc contains a text.
func (d Daemon) HasOpen(text string) bool {
	dir := process(d.pid()) + "/fd/"
	descriptors, _ := os.ReadDir(dir)
	return slices.ContainsFunc(descriptors, func(e os.DirEntry) bool {
		target, _ := os.Readlink(dir + e.Name())
		return strings.Contains(target, text)
	})
}

// HasNetlink reports whether the daemon has a generic netlink socket.
func (d Daemon) HasNetlink() bool {
	found := false
	_ = procfs.Lines(process(d.pid())+"/net/netlink", func(line []byte) bool { // an ended process has none
		const protocol, inode = 1, 9 // columns of /proc/net/netlink
		f := strings.Fields(string(line))
		found = len(f) > inode && f[protocol] == strconv.Itoa(unix.NETLINK_GENERIC) && d.HasOpen("socket:["+f[inode]+"]")
		return !found
	})
	return found
}

func process(pid int) string { return "/proc/" + strconv.Itoa(pid) }

// stateOf returns the state of a process, or "" if it has ended or has another name.
func stateOf(pid int, name string) string {
	stat, err := procfs.ReadStat(process(pid))
	ended := err != nil || stat.State == "Z" || stat.State == "X" // Z is a zombie, and X is dead
	if ended || procfs.Command(process(pid)) != name {
		return ""
	}
	return stat.State
}

// end ends a process with SIGTERM, and then with SIGKILL.
func end(pid int, name string) error {
	// Each poll sends the signal again. SIGCONT lets a halted process receive it.
	endedBy := func(signal unix.Signal) func() bool {
		return func() bool {
			if stateOf(pid, name) == "" {
				return true
			}
			_, _ = procfs.Signal(pid, unix.SIGCONT), procfs.Signal(pid, signal) // the next call sees the result
			return false
		}
	}
	if program.Poll(termLimit, endedBy(unix.SIGTERM)) || program.Poll(killLimit, endedBy(unix.SIGKILL)) {
		return nil
	}
	return fmt.Errorf("cannot stop %s, process %d", name, pid)
}

// named returns the processes of a name in the network namespace of the calling thread. The kernel
// has an NFS server for each namespace.
func named(name string) []int {
	own, _ := os.Readlink("/proc/thread-self/ns/net")
	pids, _ := procfs.New("/").Pids()
	return slices.DeleteFunc(pids, func(pid int) bool {
		if procfs.Command(process(pid)) != name || stateOf(pid, name) == "" {
			return true
		}
		theirs, _ := os.Readlink(process(pid) + "/ns/net")
		return theirs != own
	})
}

// AnyRuns reports whether a process of this machine has one of the names.
func AnyRuns(names []string) bool {
	pids, _ := procfs.New("/").Pids()
	return slices.ContainsFunc(pids, func(pid int) bool { return slices.Contains(names, procfs.Command(process(pid))) })
}

// Foreign returns the other processes that have the name of the daemon.
func (d Daemon) Foreign() []int {
	own := d.pid()
	return slices.DeleteFunc(named(d.Name), func(pid int) bool { return pid == own })
}

// EndForeign ends the other processes that have the name of the daemon.
func (d Daemon) EndForeign() error {
	const rounds = 10 // a process may start another before it ends
	for range rounds {
		others := d.Foreign()
		if len(others) == 0 {
			return nil
		}
		for _, pid := range others {
			if err := end(pid, d.Name); err != nil {
				return err
			}
		}
	}
	return fmt.Errorf("another program keeps starting %s: stop the system's own NFS server", d.Name)
}

// Terminate sends SIGTERM to the processes of a name whose command line contains a text.
func Terminate(name, text string) {
	for _, pid := range named(name) {
		if line, _ := os.ReadFile(process(pid) + "/cmdline"); strings.Contains(string(line), text) {
			_ = procfs.Signal(pid, unix.SIGTERM) // it may have ended
		}
	}
}
