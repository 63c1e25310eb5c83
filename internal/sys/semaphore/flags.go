// SPDX-License-Identifier: Apache-2.0

package semaphore

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Flags are the execute bits of a set's mode, which the kernel stores and ignores (semget(2)). They need no space on
// a disk, end with the set, and do not disturb the C programs.
type Flags uint32

const allFlags = 0o111

// FlagsOf returns the flags of a set.
func FlagsOf(id int) (Flags, error) {
	s, err := read(id)
	if err != nil {
		return 0, err
	}
	return Flags(s.mode & allFlags), nil
}

// SetFlags replaces the flags of a set.
func SetFlags(id int, flags Flags) error {
	s, err := read(id)
	if err != nil {
		return err
	}
	s.mode = s.mode&^allFlags | uint32(flags&allFlags)
	if _, _, errno := unix.Syscall6(unix.SYS_SEMCTL, uintptr(id), 0, setStat, uintptr(unsafe.Pointer(s)), 0, 0); errno != 0 {
		return failed("semctl", errno)
	}
	return nil
}

// ListedFlags returns the flags of the set with a key on the machine at root, or 0. It needs no privilege.
func ListedFlags(root string, key int32) Flags {
	text, _ := os.ReadFile(filepath.Join(root, "proc/sysvipc/sem"))
	for line := range strings.Lines(string(text)) {
		var listed, id int32
		var mode Flags
		if _, err := fmt.Sscanf(line, "%d %d %o", &listed, &id, &mode); err == nil && listed == key {
			return mode & allFlags
		}
	}
	return 0
}
