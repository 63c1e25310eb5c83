// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
)

// Streams are standard input, output and error; a test has its own.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
}

// CanAsk reports whether a person sits at a terminal: questions go to standard
// error, and answers come from standard input.
func (s Streams) CanAsk() bool { return IsTerminal(s.In) && IsTerminal(s.Err) }

// Ask asks a question, and returns nil if the answer is y or yes. It returns the error refused for any other answer
// and at the end of the input. If ctx ends, the error wraps refused.
func (s Streams) Ask(ctx context.Context, question string, refused error) error {
	word, err := s.answer(ctx, question+" (y/n) [n]: ")
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("%w; %w", err, refused)
	case strings.EqualFold(word, "y"), strings.EqualFold(word, "yes"):
		return nil
	}
	return refused
}

// answer prints a question, and returns the line that the user types. After an error it ends the line of the
// question.
func (s Streams) answer(ctx context.Context, question string) (string, error) {
	fmt.Fprint(s.Err, question)
	line, err := patience.AbandonOnCancel(ctx, func() (string, error) { return bufio.NewReader(s.In).ReadString('\n') })
	if err != nil {
		fmt.Fprintln(s.Err)
	}
	return strings.TrimSpace(line), err
}

// AskText asks for a line of text. An empty answer selects the suggestion.
func (s Streams) AskText(ctx context.Context, question, suggestion string) (string, error) {
	if suggestion != "" {
		question += " [" + suggestion + "]"
	}
	text, err := s.answer(ctx, question+": ")
	if text == "" && err != nil {
		return "", err
	}
	return cmp.Or(text, suggestion), nil
}

// IsTerminal reports whether a stream is a terminal, of whatever kind.
func IsTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	if !ok {
		return false
	}
	_, err := unix.IoctlGetTermios(int(file.Fd()), unix.TCGETS)
	return err == nil
}

// MovesCursor reports whether w is a terminal that understands escape sequences.
func MovesCursor(w io.Writer) bool {
	return os.Getenv("TERM") != "dumb" && IsTerminal(w)
}

// ErrRefused means that the user at the terminal did not agree.
var ErrRefused = errors.New("nothing was changed")

// DryRunDone is the last line of the output of a dry run.
const DryRunDone = "Dry run: nothing was changed"

// AskSecret asks for a password at the terminal, which does not show it.
func (s Streams) AskSecret(ctx context.Context, question string) (string, error) {
	file, ok := s.In.(*os.File)
	if !ok {
		return "", errors.New("standard input is not a terminal")
	}
	fd := int(file.Fd())
	shown, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	if err != nil {
		return "", err
	}
	hidden := *shown
	hidden.Lflag &^= unix.ECHO
	if err := unix.IoctlSetTermios(fd, unix.TCSETS, &hidden); err != nil {
		return "", err
	}
	defer func() {
		_ = unix.IoctlSetTermios(fd, unix.TCSETS, shown)
		fmt.Fprintln(s.Err)
	}()
	fmt.Fprint(s.Err, question)
	return patience.AbandonOnCancel(ctx, func() (string, error) {
		line, _ := bufio.NewReader(file).ReadString('\n')
		return strings.TrimRight(line, "\r\n"), nil
	})
}

// WatchPause is the time between two updates of [Streams.Watch].
const WatchPause = time.Second

// Watch implements --watch for every command. It calls render periodically, and prints the text whenever it has
// changed. It returns when ctx ends or render fails.
//
// On a terminal the new text replaces the old one, unless it is JSON. A pipe or a file gets one text after the
// other.
func (s Streams) Watch(ctx context.Context, asJSON bool, render func() (string, error)) error {
	last, first := "", true
	for {
		text, err := render()
		if ctx.Err() != nil && !first {
			return nil // ctx has ended during the call, so its result may be incomplete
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

// PrintOrWatch prints what write produces. It does so once, or like [Streams.Watch] if watch is set.
func (s Streams) PrintOrWatch(ctx context.Context, watch, asJSON bool, write func(io.Writer) error) error {
	render := func() (string, error) {
		var text strings.Builder
		err := write(&text)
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
