// SPDX-License-Identifier: Apache-2.0

package guesthook

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// This file handles starts from saved memory. The memory of a guest contains caches of its disks, so it is safe to
// restore only while the disks are as they were when it was saved.

// managedSave returns the file in which "virsh managedsave" keeps the memory of a guest.
func (h Host) managedSave(name string) string {
	return h.path("var/lib/libvirt/qemu/save", name+".save")
}

// onRestore tells the next holder that its start restores memory onto the present disks. libvirt makes
// no such call for "virsh create", which ignores a managed save, or when it reverts both memory and
// disks to a snapshot.
func (h Host) onRestore(_ context.Context, c call) error {
	if images, err := h.Locate(slices.Concat(c.Writable, c.Direct)); err != nil || len(images) == 0 {
		return err
	}
	return h.leaveHint(c.UUID, restoreHint)
}

// isRestoring reports whether this start follows a call of "restore".
func (k *holder) isRestoring() bool {
	uuid := k.Set.Domain.UUID
	if k.host.hasHint(uuid, restoreHint) {
		return true
	}
	if _, err := os.Stat(k.host.statePath(uuid, restoreHint)); err != nil {
		return false
	}
	// An old hint can be left from a failed restore. But libvirt may also have waited that long for a volume, and its
	// memory must not escape the check.
	path, _ := k.restoredFile()
	return path != ""
}

// refuseStaleMemory fails if libvirt is restoring memory that was saved before the guest's last
// start. That memory has caches of the disks as they were then, and would corrupt them.
func (k *holder) refuseStaleMemory() error {
	d := k.Set.Domain
	path, saved := k.restoredFile()
	if path == "" {
		// With --bypass-cache, the I/O helper may already have read the file and exited.
		if info, err := os.Stat(k.host.managedSave(d.Name)); err == nil {
			path, saved = k.host.managedSave(d.Name), info.ModTime()
		}
	}
	if path == "" {
		return nil // the file is unknown, so there is no time to compare
	}
	for _, v := range k.Set.volumes() {
		last, found := v.LastStart(d.UUID)
		if !found {
			// A start has written the file even if it is unreadable, as after a power cut or on a full volume.
			info, err := os.Stat(v.Path(d.UUID, "last"))
			if errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if err != nil {
				return err
			}
			last = guestlock.LastStart{Host: "a host", Time: info.ModTime()}
		}
		if !last.Time.After(saved) {
			continue
		}
		advice := "start it without this file. If you have also restored its disks, run: touch " + path
		if strings.HasSuffix(path, "/qemu/save/"+d.Name+".save") {
			advice = "run: virsh managedsave-remove " + d.Name
		}
		return fmt.Errorf("it has run on %s since its memory was saved to %s, so the memory no longer matches its disks: %s",
			last.Host, path, advice)
	}
	return nil
}

// restoredFile returns the file from which libvirt is restoring the guest, and when it was written. The path is
// empty if it finds none. The hook is not told the file's name, but the daemon or its I/O helper has it open.
func (k *holder) restoredFile() (path string, saved time.Time) {
	if len(k.Daemons) == 0 {
		return "", saved
	}
	_ = procfs.New("/").Programs(context.Background(), func(p procfs.Program) {
		stat, _ := procfs.ReadStat(p.Dir)
		isDaemonOrHelper := slices.ContainsFunc(k.Daemons, func(daemon guestlock.Process) bool {
			return daemon.PID == p.PID ||
				(daemon.PID == stat.Parent && strings.HasPrefix(procfs.Command(p.Dir), "libvirt_iohelp"))
		})
		if !isDaemonOrHelper {
			return
		}
		p.Descriptors(func(d procfs.Descriptor) {
			if d.Info.Flags&unix.O_ACCMODE != unix.O_RDONLY || procfs.Within(d.Path, "/proc") || procfs.Within(d.Path, "/sys") {
				return
			}
			info, err := os.Stat(d.Link)
			if err == nil && info.Mode().IsRegular() && isMemoryOf(d.Link, k.Set.Domain.UUID) {
				path, saved = d.Path, info.ModTime()
			}
		})
	})
	return path, saved
}

// isMemoryOf reports whether a file is a guest's saved memory: a header, followed by the guest's XML.
func isMemoryOf(path, uuid string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	start, _ := io.ReadAll(io.LimitReader(f, 4096))
	return bytes.HasPrefix(start, []byte("LibvirtQemudSave")) && bytes.Contains(start, []byte("<uuid>"+uuid+"</uuid>"))
}

// revertsToSnapshot reports whether libvirt is reading the memory of one of the guest's external snapshots. Without a
// call of "restore", that is "virsh snapshot-revert": libvirt has killed QEMU, and starts it with the snapshot's images.
// It returns false if one of these was written later, as by a block commit on a host that does not know the snapshot.
func (k *holder) revertsToSnapshot() bool {
	path, _ := k.restoredFile()
	memory, err := os.Stat(path)
	if err != nil || k.hasImageWrittenAfter(memory.ModTime().Add(snapshotTime)) {
		return false
	}
	dir := k.host.path("var/lib/libvirt/qemu/snapshot", k.Set.Domain.Name)
	snapshots, _ := os.ReadDir(dir)
	return slices.ContainsFunc(snapshots, func(entry os.DirEntry) bool {
		text, _ := os.ReadFile(filepath.Join(dir, entry.Name()))
		snapshot, err := guestlock.ParseElement(text)
		if err != nil {
			return false
		}
		info, err := os.Stat(snapshot.First("memory").Attr("file"))
		return err == nil && os.SameFile(info, memory)
	})
}

// snapshotTime is how long QEMU may still flush the images after it has saved the memory of a snapshot.
const snapshotTime = time.Minute

func (k *holder) hasImageWrittenAfter(t time.Time) bool {
	return slices.ContainsFunc(k.Set.Domain.Writable, func(image guestlock.Image) bool {
		info, err := os.Stat(k.host.Path(image))
		return err == nil && info.Mode().IsRegular() && info.ModTime().After(t)
	})
}
