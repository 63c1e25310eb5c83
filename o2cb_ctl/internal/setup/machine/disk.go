// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Disk is what a machine knows about the disk that was named.
type Disk struct {
	Error    string // why it cannot be used; "": it can
	Size     uint64 // in bytes
	ReadOnly bool
	Identity string   // WWN and serial number; "" where the driver has none
	Mounted  []string // where it is mounted
	UsedBy   []string // devices that are built on it, and its partitions
	Busy     bool     // a program has it for itself
	Content  []string // what is on it: "ext4"
	InUse    string   // what its file system says about another machine that has it mounted
	Volume   *Volume  // if it is an OCFS2 volume
}

// Volume is an OCFS2 volume on the disk.
type Volume struct {
	UUID     string
	Label    string
	Cluster  string
	Slots    int
	Global   bool  // it needs a global heartbeat
	Finished bool  // mkfs.ocfs2 was not interrupted
	Beating  []int // the numbers of the nodes that use it now
}

func lookAtDisk(ctx context.Context, path string) (d Disk) {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); errors.Is(err, unix.ENOENT) {
		d.Error = missing(path)
		return d
	} else if err != nil {
		d.Error = err.Error()
		return d
	}
	if st.Mode&unix.S_IFMT != unix.S_IFBLK {
		d.Error = path + " is not a disk"
		return d
	}
	number := strconv.Itoa(int(unix.Major(st.Rdev))) + ":" + strconv.Itoa(int(unix.Minor(st.Rdev)))
	folder, err := filepath.EvalSymlinks("/sys/dev/block/" + number)
	if err != nil {
		d.Error = err.Error()
		return d
	}
	d.fromSysfs(folder)
	mounts, _ := mountinfo.GetMounts(func(i *mountinfo.Info) (skip, stop bool) {
		return strconv.Itoa(i.Major)+":"+strconv.Itoa(i.Minor) != number, false
	})
	for _, m := range mounts {
		d.Mounted = append(d.Mounted, m.Mountpoint)
	}
	d.fromContent(ctx, path)
	return d
}

// missing explains a path that does not exist. A partition may have been made on another machine.
func missing(path string) string {
	text := path + " does not exist"
	whole := strings.TrimRight(path, "0123456789")
	if strings.HasSuffix(whole, "p") && len(whole) > 1 && whole[len(whole)-2] >= '0' && whole[len(whole)-2] <= '9' {
		whole = whole[:len(whole)-1]
	}
	if _, err := os.Stat(whole); err == nil && whole != path {
		text += ", but " + whole + " does: this machine may not have read its partitions again; type there: blockdev --rereadpt " + whole
	}
	return text
}

// fromSysfs reads what the kernel says of the device in this folder.
func (d *Disk) fromSysfs(folder string) {
	word := func(name string) string {
		text, _ := smallfile.Read(filepath.Join(folder, name))
		return text
	}
	sectors, _ := strconv.ParseUint(word("size"), 10, 64)
	d.Size = sectors * 512
	d.ReadOnly = word("ro") == "1"
	whole := "."
	if word("partition") != "" {
		whole = ".."
	}
	for _, name := range []string{"device/wwid", "wwid", "device/serial", "serial"} { // SCSI, NVMe, virtio
		// Zeros and "(null)" are what drivers report for a disk without one.
		if text := word(filepath.Join(whole, name)); strings.Trim(text, "0x ") != "" && text != "(null)" && !strings.Contains(d.Identity, text) {
			d.Identity = strings.TrimSpace(d.Identity + " " + text)
		}
	}
	holders, _ := os.ReadDir(filepath.Join(folder, "holders"))
	for _, h := range holders {
		d.UsedBy = append(d.UsedBy, h.Name())
	}
	partitions, _ := filepath.Glob(filepath.Join(folder, "*/partition"))
	for _, p := range partitions {
		d.UsedBy = append(d.UsedBy, filepath.Base(filepath.Dir(p)))
	}
}

// fromContent reads what is on the disk. This machine's cache may have what was there before
// another one wrote, so it is emptied first.
func (d *Disk) fromContent(ctx context.Context, path string) {
	f, err := os.Open(path)
	if err != nil {
		d.Error = err.Error()
		return
	}
	if len(d.Mounted) == 0 {
		_, _ = unix.IoctlRetInt(int(f.Fd()), unix.BLKFLSBUF)
	}
	_ = f.Close()
	if fd, err := unix.Open(path, unix.O_RDONLY|unix.O_EXCL|unix.O_CLOEXEC, 0); err == nil {
		_ = unix.Close(fd)
	} else {
		d.Busy = errors.Is(err, unix.EBUSY)
	}
	out, _ := exec.CommandContext(ctx, "blkid", "-p", "-o", "export", path).Output()
	for line := range strings.Lines(string(out)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch name {
		case "TYPE":
			d.Content = append(d.Content, value)
		case "PTTYPE":
			d.Content = append(d.Content, "a partition table ("+value+")")
		}
	}
	device, err := volume.OpenDevice(path)
	if err != nil {
		d.Error = err.Error()
		return
	}
	defer device.Close()
	if slices.ContainsFunc(d.Content, func(c string) bool { return strings.HasPrefix(c, "ext") }) {
		d.InUse = unclean(device)
	}
	if v, err := volume.Open(path); err == nil && v.Owner == "" {
		d.Volume = &Volume{UUID: v.UUID, Label: v.Label, Cluster: v.ClusterName, Slots: v.MaxSlots, Global: v.GlobalHeartbeat,
			Finished: !unfinished(ctx, path, device, v), Beating: beating(device, v)}
	}
}

// unclean reads the superblock of ext4: it says so while the file system is mounted anywhere.
func unclean(device *volume.Device) string {
	block := make([]byte, 4096)
	if _, err := device.ReadAt(block, 0); err != nil {
		return ""
	}
	super := block[1024:]
	const needsRecovery = 0x4
	if binary.LittleEndian.Uint32(super[0x60:])&needsRecovery == 0 {
		return ""
	}
	where, _, _ := bytes.Cut(super[0x88:0x88+64], []byte{0})
	use := "another machine has it mounted, or it was not unmounted cleanly"
	if len(where) > 0 {
		use += "; it was last mounted on " + string(where)
	}
	return use
}

// unfinished reports whether mkfs.ocfs2 was interrupted: it writes the superblock early, and lost+found last.
// Such a volume is erased, so every doubt means no. People remove lost+found, for a database for example. And
// debugfs.ocfs2 exits with 0 when it cannot read a volume.
func unfinished(ctx context.Context, path string, device *volume.Device, v *volume.Volume) bool {
	slots, err := volume.ReadSlots(device, v.Area)
	if err != nil || slices.ContainsFunc(slots, func(s volume.Slot) bool { return s.Valid }) {
		return false // a node has used it, and its journal may have files that the root directory does not show yet
	}
	out, err := exec.CommandContext(ctx, "debugfs.ocfs2", "-R", "ls /", path).Output()
	entries := strings.Split(strings.TrimSpace(string(out)), "\n")
	return err == nil && len(entries) == 2 && strings.HasSuffix(entries[0], " .") && strings.HasSuffix(entries[1], " ..")
}

// watched is how long two looks at the heartbeats are apart: more than two beats.
const watched = 4500 * time.Millisecond

// beating returns the nodes that write heartbeats to a volume now.
func beating(device *volume.Device, v *volume.Volume) []int {
	before, err := volume.ReadSlots(device, v.Area)
	if err != nil || !slices.ContainsFunc(before, func(s volume.Slot) bool { return s.Generation != 0 }) {
		return nil
	}
	time.Sleep(watched)
	after, err := volume.ReadSlots(device, v.Area)
	if err != nil {
		return nil
	}
	return volume.Beating(before, after)
}
