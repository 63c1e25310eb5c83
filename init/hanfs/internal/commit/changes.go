// SPDX-License-Identifier: Apache-2.0

package commit

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// changes has the fanotify events of the volumes.
type changes struct {
	file   *os.File
	buffer []byte
}

func openChanges() (*changes, error) {
	fd, err := unix.FanotifyInit(unix.FAN_REPORT_FID|unix.FAN_CLOEXEC, unix.O_RDONLY)
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EINVAL) {
		return nil, fmt.Errorf("%w: fanotify_init: %w", ErrUnsupported, err)
	}
	if err != nil {
		return nil, os.NewSyscallError("fanotify_init", err)
	}
	return &changes{file: os.NewFile(uintptr(fd), "fanotify"), buffer: make([]byte, 64<<10)}, nil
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
	fd := int(c.file.Fd())
	// Read only the events that exist now, or a busy program could keep the loop going. FIONREAD counts
	// FAN_EVENT_METADATA_LEN for each event, whatever its length.
	size, err := unix.IoctlGetUint32(fd, unix.TIOCINQ)
	if err != nil {
		return true
	}
	found := false
	checked := map[uint32]bool{}
	for pending := int(size) / unix.FAN_EVENT_METADATA_LEN; pending > 0; {
		if !readable(fd, 0) {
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
