// SPDX-License-Identifier: Apache-2.0

package nbdserver

import (
	"errors"
	"io/fs"
	"os"
	"sync"
	"syscall"
	"time"
)

// This file checks whether the disk's path still names the open file.
//
// The server keeps its disk open. If a backup is moved to the image's path, the server still has the old
// file, and all writes to that file are lost at the next start.

// pathState describes what the path of a disk names now.
type pathState int

const (
	pathSame    pathState = iota // the open disk; also if that cannot be determined
	pathMissing                  // nothing
	pathOther                    // another file or device
)

func (d *Disk) statPath() pathState {
	named, err := os.Stat(d.file.Name())
	if errors.Is(err, fs.ErrNotExist) {
		return pathMissing
	}
	if err != nil {
		return pathSame
	}
	open, err := d.file.Stat()
	if err != nil {
		return pathSame
	}
	sameDevice := d.device && deviceNumber(open) == deviceNumber(named)
	if os.SameFile(open, named) || sameDevice {
		return pathSame
	}
	return pathOther
}

func deviceNumber(info fs.FileInfo) uint64 { return uint64(info.Sys().(*syscall.Stat_t).Rdev) }

// checkPath returns an error if a new client would get the wrong image. It does not refuse a block device,
// because udev can point a link to another path to the same disk.
func (d *Disk) checkPath() error {
	if !d.device && d.statPath() == pathOther {
		return errors.New("the image was replaced while the server ran; restart the server")
	}
	return nil
}

// pathWatch runs one look-up at a time, because a look-up can hang with the image's file system.
type pathWatch struct {
	mu      sync.Mutex    // guards the fields below
	running chan struct{} // closed at the end of the look-up; nil if none runs
	last    pathState
}

// Replaced reports whether the path names another disk now, or none. After the timeout it returns the last result.
func (d *Disk) Replaced(timeout time.Duration) bool {
	w := &d.watch
	w.mu.Lock()
	if w.running == nil {
		w.running = make(chan struct{})
		go func() {
			state := d.statPath()
			w.mu.Lock()
			defer w.mu.Unlock()
			close(w.running)
			w.running, w.last = nil, state
		}()
	}
	running := w.running
	w.mu.Unlock()
	select {
	case <-running:
	case <-time.After(timeout):
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.last != pathSame
}
