// SPDX-License-Identifier: Apache-2.0

package access

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
)

// Restrict lets only its owner read a file that every user can read. It leaves any other file as it is, so an
// administrator can still give one to a group. A missing file is no error.
func Restrict(path string) error { return restrictIf(path, func(*os.File) bool { return true }) }

// RestrictDefinition is Restrict for the XML file of a guest, which may have the password of its console. It changes
// no file that does not define the guest, because a mistake in the table could name any file.
func RestrictDefinition(path, guest string) error {
	return restrictIf(path, func(f *os.File) bool {
		text, _ := io.ReadAll(io.LimitReader(f, guestlock.MaxDefinition)) // a part of the file does not parse
		d, err := guestlock.ParseDomain(text)
		return err == nil && d.Name == guest
	})
}

func restrictIf(path string, applies func(*os.File) bool) error {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0) // it could be a FIFO
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Mode()&0o004 == 0 || !applies(f) {
		return err
	}
	// A right to write stays, so that the check for untrusted files still reports it.
	return f.Chmod(info.Mode() &^ 0o055)
}
