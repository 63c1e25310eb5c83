// SPDX-License-Identifier: Apache-2.0

package peers

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
)

// DomainName is the lock domain in which the nodes publish.
const DomainName = dlmfs.PeersDomain

// errAbsent means that a node is not in the domain.
var errAbsent = errors.New("not in the domain")

// domain is the lock domain. Each of its methods can wait in the kernel for ever.
type domain struct {
	dir string
	// take acquires an exclusive lock. flags is O_NONBLOCK or 0.
	take func(path string, flags int) (int, error)
	// isDLMFS reports whether a directory is on dlmfs.
	isDLMFS func(path string) (bool, error)
}

// newDomain returns the domain below the mount point of a dlmfs.
func newDomain(mount string) *domain {
	return &domain{dir: filepath.Join(mount, DomainName), take: take, isDLMFS: onDLMFS}
}

func recordLock(node int) string   { return "node-" + strconv.Itoa(node) }
func fencingLock(node int) string  { return "fencing-" + strconv.Itoa(node) }
func mountsLock(node int) string   { return "mounts-" + strconv.Itoa(node) }
func presenceLock(node int) string { return "here-" + strconv.Itoa(node) }

// join joins the domain, unless this node is already in it.
func (d *domain) join() error {
	mount := filepath.Dir(d.dir)
	is, err := d.isDLMFS(mount)
	if err != nil {
		return err
	}
	if !is {
		return &os.PathError{Op: "join", Path: mount, Err: errors.New("not a dlmfs (o2cb_ctl load)")}
	}
	err = dlmfs.RetryJoin(func() error { return unix.Mkdir(d.dir, 0o755) })
	if err != nil && !errors.Is(err, unix.EEXIST) {
		return &os.PathError{Op: "mkdir", Path: d.dir, Err: err}
	}
	return nil
}

// publish writes this node's record, and then acquires its presence lock. The order matters, because
// other nodes read the record as soon as they see that lock.
func (d *domain) publish(node int, record []byte) error {
	if err := d.write(recordLock(node), record); err != nil {
		return err
	}
	fd, err := d.open(presenceLock(node), 0)
	if err != nil {
		return err
	}
	return unix.Close(fd) // the node keeps it cached
}

// write sets the value block of a lock, unless it already has that value.
func (d *domain) write(lock string, data []byte) error {
	fd, err := d.open(lock, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	was, err := dlmfs.ReadBlock(fd)
	if err == nil && !bytes.Equal(was, data) {
		err = dlmfs.WriteBlock(fd, data)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", filepath.Join(d.dir, lock), err)
	}
	return nil
}

// read returns the value block of another node, and errAbsent when it is not in
// the domain.
func (d *domain) read(node int) ([]byte, error) {
	here, err := d.isPresent(node)
	if err != nil {
		return nil, err
	}
	if !here {
		return nil, errAbsent
	}
	return d.fetch(recordLock(node))
}

// fetch returns the value of a lock, and then unlinks the lock. That returns the value to the
// lock's master, which is usually its owner. A value that stayed with the reader would be lost with it.
func (d *domain) fetch(lock string) ([]byte, error) {
	fd, err := d.open(lock, 0)
	if err != nil {
		return nil, err
	}
	block, err := dlmfs.ReadBlock(fd)
	if err != nil {
		err = fmt.Errorf("%s: %w", filepath.Join(d.dir, lock), err)
	}
	return block, errors.Join(err, unix.Close(fd), d.unlink(lock))
}

// isPresent reports whether another node caches its presence lock. The DLM then refuses a
// non-blocking request, without asking that node to release the lock.
func (d *domain) isPresent(node int) (bool, error) {
	lock := presenceLock(node)
	fd, err := d.open(lock, unix.O_NONBLOCK)
	// dlmfs reports a refused non-blocking request as ETXTBSY.
	if errors.Is(err, unix.ETXTBSY) {
		return true, d.unlink(lock)
	}
	if err != nil {
		return false, err
	}
	// The request was granted, so the node is absent. Unlink the lock, because
	// a copy cached here would make that node look present to the others.
	return false, errors.Join(unix.Close(fd), d.unlink(lock))
}

// leave leaves the domain, if it is joined.
func (d *domain) leave() error {
	if err := dlmfs.Leave(d.dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (d *domain) unlink(lock string) error { return dlmfs.Unlink(filepath.Join(d.dir, lock)) }

// Opening a lock fails with EAGAIN while another process of this node unlinks it.
const (
	unlinkPause    = 10 * time.Millisecond
	unlinkAttempts = 200
)

// open acquires an exclusive lock, and creates it if necessary.
func (d *domain) open(lock string, flags int) (int, error) {
	path := filepath.Join(d.dir, lock)
	var fd int
	var err error
	for range unlinkAttempts {
		fd, err = d.take(path, flags)
		if !errors.Is(err, unix.EAGAIN) {
			break
		}
		time.Sleep(unlinkPause)
	}
	if err != nil {
		return -1, &os.PathError{Op: "open", Path: path, Err: err}
	}
	return fd, nil
}

// take opens a lock file. Write access selects the exclusive level, and read access is for the value block.
func take(path string, flags int) (int, error) {
	name, err := unix.BytePtrFromString(path)
	if err != nil {
		return -1, err
	}
	fd, _, err := dlmfs.Take(unix.AT_FDCWD, name, unix.O_RDWR|flags)
	return fd, err
}

func onDLMFS(path string) (bool, error) {
	dir, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer dir.Close()
	magic, err := dlmfs.Type(int(dir.Fd()))
	if err != nil {
		err = &os.PathError{Op: "statfs", Path: path, Err: err}
	}
	return magic == dlmfs.Magic, err
}
