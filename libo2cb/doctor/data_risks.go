// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// maxListed limits the processes in one finding. A server can have hundreds.
const maxListed = 3

// dataRisks looks for mount options and processes that can cost data on a volume that works. It
// reads only proc(5) and sysfs, because a volume may hang.
func (e *examination) dataRisks(ctx context.Context) []Result {
	mounts, err := procfs.New(e.root).Mounts(ctx, "ocfs2")
	if err != nil || len(mounts.Kept) == 0 {
		return nil // the status has the same error
	}
	var results []Result
	seen, disks := map[string]bool{}, map[string]bool{}
	for _, m := range mounts.Kept {
		if seen[m.Device] { // a bind mount has the options of its volume
			continue
		}
		seen[m.Device] = true
		results = append(results, unsafeOptions(m)...)
		if name, err := blockdev.ByNumber(e.root, m.Device).LinkedName(); err == nil {
			disks["/dev/"+name] = true
		}
	}
	return append(results, e.unsafeIO(ctx, mounts, disks)...)
}

// bootChecks finds the volumes for which the boot runs fsck.ocfs2. That program replays journals without the checks of a mount.
func (e *examination) bootChecks(context.Context) (results []Result) {
	text, _ := fstab.Read(e.path("/"))
	for _, l := range fstab.Checked(text) {
		if l.Type == "ocfs2" {
			results = append(results, Result{
				Check:   "volumes",
				State:   Warning,
				Code:    "fsck-at-boot",
				Subject: l.Target,
				Found:   "each boot runs fsck.ocfs2 on " + l.Source + ", although other nodes may have it mounted",
				Fix:     "in /etc/fstab, write 0 into the last field of the line for " + l.Target,
			})
		}
	}
	return results
}

// unsafeOptions warns about each mount option that weakens the protection of
// data.
func unsafeOptions(m procfs.Mount) (results []Result) {
	for _, o := range []struct{ name, effect string }{
		{"localflocks", "two nodes can hold the same flock lock"},
		{"data=writeback", "a file can contain old data of other files after a crash"},
		{"coherency=buffered", "other nodes can read stale data after a direct write"},
		{"errors=continue", "this node keeps writing after it has found damage"},
	} {
		if slices.Contains(m.Options, o.name) {
			results = append(results, Result{
				Check:   "volumes",
				State:   Warning,
				Code:    "unsafe-mount-option",
				Subject: m.Target,
				Found:   fmt.Sprintf("%s is mounted with %s, so %s", m.Target, o.name, o.effect),
				Fix:     "remove " + o.name + " from /etc/fstab, then unmount the volume and mount it again",
			})
		}
	}
	return results
}

// unsafeIO finds the processes that are exposed to faults 8, 14 and 15 of docs/kernel-faults.md.
//
// These are processes that write to a file on a volume with O_DIRECT, and
// processes that read a mounted disk through the page cache. disks has the
// paths in /dev of the mounted disks.
func (e *examination) unsafeIO(ctx context.Context, mounts *procfs.Mounts, disks map[string]bool) (results []Result) {
	// The check of guests examines each image, and accepts those that are fully allocated.
	_, err := os.Stat(e.path("etc/libvirt/qemu"))
	guestsChecked := err == nil && e.CheckGuests != nil
	var writers, readers []string
	_ = procfs.New(e.root).Programs(ctx, func(p procfs.Program) { // Examine returns the context's error
		exe, _ := os.Readlink(filepath.Join(p.Dir, "exe"))
		name := filepath.Base(exe)
		guest := strings.HasPrefix(name, "qemu-system-") || strings.HasPrefix(name, "qemu-kvm")
		// Our own programs open disks for ioctls, which read nothing into the page cache.
		if strings.HasPrefix(name, "o2cb_ctl") || guest && guestsChecked {
			return
		}
		var written, read string
		p.Descriptors(func(d procfs.Descriptor) {
			direct := d.Info.Flags&unix.O_DIRECT != 0
			readOnly := d.Info.Flags&unix.O_ACCMODE == unix.O_RDONLY
			readsThroughCache := !direct && readOnly && !d.Info.Place()
			switch {
			case direct && !readOnly && mounts.ByID(d.Mount) != nil:
				written = d.Path
			case readsThroughCache && disks[d.Path]:
				read = d.Path
			}
		})
		writers = appendProcess(writers, p, written)
		readers = appendProcess(readers, p, read)
	})
	if len(writers) > 0 {
		results = append(results, Result{
			Check: "volumes",
			State: Warning,
			Code:  "direct-writes",
			Found: "a power cut can lose synced writes, because these files are open with O_DIRECT: " + strings.Join(writers, ", "),
			Fix: "turn direct I/O off, and restart the program. MariaDB and MySQL: " +
				"loose_innodb_flush_method=fsync, loose_innodb_log_file_buffering=ON and loose_innodb_data_file_buffering=ON. QEMU: cache=writeback",
		})
	}
	if len(readers) > 0 {
		results = append(results, Result{
			Check: "volumes",
			State: Warning,
			Code:  "cached-disk-reads",
			Found: "the recovery of a dead node can lose synced writes if these readers of a mounted disk use mmap or splice: " +
				strings.Join(readers, ", "),
			Fix: "stop the program, and read the disk with direct I/O, as dd iflag=direct does",
		})
	}
	return results
}

// appendProcess lists a process with a file that it has open, unless path is
// empty. After maxListed entries it adds "and more" once. It quotes the path
// and the command, because any user can choose them.
func appendProcess(list []string, p procfs.Program, path string) []string {
	switch {
	case path == "" || len(list) > maxListed:
		return list
	case len(list) == maxListed:
		return append(list, "and more")
	}
	return append(list, fmt.Sprintf("%.200q (process %d, %q)", path, p.PID, procfs.Command(p.Dir)))
}
