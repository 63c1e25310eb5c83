// SPDX-License-Identifier: Apache-2.0

package beat

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

func newDisks(t *testing.T) *Disks {
	d := new(Disks)
	t.Cleanup(d.Close)
	return d
}

func openReader(t *testing.T, d *Disks, device, region, turn string) *BlockReader {
	t.Helper()
	r, err := d.Blocks(device, region, turn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

// childOf returns the child that d has started for a device.
func childOf(t *testing.T, d *Disks, device string) *diskChild {
	t.Helper()
	c, err := d.children[identify(device)]()
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// TestDisks: one child answers all questions about a disk, each from a new reading. It ends with Close.
func TestDisks(t *testing.T) {
	device, region := newVolume(t)
	v, err := volume.Open(device)
	if err != nil {
		t.Fatal(err)
	}
	d := newDisks(t)
	if err := d.Start(t.Context(), device); err != nil {
		t.Fatal(err)
	}
	child := childOf(t, d, device)
	for sequence := range uint64(3) {
		imagetest.Beat(t, device, slot(3, sequence))
		r := openReader(t, d, device, region, "")
		got, err := r.Read(t.Context())
		if err != nil || !slices.Equal(got.Slots, []volume.Slot{slot(3, sequence)}) || got.At.IsZero() {
			t.Errorf("got %+v, %v", got, err)
		}
		r.Close()
		if usage, err := d.Usage(t.Context(), device, ""); err != nil || usage.Size != v.Size() || usage.Used == 0 {
			t.Errorf("usage %+v, %v, want the size %d", usage, err, v.Size())
		}
	}
	if len(d.children) != 1 || childOf(t, d, device) != child {
		t.Errorf("%d children, want only the first one", len(d.children))
	}

	r := openReader(t, d, device, region, "")
	d.Close()
	<-child.ended
	if _, err := r.Read(t.Context()); !errors.Is(err, ErrReaderEnded) {
		t.Errorf("a read after Close: %v", err)
	}
	if _, err := d.Usage(t.Context(), device, ""); !errors.Is(err, ErrReaderEnded) || len(d.children) > 0 {
		t.Errorf("a request after Close: %v, and %d children", err, len(d.children))
	}
}

// TestDisksBlockedRead: a read that waits delays neither another disk, nor another request for its own disk.
func TestDisksBlockedRead(t *testing.T) {
	device, region := newVolume(t)
	other, otherRegion := newVolume(t)
	turn := filepath.Join(t.TempDir(), "turn")
	hung, err := TakeTurn(t.Context(), turn) // as an earlier command that hangs on the disk
	if err != nil {
		t.Fatal(err)
	}
	defer hung.Close()
	d := newDisks(t)
	blocked := openReader(t, d, device, region, turn)
	if err := d.Start(t.Context(), device); err != nil {
		t.Fatal(err)
	}
	short, stop := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer stop()
	if _, err := blocked.Read(short); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("a read without its turn: %v", err)
	}
	if _, err := d.Usage(t.Context(), device, ""); err != nil {
		t.Errorf("the usage of the same disk: %v", err)
	}
	if _, err := openReader(t, d, other, otherRegion, "").Read(t.Context()); err != nil {
		t.Errorf("another disk: %v", err)
	}
	if childOf(t, d, device) == childOf(t, d, other) {
		t.Error("two disks have the same child")
	}

	hung.Close()
	if _, err := blocked.Read(t.Context()); err != nil {
		t.Fatalf("the pending read: %v", err)
	}
	// The child lives as long as its command. Another command would report a hung disk if the child kept the lock.
	f, err := os.Open(turn)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		t.Errorf("the lock after the read: %v", err)
	}
}

// TestDisksWithoutLock: a user who may not create the lock file still gets the usage. Errors keep their errno.
func TestDisksWithoutLock(t *testing.T) {
	device, region := newVolume(t)
	turn := filepath.Join(t.TempDir(), "missing/turn")
	d := newDisks(t)
	if usage, err := d.Usage(t.Context(), device, turn); err != nil || usage.Size == 0 {
		t.Errorf("usage %+v, %v", usage, err)
	}
	if _, err := openReader(t, d, device, region, turn).Read(t.Context()); !errors.Is(err, unix.ENOENT) {
		t.Errorf("blocks: %v", err)
	}
	if _, err := d.Usage(t.Context(), device+".missing", ""); !errors.Is(err, unix.ENOENT) {
		t.Errorf("a missing disk: %v", err)
	}
}

// TestReaderCommand: the same job serves a reader that has its own process, as clinit's readers have.
func TestReaderCommand(t *testing.T) {
	device, region := newVolume(t)
	imagetest.Beat(t, device, slot(3, 1))
	got, err := startReader(t, ReaderCommand(device, region)).Read(t.Context())
	if err != nil || !slices.Equal(got.Slots, []volume.Slot{slot(3, 1)}) {
		t.Errorf("got %+v, %v", got, err)
	}
}
