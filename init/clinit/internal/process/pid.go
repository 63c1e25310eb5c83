// SPDX-License-Identifier: Apache-2.0

package process

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/internal/pidfd"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// A pid file names the main process of a run. It has the PID, the start time and the PID namespace in its first line,
// and the boot ID in its second. Together these prevent a signal to an unrelated process that has the same PID.

// mainProcess identifies the first process of a run: the command, or the helper that waits for it. It includes the
// start time, because a PID can be reused.
type mainProcess struct {
	pid   int
	start uint64 // clock ticks from boot to its start; field 22 in proc(5)
}

var errEnded = errors.New("the process has ended")

// retry repeats a call for up to four minutes while the machine lacks memory, processes or descriptors. Such an
// error says nothing about the line.
func retry[T any](call func() (T, error)) (T, error) {
	for began := time.Now(); ; time.Sleep(time.Second / 4) {
		value, err := call()
		errno, _ := errors.AsType[unix.Errno](err)
		transient := slices.Contains([]unix.Errno{unix.ENOMEM, unix.EAGAIN, unix.EMFILE, unix.ENFILE}, errno)
		if !transient || time.Since(began) > 4*time.Minute {
			return value, err
		}
	}
}

// identify returns the process with a PID, or errEnded if it has exited.
func identify(pid int) (mainProcess, error) {
	m, ended, err := statProcess(pid)
	if ended {
		err = errEnded
	}
	return m, err
}

// statProcess is like identify, but also returns a zombie: a process that has exited and was not reaped yet. For a
// zombie, ended is true and err is nil.
func statProcess(pid int) (m mainProcess, ended bool, err error) {
	stat, err := retry(func() (procfs.Stat, error) { return procfs.ReadStat(fmt.Sprintf("/proc/%d", pid)) })
	if err != nil {
		return m, true, errEnded
	}
	ticks, err := strconv.ParseUint(stat.Start, 10, 64)
	return mainProcess{pid, ticks}, stat.State == "Z", err
}

// String returns the content of a pid file.
func (m mainProcess) String() string {
	return fmt.Sprintf("%d %d %s\n%s\n", m.pid, m.start, procfs.PIDNamespace(), bootID())
}

var bootID = sync.OnceValue(func() string {
	id, _ := smallfile.Read("/" + smallfile.BootID) // empty when it cannot be read
	return id
})

// isFromThisBoot reports whether a pid file has the current boot ID. An older file may name an unrelated process group.
func isFromThisBoot(path string) bool {
	text, _ := os.ReadFile(path)
	return slices.Contains(strings.Fields(string(text)), bootID())
}

// readMain reads a pid file. For a file from another PID namespace it returns the zero value, which is never alive.
func readMain(path string) (mainProcess, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return mainProcess{}, err
	}
	if fields := strings.Fields(string(text)); len(fields) > 2 && fields[2] != procfs.PIDNamespace() {
		return mainProcess{}, nil
	}
	var m mainProcess
	_, err = fmt.Sscan(string(text), &m.pid, &m.start)
	return m, err
}

// alive reports whether the process still runs, and is not another one with the same PID.
func (m mainProcess) alive() bool {
	now, err := identify(m.pid)
	return err == nil && now == m
}

// wait returns when the process has ended.
func (m mainProcess) wait() {
	if err := pidfd.Wait(m.pid); err != nil {
		m.poll()
	}
}

// poll waits for the process to exit on a kernel without pidfd.
func (m mainProcess) poll() {
	const pause = 200 * time.Millisecond
	for m.alive() {
		time.Sleep(pause)
	}
}
