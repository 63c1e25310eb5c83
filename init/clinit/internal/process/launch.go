// SPDX-License-Identifier: Apache-2.0

package process

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/message/tablecmd"
)

// There are two ways to launch a command. To spawn it is to create its process directly in the run's cgroup. The
// other way is through the helper (see helper.go), which is the fallback.

// canSpawn reports whether a command can be started without the helper.
//
// Since Linux 5.7 a process can be created directly in a cgroup. That saves starting the helper, a large program
// that costs more than most commands. But the helper writes the pid file before the command runs, and the daemon
// can only write it afterwards. If the daemon is killed in between, its successor may find an empty cgroup and
// cannot tell whether the command ran. So only commands that are restarted anyway are spawned.
func (p *Place) canSpawn(c Command) bool {
	if !c.Again || c.Own != nil || p.Cgroup == "" {
		return false
	}
	// A signal that the daemon ignores would be ignored by the command.
	return !signal.Ignored(unix.SIGINT) && !signal.Ignored(unix.SIGHUP)
}

// spawn starts a command directly in its cgroup. os.ErrNotExist means that the run was stopped before it began.
// After any other error the helper may still succeed.
func (p *Place) spawn(c Command) (*os.Process, error) {
	cgroup, err := os.Open(p.cgroup(c.ID))
	if err != nil {
		return nil, err
	}
	defer cgroup.Close()
	null, err := os.Open(os.DevNull)
	if err != nil {
		return nil, err
	}
	defer null.Close()
	files := []*os.File{null, os.Stdout, os.Stderr}
	if c.sink != nil {
		files = []*os.File{null, c.sink, c.sink}
	} else if out, err := c.Output.open(c.name()); err != nil {
		fmt.Fprintln(os.Stderr, err)
	} else if out != nil {
		defer out.Close()
		files = []*os.File{null, out, out}
	}
	process, err := os.StartProcess(shell, []string{shell, "-c", c.Text}, &os.ProcAttr{
		Dir: "/", Env: tablecmd.Environment(os.Environ(), c.Env), Files: files,
		Sys: &syscall.SysProcAttr{Setsid: true, UseCgroupFD: true, CgroupFD: int(cgroup.Fd())},
	})
	if err != nil {
		return nil, err
	}
	main, _, err := statProcess(process.Pid)
	if err == nil {
		err = writeFile(p.file(c.ID, "pid"), main.String())
	}
	// The next daemon relies on the pid file, so do not let the command run without one. The exception is a command
	// whose output goes to this daemon, because the next one has no use for it.
	if err != nil && !c.Listen {
		_ = process.Kill()
		_, _ = process.Wait()
		return nil, err
	}
	return process, nil
}

// findMain returns the main process of a run that has no pid file, because the daemon was killed too early. That
// is the oldest process in its cgroup.
func (p *Place) findMain(id ID) (mainProcess, error) {
	var found []mainProcess
	if p.Cgroup != "" {
		for _, pid := range cgroup(p.cgroup(id)).procs() {
			if m, err := identify(pid); err == nil {
				found = append(found, m)
			}
		}
	}
	if len(found) == 0 {
		return mainProcess{}, os.ErrNotExist
	}
	main := slices.MinFunc(found, func(a, b mainProcess) int {
		return cmp.Or(cmp.Compare(a.start, b.start), cmp.Compare(a.pid, b.pid))
	})
	_ = writeFile(p.file(id, "pid"), main.String()) // after a failure, the next daemon searches again
	return main, nil
}

// launch starts a command, and returns when it runs in its scope.
func (p *Place) launch(c Command) (*os.Process, error) {
	if p.canSpawn(c) {
		process, err := p.spawn(c)
		if err == nil || errors.Is(err, os.ErrNotExist) {
			return process, err
		}
	}
	return p.startHelper(c)
}

// startHelper starts a command through the helper.
func (p *Place) startHelper(c Command) (*os.Process, error) {
	s := spec{Pid: p.file(c.ID, "pid"), Output: c.Output, Name: c.name(), Command: c.Text, Own: c.Own}
	if c.sink != nil {
		s.Output = Output{}
	}
	if c.Hold {
		s.Status = p.file(c.ID, "status")
	}
	if p.Cgroup != "" {
		s.Cgroup = p.cgroup(c.ID)
	}
	text, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	report, reportWriter, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer report.Close()
	out, errs := os.Stdout, os.Stderr
	if c.sink != nil {
		out, errs = c.sink, c.sink
	}
	// The arguments do not name the group, because its own pkill -f would find the helper.
	process, err := os.StartProcess(p.helper, []string{HelperName}, &os.ProcAttr{
		Dir:   "/",
		Env:   append(tablecmd.Environment(os.Environ(), c.Env), specEnv+"="+string(text)),
		Files: []*os.File{nil, out, errs, reportWriter}, // the last one is reportFd
		Sys:   &syscall.SysProcAttr{Setsid: true},
	})
	_ = reportWriter.Close()
	if err != nil {
		return nil, err
	}
	// The helper closes the pipe when the command has started, and writes to it only after a failure.
	message, err := io.ReadAll(report)
	if err == nil && len(message) > 0 {
		err = errors.New(string(message))
	}
	if err != nil {
		_, _ = process.Wait()
		return nil, err
	}
	return process, nil
}
