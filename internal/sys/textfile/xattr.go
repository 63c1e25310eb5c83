// SPDX-License-Identifier: Apache-2.0

package textfile

import (
	"errors"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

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
	// Remove an inherited list, which could grant access that the old file did
	// not.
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
