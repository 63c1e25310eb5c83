// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// noticeTime is more than a node needs, with the default keepalive delay, to count as silent after it has stopped answering.
const noticeTime = 6 * time.Second

// outwaitSilence repeats a step that fails because a process waits in the kernel, as long as a silent node may be the cause.
// Such a wait ends when that node answers again, or soon after the dead time.
func (e *evictor) outwaitSilence(ctx context.Context, step func(context.Context) error) error {
	began := time.Now()
	for {
		err := step(ctx)
		_, isStuck := errors.AsType[*StuckError](err)
		isJoining := errors.Is(err, usage.ErrDomainsChange)
		if !isStuck && !isJoining || e.SilentNodes == nil {
			return err
		}
		tooEarlyToTell := isJoining && time.Since(began) < noticeTime
		deadline := began.Add(e.deadTime() + 2*noticeTime)
		silent := e.SilentNodes()
		if !tooEarlyToTell && len(silent) == 0 || time.Now().After(deadline) {
			return err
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
		if err := patience.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}
