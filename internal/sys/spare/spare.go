// SPDX-License-Identifier: Apache-2.0

// Package spare lets a daemon write its files while /run has no bytes or no inodes left.
//
// A spare file is a file that the daemon creates in advance, to reserve an inode and some bytes. Its life cycle is:
//
//  1. [Pool.Fill] creates it in a directory, the pool, and sets a mode bit on it.
//  2. A write that finds no room for a new file takes it from the pool, overwrites it, and renames it to the target.
//     It keeps the bit.
//  3. When the target is replaced or removed, the bit shows that it is a spare file, and it returns to the pool.
//
// It is not deleted in step 3, because the program that fills /run would take its room. Only [Pool.MakeRoom] and
// [JSON.Release] give up spare files on purpose.
package spare

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Pool is a directory of spare files for texts of up to one page. Several processes can use it at once, but only one
// may fill it. All its texts must be equally public, because a reader can keep a file open until it is reused.
type Pool string

// spareBit is the mode bit by which a spare file is recognised. Linux ignores it on regular files.
const spareBit = fs.ModeSticky

// Fill creates spare files until the pool has count of them.
func (p Pool) Fill(count int) error { return p.fill(count, 1) }

// fill is Fill with files of size bytes.
func (p Pool) fill(count, size int) error {
	if err := os.Mkdir(string(p), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	temp := string(p) + ".new"
	for range count - len(p.files()) {
		if err := writeNew(temp, padding(size), 0o600|spareBit); err != nil {
			return err
		}
		if err := p.put(temp); err != nil {
			return err
		}
	}
	return nil
}

// Write replaces a file atomically, like smallfile.Write.
func (p Pool) Write(path string, text []byte, mode fs.FileMode) error {
	return p.replace(path, text, mode, false)
}

// replace implements Write. pad matters only if a spare file is used. With pad, spaces are appended to a shorter text,
// so that the file keeps its size and none of its reserved pages is freed. Only [JSON] sets it, because JSON allows
// spaces after the text.
func (p Pool) replace(path string, text []byte, mode fs.FileMode, pad bool) error {
	temp := path + ".new"
	if err := p.prepare(temp, text, mode, pad); err != nil {
		return err
	}
	// A plain rename would delete a spare file at path. Exchange the two files, so that it can return to the pool.
	if isSpare(path) && rename(temp, path, unix.RENAME_EXCHANGE) == nil {
		return p.Remove(temp)
	}
	return os.Rename(temp, path)
}

// Create is like Write, but fails if the file exists.
func (p Pool) Create(path string, text []byte, mode fs.FileMode) error {
	temp := fmt.Sprintf("%s.%d", path, os.Getpid())
	if err := p.prepare(temp, text, mode, false); err != nil {
		return err
	}
	err := os.Link(temp, path)
	if errors.Is(err, syscall.ENOSPC) { // tmpfs counts a link as an inode
		if err = rename(temp, path, unix.RENAME_NOREPLACE); err == nil {
			return nil
		}
	}
	if err != nil {
		_ = p.Remove(temp)
		return err
	}
	_ = os.Remove(temp) // the file is in use, so it must not return to the pool
	return nil
}

// Remove removes a file. A spare file returns to the pool.
func (p Pool) Remove(path string) error {
	if isSpare(path) && p.put(path) == nil {
		return nil
	}
	return os.Remove(path)
}

// MakeRoom calls create, which makes a socket or a directory. While the file system is full, MakeRoom deletes a
// spare file and retries. It deletes at most half of the spare files.
func (p Pool) MakeRoom(create func() error) error {
	err, files := create(), p.files()
	for i := 0; errors.Is(err, syscall.ENOSPC) && i < len(files)/2; i++ {
		_ = os.Remove(files[i])
		err = create()
	}
	return err
}

// prepare creates the file temp, from a spare file if there is no room for a new one.
func (p Pool) prepare(temp string, text []byte, mode fs.FileMode, pad bool) error {
	if isSpare(temp) { // a killed process has left it
		_ = p.Remove(temp)
	}
	err := writeNew(temp, text, mode)
	if !errors.Is(err, syscall.ENOSPC) {
		return err
	}
	for _, file := range p.files() {
		if os.Rename(file, temp) != nil {
			continue // another process has taken it
		}
		if err = overwrite(temp, text, mode, pad); err != nil {
			_ = p.Remove(temp)
		}
		break
	}
	return err
}

// files lists the spare files, least recently used first. A recently used one may still be open in a reader.
func (p Pool) files() (paths []string) {
	entries, _ := os.ReadDir(string(p)) // a missing pool is empty
	for _, e := range entries {
		paths = append(paths, filepath.Join(string(p), e.Name()))
	}
	return paths
}

// put moves a file into the pool.
func (p Pool) put(path string) error {
	var stat unix.Stat_t
	if err := unix.Lstat(path, &stat); err != nil {
		return err
	}
	if stat.Nlink > 1 { // Create was interrupted, and the file is in use under its other name
		return syscall.EMLINK
	}
	// The name is TIME.INODE. os.ReadDir sorts by name, so the time makes the method files list the least recently used
	// file first. The inode number makes the name unique.
	return os.Rename(path, filepath.Join(string(p), fmt.Sprintf("%d.%d", time.Now().UnixNano(), stat.Ino)))
}

// JSON is the path of a JSON file that has its own spare files, and one writer at a time. A spare file keeps its
// size, so spaces can follow the text.
type JSON string

func (j JSON) pool() Pool { return Pool(j + ".spare") }

// Reserve keeps room for texts of up to size bytes.
func (j JSON) Reserve(size int) error {
	const count = 3 // the current text, the next one, and the previous one for a slow reader
	for _, file := range j.pool().files() {
		if info, err := os.Stat(file); err == nil && info.Size() < int64(size) {
			if err := overwrite(file, padding(size), 0o600, true); err != nil {
				return err
			}
		}
	}
	return j.pool().fill(count, size)
}

// Write replaces the file atomically, like smallfile.Write.
func (j JSON) Write(text []byte, mode fs.FileMode) error {
	return j.pool().replace(string(j), text, mode, true)
}

// Overwrite replaces the text of an existing file in place. It is not atomic, but a shorter text needs no room.
func (j JSON) Overwrite(text []byte, mode fs.FileMode) error {
	wasSpare := isSpare(string(j))
	if err := overwrite(string(j), text, mode, true); err != nil || wasSpare {
		return err
	}
	return os.Chmod(string(j), mode) // remove spareBit, which overwrite has set: the file is too small for the pool
}

// Remove removes the file. Its room stays reserved for the next daemon.
func (j JSON) Remove() error { return j.pool().Remove(string(j)) }

// Release frees the reserved room.
func (j JSON) Release() error { return os.RemoveAll(string(j.pool())) }

func isSpare(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode().IsRegular() && info.Mode()&spareBit != 0
}

func padding(size int) []byte { return bytes.Repeat([]byte(" "), max(size, 0)) }

// writeNew writes a file, and leaves none after a failure.
func writeNew(path string, text []byte, mode fs.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC|syscall.O_NOFOLLOW, mode)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Close(), os.Chmod(path, mode)); err != nil {
		_ = os.Remove(path)
	}
	return err
}

// overwrite writes a text into an existing file, and marks it as a spare file. With pad, it appends spaces so that
// the file keeps its size. Otherwise the file keeps at least one byte, and so its first page.
func overwrite(path string, text []byte, mode fs.FileMode, pad bool) error {
	f, err := os.OpenFile(path, os.O_WRONLY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	size := 1
	if info, err := f.Stat(); err == nil && pad {
		size = int(info.Size())
	}
	text = slices.Concat(text, padding(size-len(text)))
	if _, err = f.Write(text); err == nil {
		err = errors.Join(f.Truncate(int64(len(text))), os.Chmod(path, mode|spareBit))
	}
	return errors.Join(err, f.Close())
}

func rename(from, to string, flags uint) error {
	if err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, flags); err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	return nil
}
