// SPDX-License-Identifier: Apache-2.0

package legacy

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
)

// refusal is an error with the errno that the C program uses for it, which determines the exit
// status.
type refusal struct {
	errno syscall.Errno
	err   error
}

func (r refusal) Error() string { return r.err.Error() }
func (r refusal) Unwrap() error { return r.err }

// refusalf returns a refusal with a formatted message.
func refusalf(errno syscall.Errno, format string, args ...any) error {
	return refusal{errno, fmt.Errorf(format, args...)}
}

// misuse is a refusal of the command line itself. Its message also points to the help.
type misuse struct{ refusal }

func misusef(errno syscall.Errno, format string, args ...any) error {
	return misuse{refusal{errno, fmt.Errorf(format, args...)}}
}

// classicStatus returns the exit status for an error. The C program returns a negative errno from
// main, which the shell sees as 256 − errno.
func classicStatus(err error) int { return 256 - int(errnoOf(err)) }

// errnoOf returns the errno that the C program would report.
func errnoOf(err error) syscall.Errno {
	var refused refusal
	var bad misuse
	var invalid *conf.InvalidError
	var errno syscall.Errno
	switch {
	case errors.As(err, &bad):
		return bad.errno
	case errors.As(err, &refused):
		return refused.errno
	case errors.Is(err, conf.ErrClusterExists),
		errors.Is(err, conf.ErrNodeExists),
		errors.Is(err, conf.ErrRegionExists):
		return syscall.EEXIST
	case errors.Is(err, conf.ErrUnknownCluster),
		errors.Is(err, conf.ErrUnknownNode),
		errors.Is(err, conf.ErrUnknownRegion),
		errors.As(err, new(*libo2cb.UnknownClusterError)):
		return syscall.ENOENT
	case errors.As(err, &invalid):
		return errnoOfFinding(invalid.Findings[0])
	case errors.As(err, new(*cluster.LocalNodeError)),
		errors.As(err, new(*libo2cb.LocalAddressError)),
		errors.As(err, new(*libo2cb.UnknownNodeError)):
		return syscall.EINVAL
	case errors.As(err, new(*libo2cb.InUseError)):
		return syscall.EBUSY
	case errors.As(err, new(*plan.ApplyError)):
		// The C program reports "Internal logic failure" for every error of the kernel.
		return syscall.EIO
	case errors.As(err, &errno) && errno > 0 && errno < 256:
		return errno
	}
	return syscall.EIO
}

// errnoOfFinding returns the errno for a value that a file must not hold.
func errnoOfFinding(f conf.Finding) syscall.Errno {
	switch f.Code {
	case cluster.CodeNumberRange, cluster.CodePortRange, conf.CodeNumberTooLarge:
		return syscall.ERANGE
	case cluster.CodeDuplicateName, cluster.CodeDuplicateNumber, cluster.CodeDuplicateAddr, cluster.CodeDuplicateRegion:
		return syscall.EEXIST
	}
	return syscall.EINVAL
}
