// SPDX-License-Identifier: Apache-2.0

package claim

import (
	"encoding/binary"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// entry returns where the claim file says until when a lock counts as contended. The processes of a node share that
// hint, because each request may come from a new one. Locks with the same entry only use the fair queue needlessly.
// The first eight bytes of the file belong to package tokenfloor.
func entry(at lockfd.Offset) int64 { return 8 + int64(at)/2%8191*8 }

// SetContended records in the claim file fd what a request has seen. If it has seen contention, the lock
// counts as contended for at least d from now. Otherwise it does so for at most d.
func SetContended(fd int, at lockfd.Offset, seen bool, d time.Duration) {
	if until := uptime() + d; seen == (until > contendedUntil(fd, at)) {
		_, _ = unix.Pwrite(fd, binary.NativeEndian.AppendUint64(nil, uint64(until)), entry(at))
	}
}

// IsContended reports whether the time given to SetContended is still running.
func IsContended(fd int, at lockfd.Offset) bool { return uptime() < contendedUntil(fd, at) }

func contendedUntil(fd int, at lockfd.Offset) time.Duration {
	var until [8]byte
	_, _ = unix.Pread(fd, until[:], entry(at)) // a missing entry reads as zero
	return time.Duration(binary.NativeEndian.Uint64(until[:]))
}

func uptime() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // this clock always exists
	return time.Duration(now.Nano())
}
