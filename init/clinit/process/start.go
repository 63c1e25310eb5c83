// SPDX-License-Identifier: Apache-2.0

package process

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

// Events receives the events of a run. Its methods may be called from any goroutine.
type Events interface {
	Started(id ID, pid int)
	Ended(id ID, status int, left bool) // left reports that other processes of the run remain
	Emptied(id ID)                      // a stop is complete: no process remains
	Lost(id ID)                         // an adopted run never started
	Failed(id ID, err error)            // the run could not be started; Ended follows
}

// Command describes a run to start.
type Command struct {
	ID      ID
	Text    string   // for /bin/sh
	Own     []string // replaces Text: the name and arguments of a program built into the helper
	Hold    bool     // keep the exit status in a file, so that it outlives the daemon
	Again   bool     // the command is restarted whenever it exits
	Listen  bool     // send the output to the Listener instead of Output
	Explain bool     // after a failure, read the last message back from Output for the Listener
	Output  Output
	Env     []string // added to the daemon's environment

	to *os.File // in place of Output
}

// StatusUnknown is the exit status of an adopted process that recorded none.
const StatusUnknown = -1

// statusNotStarted is that of a command that could not be run, as shells have it.
const statusNotStarted = 126

// name is the identifier of the command's output in the journal.
func (c Command) name() string { return c.ID.Group + "." + c.ID.Tag }

// start is a run that is being started.
type start struct {
	done     chan struct{}
	canceled bool // Signal was called; guarded by the mutex of the Place
}

// Start starts a run and returns at once. It reports progress to events. A later Signal reaches the
// run even if it is still starting. If that prevents the start, Emptied is the only event.
func (p *Place) Start(c Command, events Events) {
	pending := &start{done: make(chan struct{})}
	p.mu.Lock()
	p.starting[c.ID] = pending
	p.mu.Unlock()
	var err error
	if p.Cgroup != "" {
		err = os.MkdirAll(p.cgroup(c.ID), 0o755) // systemd removes an empty parent
	}
	go func() {
		var process *os.Process
		var words *lastWords
		var log *os.File
		if err == nil && c.Listen {
			words, c.to, err = listen()
		} else if c.Explain && c.Output.Log != "" {
			log, _ = c.Output.open(c.name()) // launch tries again, and reports the error
			c.to = log
		}
		for again := err == nil; again; again = err != nil && p.restore(c.ID, pending) {
			process, err = retry(func() (*os.Process, error) { return p.launch(c) })
		}
		said := func() {}
		if l, ok := events.(Listener); words != nil {
			_ = c.to.Close()
			if ok {
				said = func() { l.Said(c.ID, words.end()) }
			}
		}
		p.mu.Lock()
		delete(p.starting, c.ID)
		canceled := pending.canceled
		p.mu.Unlock()
		close(pending.done)
		if err != nil {
			said()
			_ = log.Close() // an error for nil
			// A stop removes the cgroup if it is still empty, and the kernel then refuses the start with ENOENT.
			if !canceled {
				events.Failed(c.ID, err)
				events.Ended(c.ID, statusNotStarted, !p.box(c.ID).remove())
			}
			return
		}
		events.Started(c.ID, process.Pid)
		main, err := identify(process.Pid)
		if err == nil {
			main.wait()
		}
		state, err := process.Wait()
		status := StatusUnknown
		if err == nil {
			status = statusOf(state)
		}
		said()
		p.ended(c, log, status, events)
	}()
}

// restore makes the cgroup of a starting run again, and reports whether it was missing. systemd removes the cgroups of a
// stopped unit when their last process ends, which is just when the stop lines of a group without a daemon begin.
func (p *Place) restore(id ID, pending *start) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Cgroup == "" || pending.canceled {
		return false
	}
	_, err := os.Stat(p.cgroup(id))
	return errors.Is(err, os.ErrNotExist) && os.MkdirAll(p.cgroup(id), 0o755) == nil
}

// launch returns when the command has taken its place, or why it could not.
func (p *Place) launch(c Command) (*os.Process, error) {
	if p.canSpawn(c) {
		process, err := p.spawn(c)
		if err == nil || errors.Is(err, os.ErrNotExist) {
			return process, err
		}
	}
	return p.help(c)
}

// help has the helper start the command.
func (p *Place) help(c Command) (*os.Process, error) {
	s := spec{Pid: p.file(c.ID, "pid"), Output: c.Output, Name: c.name(), Command: c.Text, Own: c.Own}
	if c.to != nil {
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
	report, theirs, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer report.Close()
	out, errs := os.Stdout, os.Stderr
	if c.to != nil {
		out, errs = c.to, c.to
	}
	process, err := os.StartProcess(p.own, []string{HelperName, s.Name}, &os.ProcAttr{
		Dir:   "/",
		Env:   append(append(os.Environ(), c.Env...), specEnv+"="+string(text)),
		Files: []*os.File{nil, out, errs, theirs},
		Sys:   &syscall.SysProcAttr{Setsid: true},
	})
	_ = theirs.Close()
	if err != nil {
		return nil, err
	}
	complaint, err := io.ReadAll(report)
	if err == nil && len(complaint) > 0 {
		err = errors.New(string(complaint))
	}
	if err != nil {
		_, _ = process.Wait()
		return nil, err
	}
	return process, nil
}

// ended reports the end of a main process, and closes its log, which may be nil.
func (p *Place) ended(c Command, log *os.File, status int, events Events) {
	if text, err := os.ReadFile(p.file(c.ID, "status")); err == nil {
		if kept, err := strconv.Atoi(string(text)); err == nil {
			status = kept
		}
	}
	p.explain(c, log, status, events)
	_ = log.Close()
	events.Ended(c.ID, status, !p.box(c.ID).remove())
}

// Adopt finds a run that a previous daemon started. The argument again is the Again field of the
// run's Command.
func (p *Place) Adopt(id ID, again bool, events Events) {
	p.Resume(Command{ID: id, Again: again}, events)
}

// Resume is Adopt for a caller that has the run's Command, so that a failure can be explained.
func (p *Place) Resume(c Command, events Events) {
	go func() {
		id := c.ID
		main, err := readMain(p.file(id, "pid"))
		if errors.Is(err, os.ErrNotExist) && c.Again {
			main, err = p.recall(id)
		}
		if errors.Is(err, os.ErrNotExist) && claim(p.file(id, "pid"), "0 0\n") == nil {
			// A helper that is still on its way finds the file, and ends.
			for b := p.box(id); !b.remove(); time.Sleep(shortPause) {
				b.kill()
			}
			events.Lost(id)
			return
		}
		if err != nil {
			main, err = readMain(p.file(id, "pid"))
		}
		if err == nil && main.alive() {
			events.Started(id, main.pid)
			main.wait()
		}
		p.ended(c, nil, StatusUnknown, events)
	}()
}

// poll waits for the end where the kernel has no descriptors of processes.
func (m mainProcess) poll() {
	const pause = 200 * time.Millisecond
	for m.alive() {
		time.Sleep(pause)
	}
}

// Forget deletes the records of a run that has no processes left. The caller must have saved the
// run's end first, or the next daemon would conclude that it never started.
func (p *Place) Forget(id ID) {
	for _, kind := range []string{"pid", "status"} {
		_ = os.Remove(p.file(id, kind)) // not every run has both
	}
}

// Runs reports whether any process of a run exists. Without cgroups it misses a process that has
// created its own session.
func (p *Place) Runs(id ID) bool { return !p.box(id).empty() }

func (p *Place) cgroup(id ID) string { return filepath.Join(p.Cgroup, id.String()) }

func (p *Place) box(id ID) box {
	if p.Cgroup != "" {
		return cgroup(p.cgroup(id))
	}
	main, err := readMain(p.file(id, "pid"))
	if err != nil {
		return session{}
	}
	return session(main)
}
