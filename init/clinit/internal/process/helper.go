// SPDX-License-Identifier: Apache-2.0

package process

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/internal/runfiles"
	"github.com/o2cb-go/o2cb/internal/message/tablecmd"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
)

// This file is the helper: the daemon's own program, started again under the name HelperName. The helper enters the
// run's cgroup and creates the pid file before it runs the command. So the next daemon can tell from that file
// whether the command has started.

// HelperName is the program name under which the executable acts as the helper of a line.
const HelperName = "clinit-line"

// specEnv carries the spec to the helper.
const specEnv = "CLINIT_SPEC"

// shell runs the commands.
const shell = "/bin/sh"

// reportFd is the pipe on which the helper reports an error. EOF without any text means that the run has started.
const reportFd = 3

// spec tells the helper what to run.
type spec struct {
	Cgroup  string `json:",omitempty"` // the cgroup to enter; empty if sessions are used
	Pid     string // the path of the pid file
	Status  string `json:",omitempty"` // the path of the status file; empty if the command is not waited for
	Output  Output
	Name    string   // of the line, for the journal
	Command string   // for the shell
	Own     []string `json:",omitempty"` // replaces Command; see Command.Own
}

func init() {
	reexec.Register(HelperName, func([]string) error {
		var s spec
		text, ok := os.LookupEnv(specEnv)
		if err := json.Unmarshal([]byte(text), &s); !ok || err != nil {
			return errors.New(HelperName + ": only clinit calls this program")
		}
		syscall.CloseOnExec(reportFd)
		err := s.run() // returns only after a failure
		fmt.Fprint(os.NewFile(reportFd, "report"), err)
		os.Exit(statusNotStarted)
		return nil
	})
}

// run executes the command in place of the helper, or waits for it and exits. It returns only if the command could
// not be started.
func (s *spec) run() error {
	if s.Cgroup != "" {
		// Writing 0 moves the calling process into the cgroup.
		if err := os.WriteFile(filepath.Join(s.Cgroup, "cgroup.procs"), []byte("0"), 0); err != nil {
			return err // the run was stopped before it had begun
		}
	}
	// The file exists already if a new daemon has given up this run (see Place.Resume). The command must not start
	// then.
	self, err := identify(os.Getpid())
	if err == nil {
		err = createExclusive(s.Pid, self.String())
	}
	if err != nil {
		return err
	}
	if err := s.Output.redirect(s.Name); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	_ = os.Unsetenv(specEnv)
	environment := tablecmd.Environment(os.Environ(), nil)
	program, argv := shell, []string{shell, "-c", s.Command}
	if s.Own != nil {
		program, argv = reexec.Program, s.Own
	}
	// The command would inherit ignored signals. Caught signals are reset to their default by exec.
	signal.Notify(make(chan os.Signal, 1), unix.SIGHUP, unix.SIGINT, unix.SIGTERM, unix.SIGQUIT)
	if s.Status != "" {
		return s.runAndRecord(program, argv, environment)
	}
	signal.Reset(unix.SIGTERM, unix.SIGQUIT)
	return syscall.Exec(program, argv, environment)
}

// runAndRecord starts the command, waits for it and writes its exit status to a file. The helper survives SIGINT
// and SIGTERM during a stop, because the command receives them too.
func (s *spec) runAndRecord(program string, argv, environment []string) error {
	attributes := &os.ProcAttr{Env: environment, Files: []*os.File{os.Stdin, os.Stdout, os.Stderr}}
	command, err := os.StartProcess(program, argv, attributes)
	if err != nil {
		return err
	}
	_ = unix.Close(reportFd) // tells the daemon that the command has started
	state, err := command.Wait()
	if err != nil {
		os.Exit(statusNotStarted)
	}
	if err := writeFile(s.Status, strconv.Itoa(statusOf(state))); err != nil {
		// This daemon gets the status from the helper's exit. Only the next daemon needs the file, and it treats an
		// unknown status as a failure.
		os.Exit(statusOf(state))
	}
	os.Exit(0)
	return nil
}

// statusOf returns the exit status in the convention of the shell.
func statusOf(state *os.ProcessState) int {
	if wait, ok := state.Sys().(syscall.WaitStatus); ok && wait.Signaled() {
		return bySignal + int(wait.Signal())
	}
	return state.ExitCode()
}

// writeFile replaces a file atomically.
func writeFile(path, text string) error {
	return runfiles.Spares(filepath.Dir(path)).Write(path, []byte(text), 0o644)
}

// createExclusive creates a file with its content atomically, and fails if it exists.
func createExclusive(path, text string) error {
	return runfiles.Spares(filepath.Dir(path)).Create(path, []byte(text), 0o644)
}
