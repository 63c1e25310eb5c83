// SPDX-License-Identifier: Apache-2.0

// This file keeps Run from giving up because of a silent node: one that does not answer, and has not been declared dead
// yet. A request for a lock or a join can wait in the kernel for such a node, where no signal reaches the process. That
// wait ends by itself when the node answers again, or soon after the dead time.

package evict

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// noticeTime is more than a node needs, with the default keepalive delay, to count as silent after it has stopped answering.
const noticeTime = 6 * time.Second

// retryWhileNodeSilent runs a step. It repeats the step while it fails because a process waits in the kernel, and a silent
// node may be the cause. It returns the last error of the step.
func (e *evictor) retryWhileNodeSilent(ctx context.Context, step func(context.Context) error) error {
	began := time.Now()
	for {
		err := step(ctx)
		_, requestIsBlocked := errors.AsType[*StuckError](err)
		joinIsBlocked := errors.Is(err, usage.ErrDomainsChange) // or a leave, or the removal of a lock
		if !requestIsBlocked && !joinIsBlocked {
			return err // a success, or a failure that no wait can cure
		}
		if e.SilentNodes == nil {
			return err
		}

		// A blocked join is noticed after a second, when the node that blocks it may not count as silent yet.
		//
		// The deadline needs a margin beyond the dead time. The kernel declares a node dead only after as many
		// unchanged readings as the dead threshold, which takes one or two heartbeats longer than the dead time.
		tooEarlyToTell := joinIsBlocked && time.Since(began) < noticeTime
		deadline := began.Add(e.deadTime() + 2*noticeTime)
		silent := e.SilentNodes()
		if len(silent) == 0 && !tooEarlyToTell {
			return err // the process waits for something else, such as a lock that a live node holds
		}
		if time.Now().After(deadline) {
			return err // a silent node should have been declared dead by now
		}

		if len(silent) > 0 && e.Notify != nil {
			e.Notify(fmt.Sprintf("a process is blocked in the kernel; waiting up to %v until %s answers or is declared dead",
				time.Until(deadline).Round(time.Second), strings.Join(silent, ", ")))
		}
		for len(e.SilentNodes()) > 0 && time.Now().Before(deadline) {
			if err := patience.Sleep(ctx, pollInterval); err != nil {
				return err
			}
		}

		// Pause before each retry, also if no node was silent.
		if err := patience.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}
