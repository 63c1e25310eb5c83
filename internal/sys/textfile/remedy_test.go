// SPDX-License-Identifier: Apache-2.0

package textfile

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// What is wrong with the disk or the process, and not with the file, is named with its knob.
func TestErrorsNameTheDisk(t *testing.T) {
	path := filepath.Join(t.TempDir(), "missing", "cluster.conf")
	for errno, says := range map[unix.Errno]string{
		unix.EROFS:  "mount -o remount,rw /",
		unix.ENOSPC: "df /",
		unix.EDQUOT: "quota",
		unix.EMFILE: "ulimit -n",
		unix.ENFILE: "fs.file-max",
	} {
		err := error(&Error{Op: "lock", Path: path, Err: errno})
		if !errors.Is(err, errno) || !strings.Contains(err.Error(), says) || !strings.Contains(err.Error(), path) {
			t.Errorf("%v: %q, want %q", errno, err, says)
		}
	}
	if got := mountPoint("/proc/sys/kernel/x"); !strings.HasPrefix(got, "/proc") {
		t.Errorf("/proc/sys is on %s", got)
	}
	if err := (&Error{Op: "read", Path: path, Err: unix.EISDIR}); strings.Count(err.Error(), ":") != 1 {
		t.Errorf("an errno about the file got a remedy: %v", err)
	}
}
