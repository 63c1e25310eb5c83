// SPDX-License-Identifier: Apache-2.0

package configfs

import (
	"errors"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// StartRegion starts a heartbeat region called name (a volume's UUID in
// upper-case hexadecimal digits) in area a of the block device dev and returns
// when it is steady: some 10 s for the first region after load, 6 s for later
// ones, both at the kernel's beat of 2 s.
//
// It waits in the kernel, on the calling thread, and is not cancelled by
// anything but a signal to that thread, which makes it fail with EIO. The
// thread's signal mask is the caller's business.
//
// On failure the region is removed again; should that fail too, both errors are
// joined. EEXIST says that the region runs already, or that the kernel cannot tell it from
// another one, EFBIG that it has as many as it can, EINVAL that there is no
// registered local node or that the area does not fit the device, EIO that the disk
// failed, that somebody else beats with this node's number, or that the wait was
// interrupted. A region whose heartbeat thread has ended by itself before it could be
// removed stays, and the error has [ErrHalfStarted] besides the errno.
func (f *FS) StartRegion(clusterName, name string, a cluster.Area, dev *os.File) error {
	group, err := f.in(clusterName, "heartbeat")
	if err != nil {
		return err
	}
	defer group.close()
	if err := checkName("mkdir", group.path, name, cluster.MaxRegionName); err != nil {
		return err
	}
	if err := makeRegion(group, name); err != nil {
		return err
	}
	if err := fillRegion(group, name, a, dev); err != nil {
		return withCleanup(err, dropFailed(group, name))
	}
	return nil
}

// makeRegion makes a region without a device. The kernel registers a message for each, under
// the CRC of the region's name, and refuses the second of two that have the same:
// o2hb_heartbeat_group_make_item in fs/ocfs2/cluster/heartbeat.c.
func makeRegion(group *dir, name string) error {
	err := group.mkdir(name)
	for range 2 { // it may go just now
		if _, gone := group.read(name + "/dev"); gone == nil || !errors.Is(err, unix.EEXIST) {
			err = because(err, unix.EFBIG, "the kernel has at most 32 regions with a global heartbeat", "stop one of them first")
			return because(err, unix.EEXIST, "the heartbeat region runs already", "")
		}
		err = group.mkdir(name)
	}
	return because(err, unix.EEXIST, "the kernel takes it for another region that runs: the CRC of their names is the same",
		"give one of the two volumes another UUID: tunefs.ocfs2 -U DEVICE")
}

// dropFailed removes a region that did not start, at once: while its thread, if it has
// one, has not ended.
func dropFailed(group *dir, name string) error {
	pid, err := group.read(name + "/pid")
	switch {
	case err != nil:
		return err
	case pid == "":
		return group.rmdir(name)
	}
	return dropUnfinished(group, name, pid)
}

// dropUnfinished removes a region without device, whose attribute pid is given, if that is without danger.
func dropUnfinished(group *dir, name, pid string) error {
	return beforeThread(pid, func() error {
		if !removable(host, name, pid) {
			return halfStarted(group, name)
		}
		return group.rmdir(name)
	})
}

// ErrHalfStarted is the cause of a refusal to remove a heartbeat region whose
// start was interrupted and whose thread has ended since: the removal would have the
// kernel stop that thread once more, which brings the machine down. Kernels since 7.1,
// 6.12.114 and 6.1.191 have no such regions.
var ErrHalfStarted = errors.New("the start of the heartbeat region was interrupted")

func halfStarted(group *dir, name string) error {
	e := newError("rmdir", group.path+"/"+name, "", ErrHalfStarted)
	e.Mend = "reboot this node: removing the directory can crash this kernel"
	return e
}

// dropRegion removes a region, unless it has its area and no device, and cannot be removed
// without danger. Right before the device is written a region looks the same and would
// be harmless, but nothing tells the two apart.
func dropRegion(group *dir, name string) error {
	device, err := group.read(name + "/dev")
	if err != nil {
		return err
	}
	blocks, err := readInt(group, name+"/blocks")
	if err != nil {
		return err
	}
	if device != "" || blocks == 0 {
		return group.rmdir(name)
	}
	pid, err := group.read(name + "/pid")
	if err != nil {
		return err
	}
	return dropUnfinished(group, name, pid)
}

func fillRegion(group *dir, name string, a cluster.Area, dev *os.File) error {
	d, err := group.sub(name)
	if err != nil {
		return err
	}
	defer d.close()
	geometry := []attribute{
		{"block_bytes", strconv.Itoa(a.BlockBytes)},
		{"start_block", strconv.FormatUint(a.StartBlock, 10)},
		{"blocks", strconv.Itoa(a.Blocks)},
	}
	for _, g := range geometry {
		if err := d.write(g.name, g.value); err != nil {
			return err
		}
	}
	raw, err := dev.SyscallConn()
	if err != nil {
		return err
	}
	var started error
	// Control keeps the descriptor open and its number valid for the whole wait,
	// and runs on this very goroutine and thread.
	if err := raw.Control(func(fd uintptr) {
		started = d.write("dev", strconv.FormatUint(uint64(fd), 10))
	}); err != nil {
		return err
	}
	return nameDevice(started, dev)
}

// nameDevice adds the device to the words about a descriptor number.
func nameDevice(err error, dev *os.File) error {
	if e, is := errors.AsType[*Error](err); is && e.Reason != "" {
		e.Reason = dev.Name() + ": " + e.Reason
	}
	return err
}

// RemoveRegion ends a heartbeat region, also when others use it: the reference
// count shared with the C tools is not looked at (package heartbeat does that).
//
// It fails with EBUSY while a domain has the region's name, which is that of its
// mounted volume (in global mode while any domain is joined and few regions run),
// with ENOENT when there is none, and with [ErrHalfStarted], nothing touched,
// when its start was interrupted. While its start is under way the kernel ends it
// of it or not, by when the call comes: do not. In local mode a dlmfs domain does
// not keep a region, although its locks hold no longer than the node beats.
func (f *FS) RemoveRegion(clusterName, name string) error {
	group, err := f.in(clusterName, "heartbeat")
	if err != nil {
		return err
	}
	defer group.close()
	if err := checkName("rmdir", group.path, name, maxComponent); err != nil {
		return err
	}
	err = dropRegion(group, name)
	err = because(err, unix.ENOENT, "no such heartbeat region runs", "")
	return because(err, unix.EBUSY, "the region's mounted volume, or in global mode a lock domain, needs the heartbeat",
		"unmount the volume, or leave the lock domains, first")
}

// RegionPID returns the process number of the kernel thread that beats in a
// region, and 0 while it is not started.
func (f *FS) RegionPID(clusterName, name string) (int, error) {
	group, err := f.in(clusterName, "heartbeat")
	if err != nil {
		return 0, err
	}
	defer group.close()
	if err := checkName("open", group.path, name, maxComponent); err != nil {
		return 0, err
	}
	d, err := group.sub(name)
	if err != nil {
		return 0, because(err, unix.ENOENT, "no such heartbeat region runs", "")
	}
	defer d.close()
	if forgetsThreads(host) {
		return findThread(host, name)
	}
	pid, err := d.read("pid")
	if err != nil || pid == "" {
		return 0, err
	}
	n, err := strconv.Atoi(pid)
	if err != nil {
		return 0, unreadable(d, "pid", pid, "a process number")
	}
	return n, nil
}

func readRegions(d *dir) ([]cluster.Region, error) {
	var regions []cluster.Region
	err := d.each("heartbeat", func(group *dir, name string) error {
		device, err := group.read(name + "/dev")
		regions = append(regions, cluster.Region{Name: name, Device: device})
		return err
	})
	return regions, err
}
