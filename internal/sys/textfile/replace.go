// SPDX-License-Identifier: Apache-2.0

package textfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// newMode is the mode of a new file.
const newMode = 0o644

// Temporary files are called .NAME.DIGITS.tmp.
const tempSuffix = ".tmp"

func tempPrefix(target string) string { return "." + filepath.Base(target) + "." }

// removeStaleTemps removes the temporary files of killed editors. The caller holds the lock, so no
// save is in progress. Errors are ignored, because a leftover file is harmless.
func removeStaleTemps(target string) {
	dir := filepath.Dir(target)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return
	}
	for _, e := range entries {
		middle, ours := strings.CutPrefix(e.Name(), tempPrefix(target))
		digits, temporary := strings.CutSuffix(middle, tempSuffix)
		numbered := digits != "" && strings.Trim(digits, "0123456789") == ""
		isTempName := ours && temporary && numbered
		if isTempName && e.Type().IsRegular() {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// Replace replaces the file's content with text, or fails with ErrChanged if the file no longer
// matches was. It refuses a file that was not read completely. The error is an *Error.
//
// The text is written to a temporary file in the same directory, with the same owner, mode and
// extended attributes, and then synced and renamed. The replacement is therefore atomic, even
// across a power failure. A new file has mode 0644. Other hard links keep the old text.
func (l *Lock) Replace(was Snapshot, text string) error {
	// Only the beginning of the file was read. Saving would lose the rest.
	if len(was.Text) > was.Most {
		return &Error{Op: "write", Path: l.target,
			Err: fmt.Errorf("the file has more than the %d bytes that were read", was.Most)}
	}
	now, err := open(l.target, was.Most)
	if err != nil {
		return err
	}
	defer now.close()
	if now.There != was.There || now.Text != was.Text {
		return errChanged(l.target)
	}
	return now.replace(text)
}

func errChanged(path string) error {
	return &Error{Op: "write", Path: path, Err: ErrChanged, Mend: "check the file, and repeat the command"}
}

// replace atomically replaces the file with text.
func (o *opened) replace(text string) error {
	if err := checkReplaceable(o.Path); err != nil {
		return err
	}
	temp, err := o.writeTemp(text)
	if err != nil {
		return err
	}
	// A program that takes no lock, such as a text editor, may have saved the
	// file while the temporary one was written.
	if err := o.checkUnchanged(); err != nil {
		_ = os.Remove(temp)
		return err
	}
	if err := os.Rename(temp, o.Path); err != nil {
		_ = os.Remove(temp)
		return &Error{Op: "replace", Path: o.Path, Err: err}
	}
	if err := syncDirectory(filepath.Dir(o.Path)); err != nil {
		return &Error{Op: "write", Path: o.Path,
			Err: fmt.Errorf("the new text is in place, but may not survive a power cut: %w", err)}
	}
	return nil
}

// writeTemp writes text to a temporary file in the same directory, syncs it, and returns its
// path. On failure it removes that file.
func (o *opened) writeTemp(text string) (path string, err error) {
	temp, err := os.CreateTemp(filepath.Dir(o.Path), tempPrefix(o.Path)+"*"+tempSuffix)
	if err != nil {
		return "", &Error{Op: "write", Path: o.Path, Err: err}
	}
	defer func() {
		if err != nil {
			_ = temp.Close()
			_ = os.Remove(temp.Name())
			err = &Error{Op: "write", Path: temp.Name(), Err: err}
		}
	}()
	if _, err := temp.WriteString(text); err != nil {
		return "", err
	}
	if err := o.copyMetadata(temp); err != nil {
		return "", err
	}
	if err := temp.Sync(); err != nil {
		return "", err
	}
	return temp.Name(), temp.Close()
}

// copyMetadata gives the new file the owner, the mode and the extended attributes of the old one.
func (o *opened) copyMetadata(temp *os.File) error {
	if !o.There {
		return temp.Chmod(newMode)
	}
	fresh, err := temp.Stat()
	if err != nil {
		return err
	}
	was, is := o.info.Sys().(*syscall.Stat_t), fresh.Sys().(*syscall.Stat_t)
	if was.Uid != is.Uid || was.Gid != is.Gid {
		if err := temp.Chown(int(was.Uid), int(was.Gid)); err != nil {
			return err
		}
	}
	if err := temp.Chmod(o.info.Mode()); err != nil {
		return err
	}
	return copyAttributes(o.file, temp)
}

// checkUnchanged fails with ErrChanged if the file was modified or replaced since it was read. Call
// it just before the rename.
func (o *opened) checkUnchanged() error {
	now, err := os.Lstat(o.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && !o.There:
		return nil
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return &Error{Op: "write", Path: o.Path, Err: err}
	case err == nil && o.There && sameVersion(now, o.info):
		return nil
	}
	return errChanged(o.Path)
}

// sameVersion reports whether a and b describe the same file with the same time and size.
func sameVersion(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size()
}

// syncDirectory flushes the entries of a directory to disk.
func syncDirectory(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	if err := dir.Sync(); err != nil {
		_ = dir.Close()
		return err
	}
	return dir.Close()
}
