// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// devFull returns the path of a file that is always full. Some sandboxes let only root write to it.
func devFull(t *testing.T) string {
	t.Helper()
	const path = "/dev/full"
	if err := unix.Access(path, unix.W_OK); errors.Is(err, unix.EACCES) {
		t.Skipf("%s: %v", path, err)
	}
	return path
}

// fullUp makes the file system full for everything that is written from now on.
func fullUp(t *testing.T, j *Journal) {
	t.Helper()
	full, err := os.OpenFile(devFull(t), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	j.Close()
	j.file = full
}

// A node whose /run is full must be able to go offline.
func TestJournalWithoutRoom(t *testing.T) {
	_, p := fromNothing(t)
	j := journal(t)
	begin(t, j, p)
	fullUp(t, j)
	for i, s := range p.Steps {
		if err := j.Note(Event{Index: i, Step: s, Phase: Doing}); err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
	}
	if j.Lost() == nil {
		t.Error("Lost() does not say that the note is lost")
	}
	if err := j.Keep(); err != nil {
		t.Error(err)
	}
	if i, err := j.Read(); i != nil || err != nil {
		t.Errorf("half a note stays: %v, %v", i, err)
	}
	if last, err := j.Last(); last != nil || err != nil {
		t.Errorf("Last() = %v, %v", last, err)
	}
	begin(t, j, p)
	if err := j.Lost(); err != nil {
		t.Errorf("with room again: %v", err)
	}
}

// An operation that also changes a file needs its journal.
func TestJournalWithoutRoomBeforeACommit(t *testing.T) {
	_, p := fromNothing(t)
	j := journal(t)
	if err := j.Begin(Entry{Operation: "add node", Plan: p, Commit: &Commit{Path: "cluster.conf"}}); err != nil {
		t.Fatal(err)
	}
	fullUp(t, j)
	if err := j.Note(Event{Step: p.Steps[0], Phase: Doing}); err == nil {
		t.Error("it goes on without a note")
	}
}

// If a failure cannot be recorded, undo must not take back the operation before it.
func TestFailureWithoutRoom(t *testing.T) {
	_, p := fromNothing(t)
	j := journal(t)
	begin(t, j, p)
	if err := j.Keep(); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(devFull(t), j.path+failedNote); err != nil {
		t.Fatal(err)
	}
	if err := j.Fail(Failure{Operation: "apply"}); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("Fail() = %v", err)
	}
	if last, err := j.Last(); last != nil || err != nil {
		t.Errorf("undo would take back %v, %v", last, err)
	}
}
