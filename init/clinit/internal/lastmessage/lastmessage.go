// SPDX-License-Identifier: Apache-2.0

// Package lastmessage finds the message with which a command or a unit has failed. It reads the message back from
// the journal or the log file: a pipe to the daemon would break when the daemon exits.
package lastmessage

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
)

// MaxLength is the number of characters at which a message is cut.
const MaxLength = 200

// timeout is how long the search may delay a restart or a failover.
const timeout = 2 * time.Second

// severe matches a line that names the cause. A summary often follows it, such as "configuration test failed".
var severe = lazy.Regexp(`(?i)\b(emerg|fatal|panic|crit|critical|error)[]:]`)

// Journal returns the most telling of the last messages that match a field, such as "_SYSTEMD_UNIT=nginx.service".
// It ignores those before since, a time of the monotonic clock. If the journal cannot be read, it returns fallback.
func Journal(match string, since time.Duration, fallback string) string {
	return withTimeout(fallback, func(ctx context.Context) (string, error) {
		// journald may not have read the message yet. On a slow disk it has done so long before the sync ends.
		brief, cancel := context.WithTimeout(ctx, timeout/4)
		defer cancel()
		_ = exec.CommandContext(brief, "journalctl", "--sync").Run()
		out, err := exec.CommandContext(ctx, "journalctl", "--boot", "--quiet",
			"--lines=5", "--output=json", "--output-fields=MESSAGE", match).Output()
		return choose(out, since), err
	})
}

// choose returns the first severe message in the output of journalctl, or else the last one.
func choose(entries []byte, since time.Duration) (message string) {
	for line := range bytes.Lines(entries) {
		var entry struct {
			Micros  int64           `json:"__MONOTONIC_TIMESTAMP,string"`
			Message json.RawMessage `json:"MESSAGE"`
		}
		if json.Unmarshal(line, &entry) != nil || entry.Micros < since.Microseconds() {
			continue
		}
		var text string
		var raw []byte
		if json.Unmarshal(entry.Message, &text) != nil && json.Unmarshal(entry.Message, &raw) == nil {
			text = string(raw) // a message with control characters is a list of numbers
		}
		text = Line(text)
		if severe().MatchString(text) {
			return text
		} else if text != "" {
			message = text
		}
	}
	return message
}

// File returns the last line that was written through log. Other commands append to the same file, but each has
// opened it separately, so the offset of log is the end of this command's last write.
func File(log *os.File) string {
	return withTimeout("see "+log.Name(), func(context.Context) (string, error) {
		end, err := log.Seek(0, io.SeekCurrent)
		if err != nil || end == 0 {
			return "", err
		}
		readable, err := os.Open(fmt.Sprint("/proc/self/fd/", log.Fd())) // it may have been rotated
		if err != nil {
			return "", err
		}
		defer readable.Close()
		tail := make([]byte, min(end, 4096))
		_, err = readable.ReadAt(tail, end-int64(len(tail)))
		return Line(string(tail)), err
	})
}

// withTimeout returns the result of find, or fallback if find fails or blocks.
func withTimeout(fallback string, find func(context.Context) (string, error)) string {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	text, err := patience.AbandonOnCancel(ctx, func() (string, error) { return find(ctx) })
	if err != nil {
		return fallback
	}
	return text
}

// colour matches the escape sequences with which programs colour their messages.
var colour = lazy.Regexp("\x1b\\[[0-9;]*m")

// Line returns the last line of a text that is not empty, cut to MaxLength and without control characters.
func Line(text string) string {
	text = strings.TrimSpace(colour().ReplaceAllString(strings.ToValidUTF8(text, "?"), ""))
	last := []rune(strings.Map(printable, text[strings.LastIndexByte(text, '\n')+1:]))
	return strings.TrimSpace(string(last[:min(len(last), MaxLength)]))
}

// printable replaces what could change the reader's terminal.
func printable(r rune) rune {
	if r < ' ' || r >= 0x7f && r < 0xa0 {
		return ' '
	}
	return r
}
