// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"context"
	"errors"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/process"
	"github.com/o2cb-go/o2cb/internal/sys/errorlog"
	"github.com/o2cb-go/o2cb/internal/sys/linux"
)

// This file watches a unit after its start, and turns its states into the events of a run. It has to tell three
// things apart: a failure, which ends the run; a crash that systemd repairs by a restart; and a stop by an
// administrator or a package, after which clinit leaves the unit stopped.

// Systemd may restart a crashed unit by its own settings only between these limits. Otherwise the run ends, and the
// caller's backoff applies. A faster loop would use up the group's restarts at once, and a slower one would never
// reach that limit.
const (
	minCrashInterval = time.Second
	maxRestartDelay  = time.Minute
)

// maxSignalDelay is how long the watcher of a failed unit waits for the signals that tell a crash from a stop.
const maxSignalDelay = 2 * time.Second

// slowStart is how long a unit has to be activating before a restart without a crash is reported. The group's checks
// then wait for the unit, so a worker that exits and restarts every few seconds must not be reported.
const slowStart = 5 * time.Second

// restartObserver is an optional interface of a process.Events value. Restarting reports that systemd or a package
// restarts the unit. Started follows.
type restartObserver interface {
	Restarting(id process.ID, crashed bool)
}

// watcher follows a unit from its start until it fails. It belongs to the goroutine of its run.
type watcher struct {
	*run
	m     *Manager
	began time.Time
	ran   map[string]bool // see graph.health

	started    bool          // Started was reported at least once
	restarting bool          // Started has to be reported again
	stopped    bool          // another program has stopped the unit, and that was reported
	upgrading  bool          // the unit was stopped while dpkg was running
	invocation string        // the last invocation that was reported as started
	since      time.Duration // when that invocation began, on the monotonic clock
	crashed    string        // the last invocation whose crash was reported
	crashedAt  time.Time
}

// watch reports the changes of a unit, until it fails or Stop is called. left reports that some of its members
// still run. An error means that it never started.
func (m *Manager) watch(ctx context.Context, r *run) (left bool, err error) {
	w := &watcher{
		run:       r,
		m:         m,
		began:     time.Now(),
		crashedAt: time.Now(),
		since:     linux.Monotonic() - systemdLag,
		ran:       make(map[string]bool),
	}
	var failures errorlog.Filter
	for !m.isStopping(r) {
		g := m.followedGraph(ctx, r)
		now := g.lineState(r.name, w.ran)
		crash := w.newCrash(now)
		pause := slowPoll
		// The first case that applies wins, so failures and crashes are seen even if the unit is up again.
		switch err := errors.Join(g.err, now.exists()); {
		case err != nil:
			failures.Report(m.log.Warnf, "cannot read the state of "+r.name, err)
		case now.active == "failed" && r.inbox.lags(now) && linux.Monotonic()-now.changed < maxSignalDelay:
			// Wait for the signals, which show whether another program has asked the unit to stop.
		case w.hasFailed(now):
			w.reportFailure(g, now)
			return !m.gone(ctx, r.name), nil
		case crash != "":
			loops := max(time.Since(w.crashedAt), now.restartDelay) < minCrashInterval
			w.crashed, w.crashedAt = crash, time.Now()
			w.reportFailure(g, now)
			if loops || !w.started {
				return true, nil
			}
			w.reportRestarting(true)
			continue
		case now.up():
			w.onUp(ctx, g, now)
			pause = idlePoll
		case now.awaitsRestart() && !now.crashed() && !w.started:
			w.onUp(ctx, g, now) // its first invocation has already ended with success
		case now.active == "activating":
			w.onActivating(ctx, now)
		case now.running() || now.hasJob:
			// The unit is changing its state. Wait for the result.
		case w.started:
			w.onStopped(ctx, now)
		case g.unit(r.name).up():
			w.onUp(ctx, g, g.unit(r.name)) // a target, one of whose services is stopped
			continue
		case time.Since(w.began) > slowPoll:
			// The unit is inactive, has no job, and has never been up.
			return !m.gone(ctx, r.name), errors.New(now.name + " did not start; systemctl status says why")
		}
		r.sleep(pause)
	}
	return true, nil
}

// hasFailed reports whether the unit has failed, and systemd does not restart it in time.
func (w *watcher) hasFailed(now state) bool {
	if now.crashed() {
		return linux.Monotonic()-now.changed > maxRestartDelay
	}
	// Many programs exit with an error when they are asked to stop.
	couldNotStart := now.result == "start-limit-hit" || now.result == "resources"
	wasStopped := w.started && w.inbox.stoppedByJob(now.name) && !couldNotStart
	return now.active == "failed" && !now.hasJob && !wasStopped
}

// newCrash returns an invocation that systemd restarts after a failure, or "" if the last one was reported.
func (w *watcher) newCrash(now state) string {
	invocation := w.inbox.takeCrash(now.name)
	if now.crashed() {
		invocation = now.invocation
	}
	if invocation == w.crashed {
		return ""
	}
	return invocation
}

// reportFailure logs a failure or a crash, passes its description to a Listener, and remembers the dependent units
// that it has stopped.
func (w *watcher) reportFailure(g *graph, now state) {
	w.m.noteInterrupted(g, w.name)
	if now.active != "failed" {
		now.began = w.since // systemd has already set it for the next invocation
	}
	if now.result == "success" {
		now.result = resultUnknown
	}
	w.m.log.Warnf("%s has failed (%s)", now.name, now.result)
	if l, ok := w.events.(process.Listener); ok {
		l.Said(w.id, now.failure())
	}
}

// onUp handles a unit that is active. It reports the first start, and the end of each restart.
func (w *watcher) onUp(ctx context.Context, g *graph, now state) {
	if !w.started {
		w.m.showAsEnabled(g, w.run)
	}
	if now.pid != 0 && now.invocation != w.invocation {
		w.reportRestarting(false) // the new process may not answer yet
	}
	if !w.started || w.restarting {
		w.events.Started(w.id, now.pid)
		w.m.resumeInterrupted(ctx, w.name)
	}
	w.started = true
	w.restarting = false
	w.upgrading = false
	w.orderDropped = false
	w.invocation, w.since = now.invocation, now.began
	w.watchMainPID(now.pid)
	if o, ok := w.events.(Observer); ok {
		o.Populated(w.id, now.populated)
	}
	w.reportStopped(false)
}

// onActivating handles a unit that is starting, or that waits for systemd to restart it.
func (w *watcher) onActivating(ctx context.Context, now state) {
	if !now.awaitsRestart() && linux.Monotonic()-now.changed > slowStart {
		w.reportRestarting(false)
	}
	w.reportStopped(false)
	if now.hasJob && !now.awaitsRestart() && !w.orderDropped {
		w.orderDropped = true
		w.m.dropStartOrder(ctx, now.name)
	}
}

// onStopped handles a unit that an administrator or a package has stopped. During an upgrade it counts as
// restarting, so that a failing check does not start a program that is half installed.
func (w *watcher) onStopped(ctx context.Context, now state) {
	wasUpgrading := w.upgrading
	// A stop is attributed to an upgrade only if dpkg has been running ever since the stop was first seen.
	w.upgrading = (wasUpgrading || !w.stopped) && dpkgRuns()
	if !w.stopped {
		w.m.log.Warnf("%s does not run: it has failed to start, or another program has stopped it. To start it: systemctl start %s",
			now.name, now.name)
	}
	w.reportStopped(true)
	switch {
	case w.upgrading:
		w.reportRestarting(false)
	case wasUpgrading && now.initScript:
		w.m.startOthers(ctx, now.name) // invoke-rc.d starts no script that is disabled, and ignores showAsEnabled
	case w.restarting:
		w.restarting = false
		w.events.Started(w.id, 0) // no start is pending, so the checks count again
	}
}

func (w *watcher) reportRestarting(crashed bool) {
	unreported := crashed || !w.restarting
	if o, ok := w.events.(restartObserver); ok && w.started && unreported {
		w.restarting = true
		o.Restarting(w.id, crashed)
	}
}

func (w *watcher) reportStopped(stopped bool) {
	if o, ok := w.events.(Observer); ok && stopped != w.stopped {
		o.Stopped(w.id, stopped)
	}
	w.stopped = stopped
}
