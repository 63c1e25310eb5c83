// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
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

func TestSupersedes(t *testing.T) {
	block := func(magic, token byte) []byte {
		b := make([]byte, BlockSize)
		b[0], b[frameTokenAt] = magic, token
		return b
	}
	for name, c := range map[string]struct {
		current []byte
		want    bool
	}{
		"lost":                       {block(0, 0), true},
		"older token":                {block(FrameMagic, 4), true},
		"same token":                 {block(FrameMagic, 5), false},
		"newer token":                {block(FrameMagic, 6), false},
		"written after the loss":     {block(FrameMagic, 0), false},
		"written by another program": {block('x', 4), false},
	} {
		if got := supersedes(block(FrameMagic, 5), c.current); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
