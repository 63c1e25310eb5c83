// SPDX-License-Identifier: Apache-2.0

// Package textfile replaces a small text file as a whole, so that no program ever reads half of
// it. Editors of one file take turns. A change that another program made in the meantime is
// never overwritten. After a power cut the file is the old or the new one.
//
//	path, err := textfile.Edit(ctx, path, most, func(was textfile.Snapshot) (string, error) {
//		return edited(was.Text), nil
//	})
//
// Do not use it for a file that programs append to, or that they keep open.
package textfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
)

// Snapshot is the content of a file at the time it was read.
type Snapshot struct {
	Path  string // symbolic links resolved
	Text  string // the content; Most+1 bytes if the file is too large
	There bool   // the file existed
	Most  int    // the size limit in bytes
}

// Read reads the regular file at target, a path returned by Resolve. A missing file is not an
// error. If the file has more than most bytes, Read returns the first most+1, so that the caller
// can detect it. The error is an *Error.
func Read(target string, most int) (Snapshot, error) {
	o, err := open(target, most)
	if err != nil {
		return Snapshot{}, err
	}
	o.close()
	return o.Snapshot, nil
}

// opened is a file that was read and is still open, for its owner, mode and attributes.
type opened struct {
	Snapshot
	info fs.FileInfo
	file *os.File // nil without a file
}

// open reads the file at target. The caller closes it.
func open(target string, most int) (*opened, error) {
	o := &opened{Snapshot: Snapshot{Path: target, Most: most}}
	// O_NONBLOCK: opening a FIFO would wait for its writer.
	file, err := os.OpenFile(target, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return o, nil
	}
	if err != nil {
		return nil, &Error{Op: "read", Path: target, Err: err}
	}
	o.file = file
	if err := o.read(); err != nil {
		o.close()
		return nil, &Error{Op: "read", Path: target, Err: err}
	}
	return o, nil
}

func (o *opened) read() error {
	info, err := o.file.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%w but %s", ErrNotRegular, kindOf(info.Mode()))
	}
	text, err := io.ReadAll(io.LimitReader(o.file, int64(o.Most)+1))
	if err != nil {
		return err
	}
	o.There = true
	o.info = info
	o.Text = string(text)
	return nil
}

// close closes the file; nothing was written through the descriptor.
func (o *opened) close() {
	if o.file != nil {
		_ = o.file.Close()
		o.file = nil
	}
}

func kindOf(mode fs.FileMode) string {
	switch {
	case mode.IsDir():
		return "a directory"
	case mode&fs.ModeNamedPipe != 0:
		return "a FIFO"
	case mode&fs.ModeSocket != 0:
		return "a socket"
	case mode&fs.ModeSymlink != 0:
		return "a symbolic link"
	}
	return "a device"
}

// Text resolves path and returns the text that Read finds there. The file must exist.
func Text(path string, most int) (string, error) {
	target, err := Resolve(path)
	if err != nil {
		return "", &Error{Op: "read", Path: path, Err: err}
	}
	src, err := Read(target, most)
	if err == nil && !src.There {
		err = &Error{Op: "read", Path: path, Err: syscall.ENOENT}
	}
	return src.Text, err
}
