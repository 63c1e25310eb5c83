// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"io"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/patience"
)

// WatchPause is the time between two looks of [Streams.Watch].
const WatchPause = time.Second

// Watch is --watch, for every command: it prints what look returns, and prints it again whenever
// it has changed, until ctx ends. On a terminal the new text replaces the old one, unless it is
// JSON; a pipe or a file gets one after the other. An error of look ends it.
func (s Streams) Watch(ctx context.Context, asJSON bool, look func() (string, error)) error {
	last, first := "", true
	for {
		text, err := look()
		if ctx.Err() != nil && !first {
			return nil // it was ended while it looked
		}
		if err != nil {
			return err
		}
		if first || text != last {
			clear := ""
			if MovesCursor(s.Out) && !asJSON {
				clear = "\x1b[H\x1b[2J" // to the top, and clear
			}
			if _, err := io.WriteString(s.Out, clear+text); err != nil {
				return err
			}
		}
		last, first = text, false
		if patience.Sleep(ctx, WatchPause) != nil {
			return nil
		}
	}
}

// PrintOrWatch prints what look returns: once, or with watch as [Streams.Watch] does.
func (s Streams) PrintOrWatch(ctx context.Context, watch, asJSON bool, look func(io.Writer) error) error {
	render := func() (string, error) {
		var text strings.Builder
		err := look(&text)
		return text.String(), err
	}
	if watch {
		return s.Watch(ctx, asJSON, render)
	}
	text, err := render()
	if err == nil {
		_, err = io.WriteString(s.Out, text)
	}
	return err
}
