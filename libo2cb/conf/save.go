// SPDX-License-Identifier: Apache-2.0

package conf

import (
	"context"
	"errors"
	"fmt"

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
)

// Reasons why a save fails. They are wrapped in an *Error.
var (
	// ErrChanged means that the file has changed since it was read.
	ErrChanged = textfile.ErrChanged
	// ErrLocked means that another program is editing the file and did not finish in time.
	ErrLocked = textfile.ErrLocked
	// ErrTooLarge means that the text exceeds MaxSize, so it could not be loaded again.
	ErrTooLarge = errors.New("the file would be larger than a cluster.conf may be")
	// ErrNotLoaded means that a File comes from Parse and has no path.
	ErrNotLoaded = errors.New("the text was not read from a file")
)

// LockWait is how long a save waits for another editor when its context has no deadline.
const LockWait = textfile.Wait

// Edit changes the file at path: it locks and loads the file, calls edit, and checks and saves the
// result. Edits of one file are serialized across goroutines and processes, so none is lost. If
// edit does not change the text, nothing is written.
//
// The result must be free of errors, except for permissible ones that the file already had.
// Otherwise Edit returns an *InvalidError and writes nothing. An error from edit is returned
// unchanged. The function edit runs with the lock held, so it must not call Save or Edit for the
// same file. See Save for further details.
func Edit(ctx context.Context, path string, edit func(*File) error) error {
	return change(ctx, path, edit, func(before, after Findings) error {
		return after.ErrSince(before)
	})
}

// EditPermissive is like Edit, but also accepts errors that both the C tools and the kernel
// tolerate, such as a cluster name with a dot.
func EditPermissive(ctx context.Context, path string, edit func(*File) error) error {
	return change(ctx, path, edit, func(_, after Findings) error {
		return after.ErrPermissive()
	})
}

// Preview returns the text of the file at path before and after an Edit. It writes nothing and takes no lock.
func Preview(path string, edit func(*File) error) (before, after []byte, err error) {
	f, findings, err := Load(path)
	if err != nil {
		return nil, nil, err
	}
	before = f.Bytes()
	if err := edit(f); err != nil {
		return nil, nil, err
	}
	return before, f.Bytes(), f.findings.ErrSince(findings)
}

// FormatFile converts the file at path to its canonical form (see Format), saving it as Edit does.
// It refuses the same files as Format, with an *InvalidError. It accepts other errors, because the
// meaning does not change.
func FormatFile(ctx context.Context, path string) error {
	return change(ctx, path, (*File).Format, func(_, _ Findings) error { return nil })
}

// Save writes the file back to the path from which it was loaded, following symbolic links, if its
// text has changed. It fails with ErrChanged if the file on disk has changed since then, and with
// an *InvalidError if the text has errors that are not permissible. It fails with ErrLocked if
// another editor does not finish before ctx ends, or within LockWait if ctx has no deadline.
//
// The text is written to a temporary file in the same directory, with the same owner, mode and
// extended attributes, and then synced and renamed. The replacement is therefore atomic, even
// across a power failure. A new file has mode 0644, and a missing last directory is created with
// mode 0755. The lock file, .NAME.lock, stays next to the file. Other hard links keep the old text.
func (f *File) Save(ctx context.Context) error {
	if f.loaded == nil {
		return &Error{Op: "write", Path: f.name, Err: ErrNotLoaded}
	}
	if f.source == f.loaded.Text {
		return nil
	}
	if err := f.findings.ErrPermissive(); err != nil {
		return err
	}
	lock, err := textfile.Acquire(ctx, f.loaded.Path)
	if err != nil {
		return err
	}
	defer lock.Release()
	return f.replace(lock)
}

// change is Edit with the check that the result must pass.
func change(ctx context.Context, path string, edit func(*File) error, check func(before, after Findings) error) error {
	target, err := textfile.Resolve(path)
	if err != nil {
		return &Error{Op: "read", Path: path, Err: err}
	}
	lock, err := textfile.Acquire(ctx, target)
	if err != nil {
		return err
	}
	defer lock.Release()
	f, err := load(path, target)
	if err != nil {
		return err
	}
	before := f.findings
	if err := edit(f); err != nil {
		return err
	}
	if f.source == f.loaded.Text {
		return nil
	}
	if err := check(before, f.findings); err != nil {
		return err
	}
	return f.replace(lock)
}

func errTooLarge(f *File) error {
	return fmt.Errorf("%w: %d bytes, at most %d", ErrTooLarge, len(f.source), MaxSize)
}

// replace writes the text over the file on disk if that is still the one that was loaded.
func (f *File) replace(lock *textfile.Lock) error {
	if len(f.source) > MaxSize {
		return &Error{Op: "write", Path: f.loaded.Path, Err: errTooLarge(f)}
	}
	if err := lock.Replace(*f.loaded, f.source); err != nil {
		return err
	}
	saved := *f.loaded
	saved.Text, saved.There = f.source, true
	f.loaded = &saved // the next Save compares the file with this
	return nil
}
