// SPDX-License-Identifier: Apache-2.0

package configfs

import (
	"errors"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// A region is started in three steps: mkdir, writing the position of its area,
// and writing a file descriptor to the attribute dev. The last write starts the
// heartbeat thread, and returns when the region is steady, that is, when the
// kernel has read it often enough to know which nodes are alive. The attribute
// dev reads as "" before that write and after a failed start. The attribute pid
// reads as "" if the kernel has no record of a thread. See thread.go for why a
// region whose start failed is dangerous to remove.

// StartRegion starts a heartbeat region in area a of the block device dev. The name is a volume's
// UUID in upper-case hexadecimal digits. StartRegion returns when the region is steady. With the
// kernel's heartbeat interval of 2 s, that takes about 10 s for the first region after loading, and
// 6 s for later ones. The kernel resets a node that loses the disk only from the next heartbeat on.
// Package heartbeat waits for that.
//
// It blocks the calling thread in the kernel. Only a signal to that thread interrupts it, and it
// then fails with EIO. The caller is responsible for the thread's signal mask.
//
// On failure it removes the region again. If that fails too, both errors are joined. The errnos
// are:
//
//   - EEXIST: the region is already running, or the kernel cannot distinguish it from another.
//   - EFBIG: the kernel's limit on regions is reached.
//   - EINVAL: no local node is registered, or the area does not fit the device.
//   - EIO: the disk failed, another machine writes heartbeats with this node's number, or the wait
//     was interrupted.
//
// If the region's heartbeat thread exited before the region could be removed, the region stays, and
// the error also matches [ErrHalfStarted].
func (f *FS) StartRegion(clusterName, name string, a cluster.Area, dev *os.File) error {
	group, err := f.clusterSubdir(clusterName, "heartbeat")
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

// makeRegion creates a region without a device. The kernel registers a message handler under the
// CRC of the name, so EEXIST can also mean that two names have the same CRC
// (o2hb_heartbeat_group_make_item in fs/ocfs2/cluster/heartbeat.c).
func makeRegion(group *dir, name string) error {
	// If mkdir fails with EEXIST and the attribute dev can be read, the region
	// exists. If dev cannot be read, the region has just been removed, or the
	// CRC collides.
	err := group.mkdir(name)
	for range 2 { // retry, in case a region of this name was just being removed
		if _, readErr := group.read(name + "/dev"); readErr == nil || !errors.Is(err, unix.EEXIST) {
			err = because(err, unix.EFBIG, "the kernel has at most 32 regions with a global heartbeat",
				"stop one of them first")
			return because(err, unix.EEXIST, "the heartbeat region runs already", "")
		}
		err = group.mkdir(name)
	}
	return because(err, unix.EEXIST,
		"the kernel confuses this region with a running one, because the CRC of their names is the same",
		"give one of the two volumes another UUID: tunefs.ocfs2 -U DEVICE")
}

// dropFailed removes a region that failed to start. Call it immediately, before the region's thread
// exits.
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

// dropUnfinished removes a region that has no device, if that is safe. pid is the value of its pid
// attribute.
func dropUnfinished(group *dir, name, pid string) error {
	return withThreadPreempted(host, name, pid, func() error {
		if !removable(host, name, pid) {
			return halfStarted(group, name)
		}
		return group.rmdir(name)
	})
}

// ErrHalfStarted means that a heartbeat region cannot be removed, because its start was interrupted
// and its thread has since exited. The kernel would try to stop that thread again, and crash.
// Kernels since 7.1, 6.12.114 and 6.1.191 have no such regions.
var ErrHalfStarted = errors.New("the start of the heartbeat region was interrupted")

func halfStarted(group *dir, name string) error {
	e := newError("rmdir", group.path+"/"+name, "", ErrHalfStarted)
	e.Mend = "reboot this node: removing the directory can crash this kernel"
	return e
}

// dropRegion removes a region. One that has an area but no device may be left from a failed start,
// and is removed only if that is safe. A region whose device was never written is harmless, but
// looks the same.
func dropRegion(group *dir, name string) error {
	device, err := group.read(name + "/dev")
	if err != nil {
		return err
	}
	blocks, err := readInt(group, name+"/blocks")
	if err != nil {
		return err
	}
	// A running region is safe to remove. So is one without an area, which
	// never had a thread.
	if device != "" || blocks == 0 {
		return group.rmdir(name)
	}
	pid, err := group.read(name + "/pid")
	if err != nil {
		return err
	}
	return dropUnfinished(group, name, pid)
}

// fillRegion writes the area and then the device of a new region. It blocks
// until the region is steady.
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
	var startErr error
	// Control keeps the descriptor open and its number valid for the whole wait,
	// and runs on this very goroutine and thread.
	if err := raw.Control(func(fd uintptr) {
		startErr = d.write("dev", strconv.FormatUint(uint64(fd), 10))
	}); err != nil {
		return err
	}
	return nameDevice(startErr, dev)
}

// nameDevice adds the device's name to an error, which otherwise shows only its descriptor number.
func nameDevice(err error, dev *os.File) error {
	if e, is := errors.AsType[*Error](err); is && e.Reason != "" {
		e.Reason = dev.Name() + ": " + e.Reason
	}
	return err
}

// RemoveRegion stops a heartbeat region, even if it has other users. It ignores the reference count
// that is shared with the C tools, which package heartbeat maintains. Do not call it while the
// region is starting: whether the kernel removes it then depends on timing.
//
// It fails with EBUSY while a lock domain has the region's name, as it does while the volume is
// mounted. In global mode it does so while any domain is joined and few regions are running. It
// fails with ENOENT if there is no such region. If the region's start was interrupted, it changes
// nothing and fails with [ErrHalfStarted].
//
// In local mode a dlmfs domain does not protect a region, although its locks are valid only while
// the node writes heartbeats.
func (f *FS) RemoveRegion(clusterName, name string) error {
	group, err := f.clusterSubdir(clusterName, "heartbeat")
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

// RegionPID returns the PID of a region's kernel thread, or 0 if the region is not started.
func (f *FS) RegionPID(clusterName, name string) (int, error) {
	pids, err := f.RegionPIDs(clusterName, []string{name})
	return pids[name], err
}

// RegionPIDs is like [FS.RegionPID] for several regions, and returns the PIDs by name. On some kernels it has to
// search all processes, and then does so only once.
func (f *FS) RegionPIDs(clusterName string, names []string) (map[string]int, error) {
	return f.regionPIDs(host, clusterName, names)
}

// regionPIDs implements RegionPIDs for the kernel below root.
func (f *FS) regionPIDs(root, clusterName string, names []string) (map[string]int, error) {
	pids := map[string]int{}
	if len(names) == 0 {
		return pids, nil
	}
	group, err := f.clusterSubdir(clusterName, "heartbeat")
	if err != nil {
		return nil, err
	}
	defer group.close()
	mustSearch := pidAttributeUnsafe(root)
	for _, name := range names {
		if err := checkName("open", group.path, name, maxComponent); err != nil {
			return nil, err
		}
		d, err := group.sub(name)
		if err != nil {
			return nil, because(err, unix.ENOENT, "no such heartbeat region runs", "")
		}
		if !mustSearch {
			pids[name], err = readPID(d)
		}
		d.close()
		if err != nil {
			return nil, err
		}
	}
	if mustSearch {
		return findThreads(root, names)
	}
	return pids, nil
}

// readPID reads the attribute pid of the region in d. It returns 0 if that is empty.
func readPID(d *dir) (int, error) {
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
