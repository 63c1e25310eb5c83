// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/internal/hbblock"
)

// WriteShutdownNote records in a node's heartbeat block that a shutdown of that node has unmounted the volume.
// Only the node itself may call it. Its next heartbeat on this volume erases the note.
//
// The file f must be open for reading and writing, and must have been passed to ReadFile. The error is an *Error
// that wraps the errno. That is EBUSY if the node's heartbeat has not stopped cleanly.
func (v *Volume) WriteShutdownNote(f *os.File, node int, now time.Time) error {
	fail := func(err error) error {
		return &Error{Op: "write a shutdown note", Path: f.Name(), Block: NoBlock, Err: err}
	}
	if node < 0 || node >= v.Area.Blocks {
		return fail(unix.ERANGE)
	}
	block := aligned(v.Area.BlockBytes, v.Area.BlockBytes)
	at := (int64(v.Area.StartBlock) + int64(node)) * int64(v.Area.BlockBytes)
	if err := readFull(f, block, at); err != nil {
		return fail(err)
	}
	if !hbblock.StoppedCleanly(block) {
		return fail(unix.EBUSY)
	}
	hbblock.SetShutdownNote(block, node, now.Unix())
	if _, err := f.WriteAt(block, at); err != nil {
		return fail(err)
	}
	return nil
}

// ShutdownNotes returns the times of the shutdown notes by node number, in seconds since 1970 on each node's clock.
// With a global heartbeat a note can outlast the next mount, so only a change shows a new shutdown.
//
// The error is an *Error.
func (v *Volume) ShutdownNotes(r io.ReaderAt) (map[int]int64, error) {
	a := v.Area
	area := make([]byte, a.Blocks*a.BlockBytes)
	if err := readFull(r, area, int64(a.StartBlock)*int64(a.BlockBytes)); err != nil {
		return nil, readError("read heartbeat blocks", NoBlock, err)
	}
	notes := map[int]int64{}
	for node := range a.Blocks {
		if at := hbblock.ShutdownNote(area[node*a.BlockBytes:][:a.BlockBytes]); at != 0 {
			notes[node] = at
		}
	}
	return notes, nil
}
