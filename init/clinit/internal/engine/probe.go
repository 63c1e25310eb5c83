// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/lastmessage"
	"github.com/o2cb-go/o2cb/init/clinit/internal/probe"
	"github.com/o2cb-go/o2cb/init/clinit/internal/process"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
)

// prober runs the checks of URLs and ports inside the daemon. A process for each would cost twenty times as much.
type prober struct {
	program   string      // see HostOptions
	running   sync.Map    // process.ID → context.CancelFunc
	measuring atomic.Bool // measureLoad runs, or has run within measureInterval
}

const (
	slowProbe       = 500 * time.Millisecond // a probe that takes longer causes a measurement of the load
	measureInterval = 5 * time.Second
	// abandonAfter ends a probe that outlives its engine in an embedding program. It exceeds each extension of a timeout.
	abandonAfter = time.Hour
)

// perform is Machine.Perform for a probe.
func (p *prober) perform(j Job, kind, address string, events Events) {
	switch j.Do {
	case group.Start:
		ctx, cancel := context.WithTimeout(context.Background(), j.Run.Line.Timeout+abandonAfter)
		p.running.Store(j.ID, cancel)
		go func() {
			defer p.running.Delete(j.ID)
			defer cancel()
			p.run(ctx, j.ID, kind, address, events)
		}()
	case group.Adopt: // a probe ends with its daemon, so there is nothing to adopt
		go events.Ended(j.ID, process.StatusUnknown, false)
	default:
		// Any signal cancels the probe.
		if cancel, runs := p.running.Load(j.ID); runs {
			cancel.(context.CancelFunc)()
		}
		go events.Emptied(j.ID)
	}
}

// run probes once, and reports the result as the exit status of a process: 0 if the server works, 1 if it does not,
// and StatusUnknown if the probe says nothing about the server.
func (p *prober) run(ctx context.Context, id process.ID, kind, address string, events Events) {
	events.Started(id, 0)
	slow := time.AfterFunc(slowProbe, func() { p.measureLoad(events) })
	err := probe.Run(ctx, kind, address)
	slow.Stop()
	switch {
	case err == nil:
		events.Ended(id, 0, false)
	case errors.Is(ctx.Err(), context.Canceled), lacksResources(err):
		events.Ended(id, process.StatusUnknown, false)
	default:
		events.Said(id, lastmessage.Line(err.Error()))
		events.Ended(id, 1, false)
	}
}

// lacksResources reports whether an error is caused by this machine, and says nothing about the server.
func lacksResources(err error) bool {
	errno, _ := errors.AsType[unix.Errno](err)
	return slices.Contains([]unix.Errno{unix.ENOMEM, unix.ENOBUFS, unix.EMFILE, unix.ENFILE}, errno)
}

// emptyJob is a child process that exits at once. measureLoad times it.
const emptyJob = "clinit-load"

func init() { reexec.Register(emptyJob, func([]string) error { return nil }) }

// measureLoad starts an empty process, and reports a delay if that takes long. The daemon's own delays are not enough:
// it needs so little processor time that it can be punctual on a machine where the services are not.
func (p *prober) measureLoad(events Events) {
	observer, ok := events.(interface{ delayed() })
	if !ok || p.measuring.Swap(true) {
		return
	}
	late := time.AfterFunc(longDelay, observer.delayed)
	cmd := reexec.Command(emptyJob)
	cmd.Path = p.program
	_ = cmd.Run() // only its duration matters
	if !late.Stop() {
		observer.delayed() // the delay has lasted until now
	}
	time.AfterFunc(measureInterval, func() { p.measuring.Store(false) })
}

func (e events) delayed() { e.Post(func() { e.RecordDelay(longDelay) }) }
