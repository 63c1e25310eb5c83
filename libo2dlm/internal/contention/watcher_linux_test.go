// SPDX-License-Identifier: Apache-2.0

package contention

import (
	"errors"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Without inotify a signal still hears other nodes. A pipe plays the lock, which becomes readable.
func TestArmWithoutInotify(t *testing.T) {
	inotifyInit = func(int) (int, error) { return -1, unix.EMFILE }
	defer func() { inotifyInit = unix.InotifyInit1 }()
	var pipe [2]int
	if err := unix.Pipe2(pipe[:], unix.O_CLOEXEC); err != nil {
		t.Fatal(err)
	}
	defer unix.Close(pipe[0])
	defer unix.Close(pipe[1])
	var w Watcher
	var s Signal
	defer w.Close()
	defer w.Disarm(&s)
	for range 2 {
		if err := w.Arm(&s, pipe[0], false); !errors.Is(err, unix.EMFILE) {
			t.Errorf("Arm returned %v", err)
		}
	}
	if _, err := unix.Write(pipe[1], []byte{0}); err != nil {
		t.Fatal(err)
	}
	select {
	case <-s.Listen():
	case <-time.After(time.Minute):
		t.Error("the signal has not fired")
	}
}
