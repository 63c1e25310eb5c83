// SPDX-License-Identifier: Apache-2.0

package guesthook

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"syscall"

	"github.com/o2cb-go/o2cb/internal/sys/reexec"
)

const standbyJob = "o2cb-guest standby"

// The descriptors that a standby inherits.
const (
	lifelineFD  = 3 + iota // a pipe that reaches its end when the holder has died
	fifoFD                 // the holder's FIFO
	firstLockFD            // the locked files follow, in the order of lockSet.Locks
)

// standby is a second process that shares the holder's open files, and so its locks. If either
// process is killed, the other still holds the locks and starts a new standby.
type standby struct {
	cmd      *exec.Cmd
	lifeline *os.File      // the write end of the pipe; the holder never writes to it
	exited   chan struct{} // closed when the process has exited
}

// renewStandby replaces the standby with one that has the holder's present state. After a failure
// the holder has no standby, and tries again at its next tick.
func (k *holder) renewStandby() {
	// Stop the old standby first. Two standbys would both take over, and then hold different locks.
	k.standby.stop()
	k.standby = nil
	state, err := memoryFile(k)
	if err != nil {
		return
	}
	defer state.Close()
	theirs, lifeline, err := os.Pipe()
	if err != nil {
		return
	}
	defer theirs.Close()
	cmd := reexec.Command(standbyJob, k.Set.Domain.Name, k.host.root)
	cmd.Stdin, cmd.ExtraFiles = state, []*os.File{theirs, k.fifo}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	for _, l := range k.Set.Locks {
		cmd.ExtraFiles = append(cmd.ExtraFiles, l.file)
	}
	if cmd.Start() != nil {
		lifeline.Close()
		return
	}
	s := &standby{cmd, lifeline, make(chan struct{})}
	go func() {
		_ = cmd.Wait()
		close(s.exited)
	}()
	k.standby = s
}

func (s *standby) alive() bool {
	if s == nil {
		return false
	}
	select {
	case <-s.exited:
		return false
	default:
		return true
	}
}

// stop kills the standby, and returns when it has closed its files. s may be nil.
func (s *standby) stop() {
	if s != nil {
		_ = s.cmd.Process.Kill()
		<-s.exited
		s.lifeline.Close()
	}
}

// runStandby is the main function of a standby. It has the arguments NAME ROOT, and reads the holder's state from
// its standard input. It waits until the holder has died, and then becomes the holder.
func runStandby(args []string) error {
	if len(args) != 2 {
		return errors.New("only a keeper starts a standby")
	}
	harden()
	inherit := func(fd int, name string) *os.File {
		syscall.CloseOnExec(fd)
		return os.NewFile(uintptr(fd), name)
	}
	h := New(args[1])
	k := &holder{host: h, Set: lockSet{host: h}, fifo: inherit(fifoFD, "commands")}
	if err := json.NewDecoder(os.Stdin).Decode(k); err != nil {
		return err
	}
	for i, l := range k.Set.Locks {
		l.file = inherit(firstLockFD+i, l.Path)
	}
	lifeline := inherit(lifelineFD, "lifeline")
	_, _ = io.Copy(io.Discard, lifeline) // returns when the holder has died
	lifeline.Close()
	k.log("has lost its keeper process. The standby has kept the locks and takes over")
	k.report = h.readReport(k.Set.Domain.UUID)
	if k.QEMU.Alive() {
		k.renewStandby()
	}
	k.serve()
	return nil
}
