// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/linux"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// RecordDir has the copies of records that survive a reboot. Its mode says who may use them: root, and the members
// of the lock group if there is one.
const RecordDir = "/var/lib/o2cb/once"

// The modes of RecordDir without and with a lock group.
const PrivateRecordDirMode, SharedRecordDirMode = 0o700, unix.S_ISGID | 0o770

// diskCopyMode is the mode of the files in RecordDir. It does not depend on the lock group, so root never has to
// change a file there. A member could have moved or linked any file of that file system into the directory.
const diskCopyMode = 0o644

// MakeRecordDir creates the directory dir for RecordDir, and its parent, unless they exist.
func MakeRecordDir(dir string) error {
	if _, err := smallfile.MakeDirectory(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, PrivateRecordDirMode); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// RecordCopy is this node's copy of a value block that records the last run of a job. The kernel loses the block when
// the node that read it last dies, and the job would then run again. The caller must hold the lock exclusively.
//
// The copy is a file next to the claim files, because each user who may take locks can write there. A second file on
// the node's disk survives a reboot. It counts only while the first is missing, because some callers write only the
// first. Any of these users can also put a link or a FIFO in the place of a file. Each file has:
//
//   - the value block;
//   - the time at which it was saved, counted from the boot, so that setting the clock does not change it;
//   - DOMAIN/LOCK, which proves that the file is this copy.
//
// A job must also run if a file system is full or read-only, so the methods ignore errors.
type RecordCopy struct {
	Dir          string // usually ClaimDir; if it is empty, no copy is kept
	DiskDir      string // usually RecordDir; if it is empty, the copy ends with this boot
	Domain, Lock string
}

// savedAtSize is the size of the time in the file, in bytes.
const savedAtSize = 8

func (c RecordCopy) key() string  { return c.Domain + "/" + c.Lock }
func (c RecordCopy) path() string { return filepath.Join(c.Dir, ".once."+EncodeName(c.key())) }

func (c RecordCopy) diskPath() string { return filepath.Join(c.DiskDir, "record."+EncodeName(c.key())) }

// usesDisk reports whether the caller can write to DiskDir. Otherwise it ignores the file there, which it could
// neither replace nor remove. A reset of the record would then have no effect.
func (c RecordCopy) usesDisk() bool {
	return c.DiskDir != "" && unix.Faccessat(unix.AT_FDCWD, c.DiskDir, unix.W_OK, unix.AT_EACCESS) == nil
}

// oldPath is where release 0.6.0 has stored the copy, without the key. Only root can write there.
func (c RecordCopy) oldPath() string {
	return filepath.Join(filepath.Dir(c.Dir), "once", c.Domain, c.Lock)
}

// Load returns the saved block and its age, which is 0 if it is unknown. The block is nil if there is no valid copy.
func (c RecordCopy) Load() (block []byte, age time.Duration) {
	if c.Dir == "" {
		return nil, 0
	}
	block, savedAt := readCopy(c.path(), c.key())
	if old, oldSavedAt := readCopy(c.oldPath(), ""); oldSavedAt > savedAt {
		block, savedAt = old, oldSavedAt
	}
	if block != nil {
		return block, max(0, sinceBoot()-savedAt)
	}
	if c.usesDisk() {
		block, _ = readCopy(c.diskPath(), c.key()) // its time may be from another boot
	}
	return block, 0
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

// Save brings both files up to date. A file that already has the block stays as it is, and so keeps its age.
func (c RecordCopy) Save(block []byte) {
	if c.Dir == "" {
		return
	}
	mode := os.FileMode(0o600)
	if dir, err := os.Stat(c.Dir); err == nil && dir.Mode()&os.ModeSetgid != 0 {
		mode = SharedFileMode
	}
	c.saveAt(c.path(), block, mode)
	_ = unix.Unlink(c.oldPath())
	if c.DiskDir != "" {
		_ = MakeRecordDir(c.DiskDir) // usually o2cb_ctl load has created it
	}
	if c.usesDisk() {
		c.saveAt(c.diskPath(), block, diskCopyMode)
	}
}

func (c RecordCopy) saveAt(path string, block []byte, mode os.FileMode) {
	if saved, _ := readCopy(path, c.key()); bytes.Equal(saved, block) {
		return
	}
	data := binary.LittleEndian.AppendUint64(bytes.Clone(block), uint64(sinceBoot()))
	data = append(data, c.key()...)
	// Commit creates a new file and renames it, so it never writes through a link.
	if smallfile.Commit(path, filepath.Dir(path), data, mode) != nil {
		removeCopy(path) // a stale copy could skip a run
	}
}

// Remove removes the copy, if there is one.
func (c RecordCopy) Remove() {
	if c.Dir == "" {
		return
	}
	if c.DiskDir != "" {
		removeCopy(c.diskPath())
	}
	_ = unix.Unlink(c.path())
	_ = unix.Unlink(c.oldPath())
}

// removeCopy removes a file so that a power cut does not bring it back.
func removeCopy(path string) {
	if unix.Unlink(path) == nil {
		_ = smallfile.SyncDirectory(filepath.Dir(path))
	}
}

func sinceBoot() time.Duration { return linux.Clock(linux.CLOCK_BOOTTIME) }
