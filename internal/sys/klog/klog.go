// SPDX-License-Identifier: Apache-2.0

// Package klog reads and writes the kernel's log.
//
// Any program can make the kernel log arbitrary text within one of its lines. Only the beginning of
// a record can therefore be trusted: Line.Text starts with the kernel's own words.
package klog

import (
	"context"
	"errors"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/linux"
)

// Line is a line of the kernel log.
type Line struct {
	At   time.Duration // the time since boot
	Text string
}

// Read returns the kernel's lines that remain in a log such as /dev/kmsg, oldest first. It returns
// none without permission, and omits lines written by programs. Each read of the device returns one
// record, EPIPE for a record that was overwritten, or EAGAIN after the last
// (Documentation/ABI/testing/dev-kmsg).
func Read(path string) []Line {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	defer unix.Close(fd)
	var log []Line
	record := make([]byte, recordSize)
	for {
		n, err := unix.Read(fd, record)
		if errors.Is(err, unix.EPIPE) || errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil || n == 0 {
			return log
		}
		for line := range strings.Lines(string(record[:n])) {
			if l, ok := parse(strings.TrimSuffix(line, "\n")); ok {
				log = append(log, l)
			}
		}
	}
}

// Follow calls found for each line that the kernel logs from now on, until ctx ends. It returns nil then.
func Follow(ctx context.Context, path string, found func(Line)) error {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	defer context.AfterFunc(ctx, func() { _ = f.Close() })()
	_, err = f.Seek(0, io.SeekEnd)
	for record := make([]byte, recordSize); err == nil || errors.Is(err, unix.EPIPE); {
		var n int
		n, err = f.Read(record)
		first, _, _ := strings.Cut(string(record[:n]), "\n")
		if l, ok := parse(first); ok {
			found(l)
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

const recordSize = 8192 // CONSOLE_EXT_LOG_MAX in kernel/printk/printk.c

// parse parses a line of the form "priority,sequence,microseconds,flags…;text". It accepts only the kernel's own
// lines: their facility, which is the priority without its three lowest bits, is 0. It rejects the continuation
// lines of a record, which begin with a space.
func parse(line string) (Line, bool) {
	prefix, text, ok := strings.Cut(line, ";")
	fields := strings.Split(prefix, ",")
	if !ok || len(fields) < 4 || strings.HasPrefix(line, " ") {
		return Line{}, false
	}
	priority, err := strconv.ParseUint(fields[0], 10, 32)
	microseconds, err2 := strconv.ParseInt(fields[2], 10, 64)
	isValid := err == nil && err2 == nil && priority < 8
	return Line{At: time.Duration(microseconds) * time.Microsecond, Text: text}, isValid
}

// Now returns the current time on the clock of the kernel's log. NTP does not adjust that clock, so CLOCK_MONOTONIC
// would drift away from it by a minute or so in a month.
func Now() time.Duration { return linux.Clock(unix.CLOCK_MONOTONIC_RAW) }
