// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/o2cb-go/o2cb/internal/message/tablecmd"
)

// The hook is a command from the table (the setting "hook") that runs whenever the level or state of a group changes.
// It runs in a dedicated goroutine, so that a slow hook cannot block the loop.

// Limits of the hook.
const (
	hookTimeout      = 30 * time.Second // for one run
	hookDrainTimeout = 5 * time.Second  // for all queued runs when the daemon exits
	hookQueueSize    = 1000             // further events are dropped
)

// hookEvent is a change of a group, for which the hook runs once.
type hookEvent struct {
	command string
	private bool // the table is private, so the output goes to a file instead of the log
	group   GroupStatus
}

// hook runs the table's hook command for each change of a group. The daemon's loop owns last and sends to queue. The
// goroutine of start receives from queue.
type hook struct {
	last  map[string]GroupStatus // by group: its status in the last report
	queue chan hookEvent         // closed when the loop has ended
}

func newHook() hook { return hook{make(map[string]GroupStatus), make(chan hookEvent, hookQueueSize)} }

// enqueueChanges queues an event for each group that has changed since the last report. It reports whether any of
// them has settled.
func (h *hook) enqueueChanges(r Report, command string, private bool, log logrus.FieldLogger) (reached bool) {
	for _, g := range r.Groups {
		if h.last[g.Name] == g.GroupStatus {
			continue
		}
		_, known := h.last[g.Name]
		h.last[g.Name], reached = g.GroupStatus, reached || g.State.Settled()
		// Skip the event if the table has no hook, or if a new group has merely appeared.
		if command == "" || !known && g.State == Configured {
			continue
		}
		select {
		case h.queue <- hookEvent{command, private, g.GroupStatus}:
		default:
			log.Warnf("the hook is too slow, so it is not told that group %s is %s", g.Name, g.State)
		}
	}
	return reached
}

// start runs the hook for one event at a time. The returned channel is closed when the queue is closed and empty.
func (h *hook) start(config Config) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		for c := range h.queue {
			out, err := c.run()
			if err == nil {
				continue
			}
			if c.private {
				saveOutput(config, c.group.Name, "hook", string(out))
			} else {
				err = fmt.Errorf("%w: %s", err, out)
			}
			config.Log.Warnf("the hook for group %s, %s: %v", c.group.Name, c.group.State, err)
		}
	}()
	return done
}

func (c hookEvent) run() (output []byte, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), hookTimeout)
	defer cancel()
	command := tablecmd.Command{Text: c.command, Group: c.group.Name, Level: c.group.Level}.Cmd(ctx, os.Environ())
	command.Env = append(command.Env, "CLINIT_STATE="+string(c.group.State))
	return command.CombinedOutput()
}
