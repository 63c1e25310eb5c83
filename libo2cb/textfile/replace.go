// SPDX-License-Identifier: Apache-2.0

package textfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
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
	return &Error{Op: "write", Path: path, Err: ErrChanged, Mend: "look at it and repeat the edit"}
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

// accessList is the attribute that holds the access control list. A new file inherits one if its
// directory has a default list. See acl(5).
const accessList = "system.posix_acl_access"

// copyAttributes copies the extended attributes, such as the SELinux label and the access control
// list. It skips security.ima and security.evm, which sign the old content, and
// security.capability, which applies only to programs.
func copyAttributes(from, to *os.File) error {
	names, err := attributeList(from)
	if err != nil {
		return err
	}
	if !slices.Contains(names, accessList) {
		if err := removeAttribute(to, accessList); err != nil {
			return err
		}
	}
	for _, name := range names {
		if slices.Contains([]string{"security.ima", "security.evm", "security.capability"}, name) {
			continue
		}
		value, err := attributeOf(from, name)
		if err != nil {
			return &Error{Op: "read attribute " + name, Path: from.Name(), Err: err}
		}
		if has, err := attributeOf(to, name); err == nil && string(has) == string(value) {
			continue
		}
		if err := unix.Fsetxattr(int(to.Fd()), name, value, 0); err != nil {
			return &Error{Op: "set attribute " + name, Path: to.Name(), Err: err}
		}
	}
	return nil
}

// removeAttribute removes an extended attribute if the file has it. It does not change the mode.
func removeAttribute(f *os.File, name string) error {
	names, err := attributeList(f)
	if err != nil || !slices.Contains(names, name) {
		return err
	}
	if err := unix.Fremovexattr(int(f.Fd()), name); err != nil {
		return &Error{Op: "remove attribute " + name, Path: f.Name(), Err: err}
	}
	return nil
}

// attributeList returns the names of a file's extended attributes, or nil if the file system does
// not support them.
func attributeList(f *os.File) ([]string, error) {
	list, err := readSized(func(buf []byte) (int, error) { return unix.Flistxattr(int(f.Fd()), buf) })
	if errors.Is(err, unix.ENOTSUP) {
		return nil, nil
	}
	if err != nil {
		return nil, &Error{Op: "list attributes", Path: f.Name(), Err: err}
	}
	return strings.FieldsFunc(string(list), func(r rune) bool { return r == 0 }), nil
}

func attributeOf(f *os.File, name string) ([]byte, error) {
	return readSized(func(buf []byte) (int, error) { return unix.Fgetxattr(int(f.Fd()), name, buf) })
}

// readSized calls get once for the size of a value, and then for the value. It retries if the value
// grew in between.
func readSized(get func([]byte) (int, error)) ([]byte, error) {
	for {
		n, err := get(nil)
		if err != nil || n == 0 {
			return nil, err
		}
		buf := make([]byte, n)
		n, err = get(buf)
		if !errors.Is(err, unix.ERANGE) {
			return buf[:max(n, 0)], err
		}
	}
}
