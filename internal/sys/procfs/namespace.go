// SPDX-License-Identifier: Apache-2.0

package procfs

import (
	"errors"
	"io/fs"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/lockfile"
)

// The namespaces in which a machine boots. See include/linux/proc_ns.h.
const (
	hostPIDNamespace = "pid:[4026531836]"
	hostUTSNamespace = "uts:[4026531838]"
)

// namespaceOr returns a namespace of this process. It returns host if the kernel lacks that kind of namespace.
func (f FS) namespaceOr(kind, host string) string {
	name, err := os.Readlink(f.Path("proc/self/ns/" + kind))
	if errors.Is(err, fs.ErrNotExist) {
		return host
	}
	return name
}

// PIDNamespace identifies the PID namespace of this process. Store it with each PID that another process will read.
func PIDNamespace() string { return New("/").namespaceOr("pid", hostPIDNamespace) }

// HasHostPIDs reports whether this process is in the host's PID namespace. The PIDs in configfs are valid only there.
func (f FS) HasHostPIDs() bool { return f.namespaceOr("pid", hostPIDNamespace) == hostPIDNamespace }

// HasHostName reports whether this process is in the host's UTS namespace, and so sees the machine's host name.
func (f FS) HasHostName() bool { return f.namespaceOr("uts", hostUTSNamespace) == hostUTSNamespace }

// Exists reports whether a process exists in this PID namespace. It also finds those that hidepid hides in /proc.
func Exists(pid int) bool { return pid > 0 && !errors.Is(unix.Kill(pid, 0), unix.ESRCH) }

// DaemonExited reports whether the daemon that has stored its PID and its [PIDNamespace] is known to have exited.
// lock is the file that the daemon locks while it runs.
//
// In another namespace, the result is false for a user who may not open that file. So also check the age of the record.
func DaemonExited(pid int, namespace, lock string) bool {
	own := PIDNamespace()
	isSame := namespace == own
	if pid <= 0 || isSame && !Exists(pid) {
		return true
	}
	// On the host, a PID that exists counts as the daemon. In a container only the lock can tell, because a new
	// container can reuse both the ID of a namespace and its PIDs.
	if isSame && own == hostPIDNamespace {
		return false
	}
	locked, err := lockfile.IsLocked(lock, unix.LOCK_SH)
	return err == nil && !locked
}

// Signal sends a signal to a process that the caller has identified in /proc. It refuses if /proc belongs to another
// PID namespace, where the same number names another process.
func Signal(pid int, signal unix.Signal) error {
	if self, err := os.Readlink("/proc/self"); err != nil || self != strconv.Itoa(os.Getpid()) {
		return errors.New("/proc belongs to another PID namespace; repeat the command on the host")
	}
	return unix.Kill(pid, signal)
}
