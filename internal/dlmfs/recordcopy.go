// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"bytes"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/linux"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// RecordCopy is this node's copy of a value block that records the last run of a job. The kernel loses the block when
// the node that read it last dies, and the job would then run again. The caller must hold the lock exclusively.
//
// The copy is a file next to the claim files, because each user who may take locks can write there. So any of these
// users can also put a link or a FIFO in its place. The file has:
//
//   - the value block;
//   - the time at which it was saved, counted from the boot, so that setting the clock does not change it;
//   - DOMAIN/LOCK, which proves that the file is this copy.
//
// A job must also run if /run is full or read-only, so the methods ignore errors.
type RecordCopy struct {
	Dir          string // usually ClaimDir; if it is empty, no copy is kept
	Domain, Lock string
}

// savedAtSize is the size of the time in the file, in bytes.
const savedAtSize = 8

func (c RecordCopy) key() string  { return c.Domain + "/" + c.Lock }
func (c RecordCopy) path() string { return filepath.Join(c.Dir, ".once."+EncodeName(c.key())) }

// oldPath is where release 0.6.0 has stored the copy, without the key. Only root can write there.
func (c RecordCopy) oldPath() string {
	return filepath.Join(filepath.Dir(c.Dir), "once", c.Domain, c.Lock)
}

// Load returns the saved block and its age. The block is nil if there is no valid copy.
func (c RecordCopy) Load() (block []byte, age time.Duration) {
	if c.Dir == "" {
		return nil, 0
	}
	block, savedAt := readCopy(c.path(), c.key())
	if old, oldSavedAt := readCopy(c.oldPath(), ""); oldSavedAt > savedAt {
		block, savedAt = old, oldSavedAt
	}
	if block == nil {
		return nil, 0
	}
	return block, max(0, sinceBoot()-savedAt)
}

// readCopy returns the content of a copy that ends with key, or nil.
func readCopy(path, key string) (block []byte, savedAt time.Duration) {
	// Without O_NONBLOCK, a FIFO would block the caller while it holds the lock.
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_NOCTTY, 0)
	if err != nil {
		return nil, 0
	}
	defer f.Close()
	data := make([]byte, BlockSize+savedAtSize+len(key))
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() || info.Size() != int64(len(data)) {
		return nil, 0
	}
	// Without the key, a hard link could make root publish a part of another file as the lock's value. The number
	// of links proves nothing, because the link can be removed after the open.
	if _, err := io.ReadFull(f, data); err != nil || !bytes.HasSuffix(data, []byte(key)) {
		return nil, 0
	}
	return data[:BlockSize], time.Duration(binary.LittleEndian.Uint64(data[BlockSize:]))
}

// Save replaces the copy.
func (c RecordCopy) Save(block []byte) {
	if c.Dir == "" {
		return
	}
	mode := os.FileMode(0o600)
	if dir, err := os.Stat(c.Dir); err == nil && dir.Mode()&os.ModeSetgid != 0 {
		mode = SharedFileMode
	}
	data := binary.LittleEndian.AppendUint64(bytes.Clone(block), uint64(sinceBoot()))
	data = append(data, c.key()...)
	// Commit creates a new file and renames it, so it never writes through a link.
	if err := smallfile.Commit(c.path(), c.Dir, data, mode); err != nil {
		c.Remove() // a stale copy could skip a run
		return
	}
	_ = unix.Unlink(c.oldPath())
}

// Remove removes the copy, if there is one.
func (c RecordCopy) Remove() {
	if c.Dir != "" {
		_ = unix.Unlink(c.path())
		_ = unix.Unlink(c.oldPath())
	}
}

func sinceBoot() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(linux.CLOCK_BOOTTIME, &now) // it fails only for an unknown clock
	return time.Duration(now.Nano())
}
