// SPDX-License-Identifier: Apache-2.0

package configfs

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/lsm"
)

// because puts reason and fix into err if it is an *Error caused by errno, and
// returns err.
func because(err error, errno unix.Errno, reason, fix string) error {
	if e, is := errors.AsType[*Error](err); is && errors.Is(e.Err, errno) {
		e.Reason, e.Mend = reason, fix
	}
	return err
}

// ErrIgnored is the cause in an [*Error] if the kernel reported success for a write but kept the old value.
var ErrIgnored = errors.New("the kernel ignored the value")

// Error records a failed operation on configfs.
type Error struct {
	Op     string // "open", "read", "write", "list", "mkdir" or "rmdir"
	Path   string // the file or directory, with the mount point
	Value  string // what was written, without the newline; empty for other operations
	Reason string // what Err means for this operation; may be empty
	Mend   string // the fix; may be empty
	Err    error  // the errno, or ErrIgnored
}

// Error returns one line: operation, value, path, reason, errno and fix.
func (e *Error) Error() string {
	var b strings.Builder
	if e.Op == "write" {
		fmt.Fprintf(&b, "write %q to %s: ", e.Value, e.Path)
	} else {
		fmt.Fprintf(&b, "%s %s: ", e.Op, e.Path)
	}
	if e.Reason == "" {
		b.WriteString(e.Err.Error())
	} else {
		fmt.Fprintf(&b, "%s (%v)", e.Reason, e.Err)
	}
	if e.Mend != "" {
		b.WriteString("; " + e.Mend)
	}
	return b.String()
}

// Unwrap returns the errno or [ErrIgnored].
func (e *Error) Unwrap() error { return e.Err }

// newError returns the *Error for a failed system call. It adds an explanation if the errno has a
// special meaning for the operation.
func newError(op, file, value string, err error) *Error {
	e := &Error{Op: op, Path: file, Value: value, Err: err}
	e.Reason, e.Mend = explain(op, path.Base(file), value, err)
	return e
}

// explain returns the reason and the fix for err from op on a file called base. Both are empty if
// the errno needs no explanation.
//
// The errnos were observed on Linux 6.1. See nodemanager.c and heartbeat.c in fs/ocfs2/cluster.
func explain(op, base, value string, err error) (reason, fix string) {
	switch {
	case errors.Is(err, unix.EACCES), errors.Is(err, unix.EPERM):
		if op == "read" || op == "list" || op == "open" {
			return "", ""
		}
		if lsm.IsRoot() && lsm.Confined("/") {
			return lsm.Advice("/"), ""
		}
		return "only root may change the cluster", "run the command as root"
	case errors.Is(err, unix.EROFS):
		return "configfs is mounted read-only", "mount -o remount,rw it"
	case errors.Is(err, unix.ENOMEM):
		return "the kernel has no memory left for it", "free some, or raise MemoryMax= of the unit that runs this"
	case errors.Is(err, unix.EMFILE):
		return "this process has reached its limit of open files",
			"raise the limit: ulimit -n, or LimitNOFILE= of its unit"
	case errors.Is(err, unix.ENFILE):
		return "this machine has reached its limit of open files", "raise the limit: sysctl fs.file-max"
	}
	if op != "write" {
		return "", ""
	}
	return explainValue(base, value, err)
}

// explainValue says why the kernel refused the value of an attribute.
func explainValue(attribute, value string, err error) (reason, fix string) {
	is := func(name string, errnos ...error) bool {
		return attribute == name && slices.ContainsFunc(errnos, func(errno error) bool { return errors.Is(err, errno) })
	}
	ofNode := slices.Contains([]string{"num", "ipv4_address", "ipv4_port", "local"}, attribute)
	ofRegion := slices.Contains([]string{"block_bytes", "start_block", "blocks", "dev"}, attribute)
	const addAgain = "remove the node and add it again"

	switch {
	case is("num", unix.EEXIST):
		return "another node of the cluster has number " + value, "give one of the two another number"
	case is("num", unix.ERANGE):
		return "a node number is 0 to 254", "choose a free number in that range"
	case is("num", unix.EBUSY):
		return "the number of a node can be set once only", addAgain
	case is("num", unix.EINVAL):
		return "the number is set after port and address, once", ""

	case is("ipv4_address", unix.EEXIST):
		return "another node of the cluster has address " + value, "give one of the two another address"
	case is("ipv4_address", unix.EBUSY):
		return "the address of a node can be set once only", addAgain
	case is("ipv4_address", unix.EINVAL, unix.ERANGE):
		return "this is not an IPv4 address", "write it as four numbers with dots, like 10.0.0.1"

	case is("ipv4_port", unix.EBUSY):
		return "the port of a node can be set once only", addAgain
	case is("ipv4_port", unix.EINVAL, unix.ERANGE):
		return value + " is not a port from 1 to 65534", "choose one; 7777 is the usual port"

	// The value of local is always 1, so explainListen explains the errors that concern the address.
	case is("local", unix.EBUSY):
		return "the cluster has a local node already, or the attribute was written before", "remove that node first"
	case is("local", unix.EINVAL):
		return "a node can be local only with port, address and number", ""

	case is("idle_timeout_ms", unix.EINVAL), is("keepalive_delay_ms", unix.EINVAL):
		return "idle_timeout_ms must be above keepalive_delay_ms, and both above 0; neither can change while a peer is connected",
			"take the cluster offline, or raise the idle timeout first and lower the keepalive delay first"
	case is("reconnect_delay_ms", unix.EINVAL):
		return "the delay must be a number above 0", ""
	case is("fence_method", unix.EINVAL):
		return "the valid methods are reset and panic", ""
	case is("mode", unix.EINVAL):
		return "the valid modes are local and global", ""

	case is("dev", unix.EINVAL):
		return "the kernel refused the region: it needs a registered local node, block_bytes equal to the device's logical sector size, " +
			"start_block above 0 and blocks from 1 to 255, on a block device", ""
	case is("dev", unix.EIO):
		return "the heartbeat did not become steady: the device cannot be read or written, another machine writes heartbeats with this node's number, or a signal ended the wait", ""
	case ofRegion && is(attribute, unix.EINVAL, unix.ERANGE, unix.EFBIG):
		return value + " is not possible for " + attribute, ""

	case !ofNode && !ofRegion && errors.Is(err, unix.ENOENT):
		return "this kernel has no such attribute", ""
	}
	return "", ""
}

// withCleanup appends the error of a failed cleanup, if any, to err, on the same line.
func withCleanup(err, cleanup error) error {
	if cleanup == nil {
		return err
	}
	return fmt.Errorf("%w; then, while undoing it: %w", err, cleanup)
}
