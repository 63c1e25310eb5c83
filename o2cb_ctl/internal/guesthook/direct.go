// SPDX-License-Identifier: Apache-2.0

package guesthook

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
)

// This file keeps the flushed writes of a guest that bypasses the host's cache. OCFS2 does not commit a direct write
// to a hole on fsync: see fault 14 in docs/kernel-faults.md. It does if the file is synchronous, as after "chattr +S",
// unless QEMU uses asynchronous I/O.

const syncFlag = 0x8 // FS_SYNC_FL

// syncDirect makes the guest's direct images synchronous. That includes those without holes, because a discard
// makes new ones.
func (h Host) syncDirect(d guestlock.Domain) error {
	files, err := h.Locate(d.Direct)
	for _, f := range files {
		err = errors.Join(err, changeFlags(f.Path, func(flags uint32) uint32 { return flags | syncFlag }))
	}
	return err
}

// unsyncCached undoes syncDirect for the images that now use the host's cache, which the flag would only slow down.
// The caller must have proved that no other guest writes to them.
func (h Host) unsyncCached(d guestlock.Domain) {
	files, _ := h.Locate(d.Writable) // the locks have reported the error
	direct, _ := h.Locate(d.Direct)
	for _, f := range files {
		if !slices.Contains(direct, f) {
			_ = changeFlags(f.Path, func(flags uint32) uint32 { return flags &^ syncFlag }) // the flag loses no data
		}
	}
}

// changeFlags writes the attributes of chattr(1) only if they change, because that locks the file on all nodes.
func changeFlags(path string, change func(uint32) uint32) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	flags, err := unix.IoctlGetUint32(int(f.Fd()), unix.FS_IOC_GETFLAGS)
	if err == nil && change(flags) != flags {
		err = unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, int(change(flags)))
	}
	if err != nil {
		return &os.PathError{Op: "chattr", Path: path, Err: err}
	}
	return nil
}

func isSynchronous(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	flags, err := unix.IoctlGetUint32(int(f.Fd()), unix.FS_IOC_GETFLAGS)
	return err == nil && flags&syncFlag != 0
}

// thinDirect returns the guest's images on OCFS2 that can lose flushed writes.
func (h Host) thinDirect(d guestlock.Domain) (paths []string) {
	files, _ := h.Locate(d.Direct) // examine and the locks report the same error
	async, _ := h.Locate(d.Async)
	for _, f := range files {
		if (slices.Contains(async, f) || !isSynchronous(f.Path)) && hasHole(f.Path) {
			paths = append(paths, f.Path)
		}
	}
	return paths
}

// thinAsync returns those of them for which syncDirect does not help.
func (h Host) thinAsync(d guestlock.Domain) []string {
	d.Direct = d.Async
	return h.thinDirect(d)
}

// prepareDirect calls syncDirect before QEMU starts, and fails if a guest that boots could still lose flushed writes.
// It refuses no guest that arrives with its memory, because an edit of the definition would not change its settings.
func (h Host) prepareDirect(d guestlock.Domain, boots bool) error {
	failed := h.syncDirect(d)
	if !boots {
		return nil // doctor reports the images
	}
	thin := h.thinDirect(d)
	if len(thin) == 0 {
		return nil
	}
	cause, edit := "OCFS2 does not commit asynchronous direct writes to holes", "io='threads'"
	if failed != nil {
		cause, edit = failed.Error(), "cache='writeback' and io='threads'"
	}
	return fmt.Errorf("a power cut would lose flushed writes to %s, because %s: %s", strings.Join(thin, " and "), cause, driverEdit(d, edit))
}

func driverEdit(d guestlock.Domain, attributes string) string {
	return "set " + attributes + " in the <driver> of that disk, as with: virsh edit " + shellword.Quote(d.Name)
}

// hasHole also counts space from fallocate that was never written, because OCFS2 reports it as a hole.
func hasHole(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return false
	}
	hole, err := f.Seek(0, unix.SEEK_HOLE)
	return err == nil && hole < size
}
