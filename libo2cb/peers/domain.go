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
const DomainName = "o2cb-peers"

// errAbsent says that a node is not in the domain.
var errAbsent = errors.New("not in the domain")

// domain is the lock domain. Each of its methods can wait in the kernel for ever.
type domain struct {
	dir string
	// take takes a lock exclusively: flags are O_NONBLOCK or 0.
	take func(path string, flags int) (int, error)
	// isDLMFS reports whether a directory lies on dlmfs.
	isDLMFS func(path string) (bool, error)
}

// newDomain returns the domain below the mount point of a dlmfs.
func newDomain(mount string) *domain {
	return &domain{dir: filepath.Join(mount, DomainName), take: take, isDLMFS: onDLMFS}
}

func recordLock(node int) string   { return "node-" + strconv.Itoa(node) }
func fencingLock(node int) string  { return "fencing-" + strconv.Itoa(node) }
func presenceLock(node int) string { return "here-" + strconv.Itoa(node) }

// join joins the domain, or finds it joined.
func (d *domain) join() error {
	mount := filepath.Dir(d.dir)
	is, err := d.isDLMFS(mount)
	if err != nil {
		return err
	}
	if !is {
		return &os.PathError{Op: "join", Path: mount, Err: errors.New("not a dlmfs (o2cb_ctl load)")}
	}
	err = dlmfs.Retry(func() error { return unix.Mkdir(d.dir, 0o755) })
	if err != nil && !errors.Is(err, unix.EEXIST) {
		return &os.PathError{Op: "mkdir", Path: d.dir, Err: err}
	}
	return nil
}

// publish makes record the one of node, which is this one, and shows that it is
// here. In that order: a node that sees this one here may read its record.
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

// write makes data the value of a lock. What is there already is not written
// again: a write has to be fetched by all that have read the lock.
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
	here, err := d.isHere(node)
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

// isHere reports whether a node, not this one, keeps its presence lock: then a
// request that must not wait is refused, and its owner not even told of it.
func (d *domain) isHere(node int) (bool, error) {
	lock := presenceLock(node)
	fd, err := d.open(lock, unix.O_NONBLOCK)
	if errors.Is(err, unix.ETXTBSY) {
		return true, d.unlink(lock)
	}
	if err != nil {
		return false, err
	}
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

// A lock that another process of this node is just unlinking answers EAGAIN.
const (
	unlinkPause    = 10 * time.Millisecond
	unlinkAttempts = 200
)

// open opens a lock exclusively, which makes it if there is none.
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

// take opens a lock for writing, which is the exclusive level, and for
// reading, which the value needs.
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
