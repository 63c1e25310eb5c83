// SPDX-License-Identifier: Apache-2.0

package smallfile

import (
	"os"

	"golang.org/x/sys/unix"
)

// InMemory returns a file with a text that is on no disk, and vanishes when it is closed.
func InMemory(name string, text []byte) (*os.File, error) {
	fd, err := unix.MemfdCreate(name, unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	f := os.NewFile(uintptr(fd), name)
	if _, err = f.WriteAt(text, 0); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}
