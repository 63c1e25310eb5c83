// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"errors"
	"strconv"
)

// Reasons why a device does not count as an OCFS2 volume. An [*Error] wraps
// one of them, or the errno of the device.
var (
	// ErrNotOCFS2 means that no OCFS2 superblock was found at any block size.
	ErrNotOCFS2 = errors.New("not an OCFS2 volume")

	// ErrOCFS1 means that the volume has the format of OCFS version 1, which no kernel since 2.6 can mount.
	ErrOCFS1 = errors.New("volume of the old OCFS version 1")

	// ErrCorrupt means that the volume is inconsistent or truncated.
	ErrCorrupt = errors.New("volume is damaged")

	// ErrUnsupported means that the volume has an unknown revision or feature.
	ErrUnsupported = errors.New("volume format is not supported")

	// ErrSectorSize means that the device's sectors are larger than the volume's blocks, or have a
	// size that the kernel's heartbeat does not support.
	ErrSectorSize = errors.New("sector size does not fit the volume")

	// ErrAmbiguous means that unrelated devices hold the same volume.
	ErrAmbiguous = errors.New("several block devices carry the volume")

	// ErrOccupied means that something else uses the device. Its OCFS2 superblock is a leftover, or
	// one copy below DRBD or a RAID. Writing to the volume destroys data.
	ErrOccupied = errors.New("the device belongs to something else now")

	// ErrNotFound means that no block device of this machine holds the volume.
	ErrNotFound = errors.New("no block device carries the volume")
)

// Error is the only error type of this package.
type Error struct {
	Op    string // what was done: "open", "read superblock", …
	Path  string // the device or file; empty when Read was given a bare io.ReaderAt
	Block int64  // the file system block concerned, or NoBlock
	Found string // what was found there, or what to do about it; may be empty
	Err   error  // one of the package's errors, an errno, or a context's error
}

// NoBlock is the Block of an Error that concerns no single block.
const NoBlock = -1

// Error returns one line: operation, device, block, what was found, cause.
func (e *Error) Error() string {
	s := "volume: " + e.Op
	if e.Path != "" {
		s += " " + e.Path
	}
	if e.Block != NoBlock {
		s += ": block " + strconv.FormatInt(e.Block, 10)
	}
	if e.Found != "" {
		s += ": " + e.Found
	}
	return s + ": " + e.Err.Error()
}

// Unwrap returns the cause, so that errors.Is finds this package's errors and errnos.
func (e *Error) Unwrap() error { return e.Err }

// withPath sets the path of an *Error that has none.
func withPath(err error, path string) error {
	if e, is := errors.AsType[*Error](err); is && e.Path == "" {
		e.Path = path
	}
	return err
}
