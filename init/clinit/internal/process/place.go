// SPDX-License-Identifier: Apache-2.0

// Package process runs the lines of a table as processes that can be stopped reliably. Each run has
// its own cgroup, or its own session if cgroup2 is not available. A run survives the program that
// started it, and can be found again by its number.
//
// A command that is restarted whenever it exits is created directly in its cgroup. Other commands
// are started by a helper that enters the cgroup first, and so are all commands if the kernel lacks
// that feature. The helper is the program that imports this package, started again.
//
// A run is one execution of a line. Its scope is the cgroup or session that contains its processes, and its main
// process is the first of them. Each run has a pid file that names its main process. A run that is waited for also
// gets a status file with its exit status. With these files, the next daemon can adopt the run.
package process

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/internal/runfiles"
)

// Place starts, tracks and stops the runs of one daemon. Each run is contained in a cgroup or a session. Its
// methods may be called from any goroutine.
type Place struct {
	Cgroup string // the parent directory of the runs' cgroups; empty if sessions are used
	dir    string // the directory of the pid files and the status files
	helper string // the helper's program
	shared bool   // the saved state names a cgroup that another daemon may use too, so a sweep would kill its services

	// mu guards both maps and pendingStart.canceled. The fields above do not change after Find.
	//   - A run is in starting from the call of Start until its launch has succeeded or failed.
	//   - A run is in stopping from its first Signal until no process remains. Exactly one goroutine
	//     waits for that, removes the entry and calls Emptied.
	//   - recreateCgroup never recreates the cgroup of a canceled start.
	mu       sync.Mutex
	starting map[ID]*pendingStart
	stopping map[ID]*pendingStop
}

// Sessions returns a Place that uses a session for each run, which needs neither root nor cgroup2.
// The helper is the program own, which must import this package. Helpers write to dir, which must
// exist.
func Sessions(dir, own string) *Place {
	return &Place{dir: dir, helper: own, starting: make(map[ID]*pendingStart), stopping: make(map[ID]*pendingStop)}
}

// Find is like Sessions, but uses a cgroup for each run. If a daemon was killed, earlier is the
// cgroup that it used. If there is no writable cgroup2, Find returns the reason together with a
// Place that uses sessions.
func Find(dir, own, earlier string) (*Place, error) {
	p := Sessions(dir, own)
	base, err := baseCgroup()
	if err != nil {
		return p, err
	}
	return p, p.chooseCgroup(base, earlier)
}

// ID identifies a run on this machine.
type ID struct {
	Group, Tag string
	Number     uint64 // never reused
}

// String returns the name of the run's cgroup, such as "web.nginx.12".
func (id ID) String() string {
	const maxLength = 80 // two names and a number must fit into a file name of 255 bytes
	return sanitize(id.Group, maxLength) + "." + sanitize(id.Tag, maxLength) + "." + strconv.FormatUint(id.Number, 10)
}

// sanitize replaces the characters that are unsafe in a file name, and truncates the name to maxLength bytes.
func sanitize(name string, maxLength int) string {
	b := []byte(name)
	for i, c := range b {
		if !bytes.ContainsRune([]byte("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_@"), rune(c)) {
			b[i] = '_'
		}
	}
	return string(b[:min(len(b), maxLength)])
}

// file returns the path of a run's file. kind is "pid" or "status".
func (p *Place) file(id ID, kind string) string {
	return filepath.Join(p.dir, id.String()+"."+kind)
}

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
	Hold    bool     // the helper keeps the exit status in the status file, so that it outlives the daemon
	Again   bool     // the command is restarted whenever it exits
	Listen  bool     // send the output to the Listener instead of Output
	Explain bool     // after a failure, read the last message back from Output for the Listener
	Output  Output
	Env     []string // added to the daemon's environment

	sink *os.File // set by Start: the pipe or log file that replaces Output; nil if there is none
}

// StatusUnknown is the exit status of an adopted process that recorded none.
const StatusUnknown = -1

// bySignal plus a signal's number is the exit status of a process that the signal has killed, as in the shell.
const bySignal = 128

// statusNotStarted is the exit status of a command that could not be run, as in the shell.
const statusNotStarted = 126

// name is the identifier of the command's output in the journal.
func (c Command) name() string { return c.ID.Group + "." + c.ID.Tag }

// pendingStart is a run that is being started.
type pendingStart struct {
	done     chan struct{} // closed when the launch has succeeded or failed
	canceled bool          // Signal was called; guarded by the mutex of the Place
}

// Start starts a run and returns at once. It reports progress to events. A later Signal reaches the
// run even if it is still starting. If that prevents the start, Emptied is the only event.
func (p *Place) Start(c Command, events Events) {
	pending := &pendingStart{done: make(chan struct{})}
	p.mu.Lock()
	p.starting[c.ID] = pending
	p.mu.Unlock()
	// Create the cgroup before Start returns. A later Signal can then prevent the start by removing it.
	var err error
	if p.Cgroup != "" {
		err = os.MkdirAll(p.cgroup(c.ID), 0o755) // systemd removes an empty parent
	}
	go func() {
		var process *os.Process
		var tail *outputTail
		var log *os.File

		// Choose where the output goes.
		if err == nil && c.Listen {
			tail, c.sink, err = captureOutput()
		} else if c.Explain && c.Output.Log != "" {
			log, _ = c.Output.open(c.name()) // launch tries again, and reports the error
			c.sink = log
		}

		// Launch the command. Repeat a failed launch only if its cgroup had vanished and could be recreated.
		for again := err == nil; again; again = err != nil && p.recreateCgroup(c.ID, pending) {
			process, err = retry(func() (*os.Process, error) { return p.launch(c) })
		}
		reportOutput := func() {}
		if l, ok := events.(Listener); tail != nil {
			_ = c.sink.Close()
			if ok {
				reportOutput = func() { l.Said(c.ID, tail.lastLine()) }
			}
		}

		// The start is over, with or without success.
		p.mu.Lock()
		delete(p.starting, c.ID)
		canceled := pending.canceled
		p.mu.Unlock()
		close(pending.done)
		if err != nil {
			reportOutput()
			_ = log.Close() // an error for nil
			// The failure of a canceled start is expected, and is not reported: the stop has removed the empty
			// cgroup, and the kernel then refuses the start with ENOENT.
			if !canceled {
				events.Failed(c.ID, err)
				events.Ended(c.ID, statusNotStarted, !p.scope(c.ID).remove())
			}
			return
		}

		// The command runs. Wait for its main process.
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
		reportOutput()
		p.reportEnd(c, log, status, events)
	}()
}

// recreateCgroup creates the cgroup of a starting run again, and reports whether it was missing. systemd removes
// the cgroups of a stopped unit when their last process exits. That is exactly when the stop lines begin for a
// group whose daemon is gone.
func (p *Place) recreateCgroup(id ID, pending *pendingStart) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Cgroup == "" || pending.canceled {
		return false
	}
	_, err := os.Stat(p.cgroup(id))
	return errors.Is(err, os.ErrNotExist) && os.MkdirAll(p.cgroup(id), 0o755) == nil
}

// reportEnd reports that the main process has exited, and closes its log, which may be nil.
func (p *Place) reportEnd(c Command, log *os.File, status int, events Events) {
	// If the main process was a helper that waited for the command, the status file has the command's exit status.
	if text, err := os.ReadFile(p.file(c.ID, "status")); err == nil {
		if kept, err := strconv.Atoi(string(text)); err == nil {
			status = kept
		}
	}
	p.explain(c, log, status, events)
	_ = log.Close()
	events.Ended(c.ID, status, !p.scope(c.ID).remove())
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
		// A command that was spawned without the helper can run before its pid file is written (see canSpawn).
		if errors.Is(err, os.ErrNotExist) && c.Again {
			main, err = p.findMain(id)
		}
		// Without a pid file the command has not started, but its helper may be about to start it. Create the file
		// with a placeholder. That helper then finds the file and exits, so the command cannot run twice.
		if errors.Is(err, os.ErrNotExist) && createExclusive(p.file(id, "pid"), "0 0\n") == nil {
			// Remove what the failed start has left.
			for s := p.scope(id); !s.remove(); time.Sleep(pollInterval) {
				s.kill()
			}
			events.Lost(id)
			return
		}
		if err != nil {
			// The helper may have created the file first.
			main, err = readMain(p.file(id, "pid"))
		}
		if err == nil && main.alive() {
			events.Started(id, main.pid)
			main.wait()
		}
		p.reportEnd(c, nil, StatusUnknown, events)
	}()
}

// Forget deletes the records of a run that has no processes left. The caller must have saved the
// run's end first, or the next daemon would conclude that it never started.
func (p *Place) Forget(id ID) {
	for _, kind := range []string{"pid", "status"} {
		_ = runfiles.Spares(p.dir).Remove(p.file(id, kind)) // not every run has both
	}
}

// Runs reports whether any process of a run exists. Without cgroups it misses a process that has
// created its own session.
func (p *Place) Runs(id ID) bool { return !p.scope(id).empty() }

// pendingStop is a run that is being stopped. killing is set once SIGKILL has been requested.
type pendingStop struct{ killing atomic.Bool }

// Signal sends a signal to the processes of a run, or only to its main process. It calls Emptied
// when no process remains. SIGKILL is repeated until then.
func (p *Place) Signal(id ID, signal unix.Signal, mainOnly bool, events Events) {
	p.mu.Lock()
	s, known := p.stopping[id]
	if !known {
		s = new(pendingStop)
		p.stopping[id] = s
	}
	pending := p.starting[id]
	if pending != nil {
		pending.canceled = true
	}
	p.mu.Unlock()
	if signal == unix.SIGKILL {
		s.killing.Store(true)
	}
	go func() {
		if pending != nil && p.Cgroup == "" {
			<-pending.done // unlike a cgroup, a session cannot be removed to prevent the start
		}
		p.send(id, signal, mainOnly)
		if !known { // only the goroutine of the first Signal waits
			p.awaitEmpty(id, s)
			events.Emptied(id)
		}
	}()
}

// send sends one signal to all processes of a run, or only to its main process.
func (p *Place) send(id ID, signal unix.Signal, mainOnly bool) {
	if mainOnly {
		if main, err := readMain(p.file(id, "pid")); err == nil && main.alive() {
			_ = unix.Kill(main.pid, signal)
		}
		return
	}
	if signal == unix.SIGKILL {
		p.scope(id).kill()
		return
	}
	p.scope(id).signal(signal)
}

// awaitEmpty waits until no process of a run remains, and completes its stop.
func (p *Place) awaitEmpty(id ID, s *pendingStop) {
	const longPause = 250 * time.Millisecond
	for pause := pollInterval / 2; !p.scope(id).remove(); pause = min(2*pause, longPause) {
		time.Sleep(pause)
		if s.killing.Load() {
			p.scope(id).kill()
		}
	}
	p.mu.Lock()
	delete(p.stopping, id)
	p.mu.Unlock()
}
