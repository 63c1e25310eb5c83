// SPDX-License-Identifier: Apache-2.0

// Package tokenfloor keeps a node's lower bound for the fencing tokens of a domain. A token that
// restarts after a lost value block is above it, whatever the wall clocks say.
//
// The floor is at least the highest token that a process of the node has seen, and rises by a
// million tokens per second. So it also stays above the successors that other nodes have issued.
//
// The package has no mutex. Its only state is a file that all processes of the node share.
package tokenfloor

import (
	"encoding/binary"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/linux"
)

// Raise raises the floor to token if it is lower, and returns it. The file at path stores the floor
// as an offset from the time since boot, so it must not survive a reboot. Without a usable file
// the floor is token.
//
// The file is not locked, because a stopped process would block all others. If two processes raise
// the floor in the same microsecond, the lower token may win.
func Raise(path string, token uint64) (floor uint64) {
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_CLOEXEC|unix.O_NOFOLLOW, 0)
	if err != nil {
		return token
	}
	defer dlmfs.Close(fd)
	uptime := linux.Clock(linux.CLOCK_BOOTTIME)
	elapsed := uint64(uptime.Microseconds()) << 1 // tokens count half microseconds

	var offset [8]byte
	if n, _ := unix.Pread(fd, offset[:], 0); n == len(offset) {
		floor = binary.LittleEndian.Uint64(offset[:]) + elapsed
	}
	if token > floor {
		binary.LittleEndian.PutUint64(offset[:], token-elapsed)
		_, _ = unix.Pwrite(fd, offset[:], 0) // if /run is full, the floor is lost as by a reboot
	}
	return max(floor, token)
}
