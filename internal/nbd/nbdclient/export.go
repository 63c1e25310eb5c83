// SPDX-License-Identifier: Apache-2.0

// Package nbdclient negotiates a disk with an NBD server, and can read from that disk before the
// connection is passed on. It requests only features that the kernel's driver supports. The
// protocol is specified in proto.md of the nbd project.
//
// An "export" is the protocol's word for a disk that a server offers. In the handshake, the client sends "options",
// and the server answers each with one or more replies. The transmission of reads and writes follows.
package nbdclient

import (
	"fmt"
	"strings"
)

// Flags describe the operations that a server supports for a disk.
type Flags uint16

// The flags that the kernel's driver knows (include/uapi/linux/nbd.h).
const (
	HasFlags    Flags = 1 << 0
	ReadOnly    Flags = 1 << 1
	Flush       Flags = 1 << 2
	FUA         Flags = 1 << 3
	Rotational  Flags = 1 << 4
	Trim        Flags = 1 << 5
	WriteZeroes Flags = 1 << 6
	MultiConn   Flags = 1 << 8
)

// String returns the names of the flags.
func (f Flags) String() string {
	var names []string
	for _, flag := range []struct {
		is   Flags
		name string
	}{{ReadOnly, "read-only"}, {Flush, "flush"}, {FUA, "fua"}, {Trim, "trim"}, {WriteZeroes, "write-zeroes"}} {
		if f&flag.is != 0 {
			names = append(names, flag.name)
		}
	}
	return strings.Join(names, ", ")
}

// Export describes a disk that a server offers.
type Export struct {
	Name     string
	Size     uint64 // bytes
	Flags    Flags
	MinBlock uint32 // the minimum size of a request in bytes
	MaxBlock uint32 // the maximum size of a request in bytes; 0 if the server reports no limit
}

// Page is the maximum block size of a device in bytes. A kernel with larger pages would take more, but all nodes
// must accept the same disks.
const Page = 4096

// check refuses an export from which the kernel cannot create a device.
func (e Export) check(pageSize int) error {
	// The kernel does not limit its requests to less than a page, and clnbd's own have up to 16 KiB.
	minRequestLimit := uint32(max(pageSize, 16<<10))
	switch {
	case e.Size == 0 || e.Size%512 != 0 || e.Size > 1<<62:
		return &Refused{fmt.Sprintf("the server's disk has %d bytes", e.Size), "change its size to a multiple of 512 bytes"}
	case e.MinBlock == 0 || e.MinBlock&(e.MinBlock-1) != 0 || e.MinBlock > Page:
		// The block size must be a power of two, up to Page.
		return &Refused{fmt.Sprintf("the server requires blocks of %d bytes, but the kernel supports only 512 to %d",
			e.MinBlock, Page), ""}
	case e.MaxBlock != 0 && e.MaxBlock < minRequestLimit:
		return &Refused{fmt.Sprintf("the server accepts at most %d bytes in a request, but the kernel needs %d",
			e.MaxBlock, minRequestLimit), ""}
	}
	return nil
}

// Refused reports that a server did not provide a disk.
type Refused struct {
	Found string
	Fix   string // may be empty
}

// Error returns cause and fix in one line.
func (e *Refused) Error() string {
	if e.Fix == "" {
		return e.Found
	}
	return e.Found + "; " + e.Fix
}
