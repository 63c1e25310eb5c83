// SPDX-License-Identifier: Apache-2.0

package commit

import (
	"encoding/binary"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// changes has the fanotify events of the volumes. The server queues none for a change of an ACL. A sync before each
// batch of replies would cover those too, but would make all readers wait for the writes of local programs.
type changes struct {
	group  *os.File // nil if the kernel has refused one
	mounts int      // the mount table, or -1 if new mounts do not matter
	buffer []byte
}

// openChanges creates a fanotify group. With crossmnt, a change of the mounts counts as a change by the server.
func openChanges(crossmnt bool) (c *changes, err error) {
	c = &changes{mounts: -1, buffer: make([]byte, 64<<10)}
	// Without a group, each batch of replies gets a sync. That is slower, but as safe.
	if fd, err := unix.FanotifyInit(unix.FAN_REPORT_FID|unix.FAN_CLOEXEC, unix.O_RDONLY); err == nil {
		c.group = os.NewFile(uintptr(fd), "fanotify")
	}
	if crossmnt {
		const table = "/proc/self/mountinfo"
		if c.mounts, err = unix.Open(table, unix.O_RDONLY|unix.O_CLOEXEC, 0); err != nil {
			return nil, &os.PathError{Op: "open", Path: table, Err: err}
		}
	}
	return c, nil
}

// mountsChanged reports whether something was mounted or unmounted since the last call. After an error it reports true.
func (c *changes) mountsChanged() bool {
	if c.mounts < 0 {
		return false
	}
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(c.mounts), Events: unix.POLLPRI}}, 0)
	return n > 0 || err != nil
}

// watchVolume adds the volume of an open directory to a fanotify group.
func watchVolume(group, dir int) error {
	// FAN_MODIFY is needed despite the mount option sync, because it also reports a truncation.
	const events = unix.FAN_CREATE | unix.FAN_DELETE | unix.FAN_MOVE | unix.FAN_ATTRIB | unix.FAN_MODIFY | unix.FAN_ONDIR
	return os.NewSyscallError("fanotify_mark", unix.FanotifyMark(group, unix.FAN_MARK_ADD|unix.FAN_MARK_FILESYSTEM, events, dir, ""))
}

// byServer reads the pending events, and reports whether one of them may be from the NFS server. Changes by local
// programs do not count, so that they do not delay the clients. After an error it reports true.
func (c *changes) byServer() bool {
	if c.group == nil {
		return true
	}
	fd := int(c.group.Fd())
	// Read only the events that exist now, or a busy program could keep the loop going. FIONREAD counts
	// FAN_EVENT_METADATA_LEN for each event, whatever its length.
	size, err := unix.IoctlGetUint32(fd, unix.TIOCINQ)
	if err != nil {
		return true
	}
	found := c.mountsChanged() // a new volume has no events until a sync has added it to the group
	checked := map[uint32]bool{}
	for pending := int(size) / unix.FAN_EVENT_METADATA_LEN; pending > 0; {
		if !readable(0, fd) {
			break
		}
		n, err := unix.Read(fd, c.buffer)
		if err != nil {
			return true
		}
		const pidAt = 20 // in struct fanotify_event_metadata, which begins with the event's length
		for event := c.buffer[:n]; len(event) > 0; event = event[binary.NativeEndian.Uint32(event):] {
			pending--
			pid := binary.NativeEndian.Uint32(event[pidAt:])
			if !found && !checked[pid] {
				checked[pid] = true
				found = mayBeServer(pid)
			}
		}
	}
	return found
}

// mayBeServer is also true for an unknown process. That covers the event for lost events, whose process is 0.
func mayBeServer(pid uint32) bool {
	name := procfs.Command(fmt.Sprint("/proc/", pid))
	return name == "unknown" || name == "nfsd"
}
