// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// A plain directory loses all values at a leave. Every tenth of its 100 locks has a value.
func TestHandOverOfManyLocks(t *testing.T) {
	const slow = handOverLimit/20 + 1 // a pass reaches 20 locks
	for name, c := range map[string]struct {
		read, write time.Duration
		writeErr    error
		want        Skipped
	}{
		"quick":         {},
		"slow reads":    {read: slow, want: Skipped{Unread: 80}},
		"slow writes":   {write: slow, want: Skipped{Tokens: 80}},
		"slower writes": {write: 5 * slow, want: Skipped{Values: 6, Tokens: 90}},
		"failed writes": {writeErr: unix.ENOMEM, want: Skipped{Values: 10, Tokens: 90}},
	} {
		domain := t.TempDir()
		for i := range 100 {
			frame := []byte{0: FrameMagic, frameTokenAt: 1}
			if i%10 == 0 {
				frame[frameFlagsAt] = 1
			}
			for _, file := range []string{fmt.Sprint(i), Gate(fmt.Sprint(i))} {
				if err := os.WriteFile(filepath.Join(domain, file), frame, 0o600); err != nil {
					t.Fatal(err)
				}
			}
		}
		synctest.Test(t, func(t *testing.T) {
			got, err := handOver(domain, func(path string, access int, use func(int, []byte) error) error {
				if access == unix.O_RDONLY {
					time.Sleep(c.read)
				} else if time.Sleep(c.write); c.writeErr != nil {
					return c.writeErr
				}
				return withBlock(path, access, use)
			})
			if got != c.want || err != nil {
				t.Errorf("%s: skipped %+v, %v; want %+v", name, got, err, c.want)
			}
		})
	}
}

// A handover restores its frame only if that is certain to be the newest.
func TestHandOverRestoresNoOlderValue(t *testing.T) {
	frame := func(magic, token byte) []byte {
		b := make([]byte, BlockSize)
		b[0], b[frameFlagsAt], b[frameTokenAt] = magic, 1, token
		return b
	}
	saved, blank := frame(FrameMagic, 5), make([]byte, BlockSize)
	otherStop := func(domain string) { fixture.File(t, filepath.Join(noticePath(domain), noticeLock), "another stamp") }
	for name, c := range map[string]struct {
		before, meanwhile func(domain string)
		current, want     []byte // the block before and after the restore; want is nil if the node must not rejoin
	}{
		"lost":                       {current: blank, want: saved},
		"lower token":                {current: frame(FrameMagic, 4), want: blank},
		"higher token":               {current: frame(FrameMagic, 6), want: frame(FrameMagic, 6)},
		"written after the loss":     {current: frame(FrameMagic, 0), want: frame(FrameMagic, 0)},
		"written by another program": {current: frame('x', 4), want: frame('x', 4)},
		"another node stops first":   {before: otherStop, current: blank},
		"another node stops later":   {meanwhile: otherStop, current: blank, want: blank},
		"a dead node blocks it":      {meanwhile: func(string) { time.Sleep(time.Minute) }, current: blank, want: blank},
	} {
		domain := t.TempDir()
		fixture.File(t, filepath.Join(domain, "r"), string(saved))
		if c.before != nil {
			c.before(domain)
		}
		synctest.Test(t, func(t *testing.T) {
			var got []byte
			_, err := handOver(domain, func(path string, access int, use func(int, []byte) error) error {
				if access == unix.O_RDONLY {
					return withBlock(path, access, use)
				}
				if c.meanwhile != nil {
					c.meanwhile(domain)
				}
				fixture.File(t, path, string(c.current))
				defer func() { got, _ = os.ReadFile(path) }()
				return withBlock(path, access, use)
			})
			if err != nil || !bytes.Equal(got, c.want) {
				t.Errorf("%s: the block is %x, %v; want %x", name, got, err, c.want)
			}
			if _, err := os.Stat(noticePath(domain)); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("%s: the second domain remains: %v", name, err)
			}
		})
	}
}
