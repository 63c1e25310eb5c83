// SPDX-License-Identifier: Apache-2.0

package claim

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/linux"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// Table is the claim file of one domain. Claims are open file description locks on its
// bytes (F_OFD_SETLK in fcntl(2), Linux 3.15). So a claim ends with its process or, if the
// process was killed, with the wait thread that still sleeps in the kernel.
//
// The claims are spread over several files, the parts (see dlmfs.ClaimParts). A process opens a part when one
// of its locks first needs it. If it may not use the parts, the claim file itself is its only part.
type Table struct {
	Dir     int // the directory of the files, opened with O_PATH
	Records int // the claim file, for SetContended; it carries no claim, so wait threads may have a copy
	parts   []part

	Marks    *Marks
	Isolated bool // no other process has this claim file, see openIsolated
}

// part is a file that has the claims of some of the domain's locks.
type part struct {
	name string               // in Table.Dir
	file atomic.Pointer[File] // carries the claims of this process's nonblocking requests; nil until it is needed
}

// Open opens the claim file of a domain, and the marks in the domain's directory domainDir.
func Open(directory, domain string, domainDir int) (*Table, error) {
	t, err := openFile(directory, domain)
	if err != nil && !errors.Is(err, unix.EMFILE) && !errors.Is(err, unix.ENFILE) {
		// The claim file is out of reach, as in a hardened unit. A lack of descriptors is only temporary, and
		// must not isolate the process.
		t, err = openIsolated()
	}
	if err != nil {
		return nil, err
	}
	group, err := t.group()
	if err == nil {
		t.Marks, err = openMarks(domainDir, group)
	}
	if err != nil {
		t.closeFiles()
		return nil, err
	}
	return t, nil
}

// openIsolated returns the table of a process that cannot open the claim file, and so is a group of its own.
// Its file is a pipe, which takes byte-range locks and needs no writable file system.
func openIsolated() (*Table, error) {
	const descriptors = "/proc/self/fd"
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	defer w.Close()
	// The pipe is opened by its number in /proc/self/fd. r is closed on return, so later opens use the number
	// of t.Records instead.
	t := &Table{Isolated: true}
	if err := t.openIn(descriptors, strconv.Itoa(int(r.Fd()))); err != nil {
		return nil, err
	}
	t.setParts(strconv.Itoa(t.Records))
	return t, nil
}

// openFile opens the claim file. It creates the file, its parts, the directory and the directory's parent if they
// are missing.
func openFile(directory, domain string) (*Table, error) {
	for _, dir := range []string{filepath.Dir(directory), directory} {
		// If mkdir fails, the open below reports the missing directory.
		if made, err := smallfile.MakeDirectory(dir); made && err != nil {
			return nil, err
		}
	}
	t := &Table{}
	if err := t.openIn(directory, domain); err != nil {
		return nil, err
	}
	if names := dlmfs.ClaimParts(domain); t.prepareParts(names) {
		t.setParts(names...)
	} else {
		t.setParts(domain)
	}
	return t, nil
}

// openIn sets t.Dir and t.Records.
func (t *Table) openIn(directory, name string) (err error) {
	if t.Dir, err = lockfd.OpenPath(unix.AT_FDCWD, directory, 0); err != nil {
		return fmt.Errorf("open %s: %w", directory, err)
	}
	if t.Records, err = t.openOrCreate(name); err != nil {
		unix.Close(t.Dir)
	}
	return err
}

// prepareParts reports whether this process can use the parts. The first process after a boot creates them all,
// without opening them. Otherwise a request could fail much later, because /run has no free inode.
func (t *Table) prepareParts(names []string) bool {
	last := names[len(names)-1] // it is created last, so it shows that all exist
	canOpen := func() error { return unix.Faccessat(t.Dir, last, unix.R_OK|unix.W_OK, unix.AT_EACCESS) }
	if err := canOpen(); err != unix.ENOENT {
		return err == nil
	}
	create := func(name string) error { return linux.Mknodat(t.Dir, name, unix.S_IFREG|privateMode, 0) }
	var file unix.Stat_t
	if dlmfs.IsShared(t.Dir) {
		create = func(name string) error { return dlmfs.CreateShared(t.Dir, name) }
	} else if unix.Fstat(t.Records, &file) != nil || int(file.Uid) != os.Geteuid() {
		return false // the claim file was given to a user, who could not open the parts of this one
	}
	for _, name := range names {
		if err := create(name); err != nil && err != unix.EEXIST {
			return false
		}
	}
	return canOpen() == nil
}

func (t *Table) setParts(names ...string) {
	t.parts = make([]part, len(names))
	for i, name := range names {
		t.parts[i].name = name
	}
}

// group returns the group of this process. Two processes may be in one group only if they see each other's
// claims. With the same claim file they can still have different parts, or only one of them may use the parts.
// So the directory of the parts counts too.
func (t *Table) group() (int64, error) {
	file, err := lockfd.Identify(t.Records)
	if err != nil {
		return 0, fmt.Errorf("fstat the domain's claim file: %w", err)
	}
	if len(t.parts) == 1 {
		return groupOf(file), nil
	}
	dir, err := lockfd.Identify(t.Dir)
	if err != nil {
		return 0, fmt.Errorf("fstat the directory of the claim files: %w", err)
	}
	return groupOf(file, dir), nil
}

// partOf returns the part that has the claim of a lock. It halves at because that is always even.
func (t *Table) partOf(at lockfd.Offset) *part { return &t.parts[int64(at)/2%int64(len(t.parts))] }

// fileOf returns this process's open of a lock's part. Do not call it on a wait thread, which has other descriptors.
func (t *Table) fileOf(at lockfd.Offset) (*File, error) {
	p := t.partOf(at)
	if file := p.file.Load(); file != nil {
		return file, nil
	}
	fd, err := t.openOrCreate(p.name)
	if err != nil {
		return nil, err
	}
	if !p.file.CompareAndSwap(nil, newFile(fd, false)) { // another goroutine was first
		_ = dlmfs.Close(fd)
	}
	return p.file.Load(), nil
}

// FD returns this process's descriptor of the part that has a lock's bytes, or lockfd.None if it cannot be opened.
// The table keeps the descriptor. Do not call it on a wait thread.
func (t *Table) FD(at lockfd.Offset) int {
	file, err := t.fileOf(at)
	if err != nil {
		return lockfd.None
	}
	return file.FD
}

// Open opens the part of a lock again. Claims taken through the new descriptor conflict with
// all others, including this process's.
func (t *Table) Open(at lockfd.Offset) (int, error) { return t.openOrCreate(t.partOf(at).name) }

// privateMode is the mode of the files, because any user that can open them can block the domain's locks.
// In a shared directory the group can open them too.
const privateMode = 0o600

func (t *Table) openOrCreate(name string) (int, error) {
	fd, err := t.open(name, 0)
	switch {
	case (err == unix.ENOENT || err == unix.EACCES) && dlmfs.IsShared(t.Dir):
		fd, err = dlmfs.AwaitShared(func() (int, error) { return t.createShared(name) })
	case err == unix.ENOENT:
		fd, err = t.open(name, unix.O_CREAT)
	}
	if err != nil {
		return lockfd.None, fmt.Errorf("open the domain's claim file: %w", err)
	}
	return fd, nil
}

// createShared opens a file, and creates it for the directory's group if it is missing.
func (t *Table) createShared(name string) (int, error) {
	if err := dlmfs.CreateShared(t.Dir, name); err != nil && err != unix.EEXIST {
		return lockfd.None, err
	}
	return t.open(name, 0)
}

func (t *Table) open(name string, flags int) (fd int, err error) {
	// The name of an isolated table is a link in /proc, which must be followed.
	if !t.Isolated {
		flags |= unix.O_NOFOLLOW
	}
	err = dlmfs.Retry(func() error {
		fd, err = unix.Openat(t.Dir, name, flags|unix.O_RDWR|unix.O_CLOEXEC, privateMode)
		return err
	})
	return fd, err
}

// Has reports whether id identifies the part that has the claim of a lock. It reports false for a nil Table.
func (t *Table) Has(id lockfd.Identity, at lockfd.Offset) bool {
	if t == nil {
		return false
	}
	// This needs no free descriptor. A wrong answer would make the caller close a claim that it should keep.
	var file unix.Stat_t
	err := unix.Fstatat(t.Dir, t.partOf(at).name, &file, 0)
	return err == nil && uint64(file.Dev) == id.Dev && file.Ino == id.Ino
}

// Close closes the table, which may be nil. Existing claims stay valid until they are dropped.
func (t *Table) Close() {
	if t != nil {
		t.Marks.close()
		t.closeFiles()
	}
}

func (t *Table) closeFiles() {
	unix.Close(t.Dir)
	_ = dlmfs.Close(t.Records)
	for i := range t.parts {
		if file := t.parts[i].file.Load(); file != nil {
			file.unref()
		}
	}
}
