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

// Marks are the execute bits of a set's mode, which the kernel stores and ignores (semget(2)). They need no space on
// a disk, end with the set, and do not disturb the C programs.
type Marks uint32

const allMarks = 0o111

// MarksOf returns the marks of a set.
func MarksOf(id int) (Marks, error) {
	s, err := read(id)
	if err != nil {
		return 0, err
	}
	return Marks(s.mode & allMarks), nil
}

// SetMarks replaces the marks of a set.
func SetMarks(id int, marks Marks) error {
	s, err := read(id)
	if err != nil {
		return err
	}
	s.mode = s.mode&^allMarks | uint32(marks&allMarks)
	if _, _, errno := unix.Syscall6(unix.SYS_SEMCTL, uintptr(id), 0, setStat, uintptr(unsafe.Pointer(s)), 0, 0); errno != 0 {
		return failed("semctl", errno)
	}
	return nil
}

// ListedMarks returns the marks of the set with a key on the machine at root, or 0. It needs no privilege.
func ListedMarks(root string, key int32) Marks {
	text, _ := os.ReadFile(filepath.Join(root, "proc/sysvipc/sem"))
	for line := range strings.Lines(string(text)) {
		var listed, id int32
		var mode Marks
		if _, err := fmt.Sscanf(line, "%d %d %o", &listed, &id, &mode); err == nil && listed == key {
			return mode & allMarks
		}
	}
	return 0
}
