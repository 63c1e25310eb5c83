// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func newCopy(t *testing.T, run string) RecordCopy {
	c := RecordCopy{Dir: filepath.Join(run, "dlm"), Domain: "cron", Lock: "job.once"}
	fixture.Must(t, os.MkdirAll(c.Dir, 0o755))
	return c
}

func TestCopyMode(t *testing.T) {
	for dirMode, want := range map[uint32]os.FileMode{0o755: 0o600, SharedDirMode: SharedFileMode} {
		c := newCopy(t, t.TempDir())
		fixture.Must(t, unix.Chmod(c.Dir, dirMode))
		c.Save(make([]byte, BlockSize))
		info, err := os.Stat(c.path())
		fixture.Must(t, err)
		if info.Mode() != want {
			t.Errorf("in a directory with the mode %o: %v, want %v", dirMode, info.Mode(), want)
		}
	}
}

// A member of the lock group can put anything in the place of a copy.
func TestCopyUsesNoOtherFile(t *testing.T) {
	for name, plant := range map[string]func(target, path string) error{
		"symbolic link": os.Symlink,
		"hard link":     os.Link,
		"FIFO":          func(_, path string) error { return unix.Mkfifo(path, 0o600) },
	} {
		run := t.TempDir()
		c := newCopy(t, run)
		target := filepath.Join(run, "other")
		content := bytes.Repeat([]byte{'s'}, BlockSize+savedAtSize+len(c.key()))
		fixture.File(t, target, string(content))
		fixture.Must(t, plant(target, c.path()))
		if block, _ := c.Load(); block != nil {
			t.Errorf("%s: Load returned %q", name, block)
		}
		record := bytes.Repeat([]byte{'r'}, BlockSize)
		c.Save(record)
		if got, err := os.ReadFile(target); err != nil || !bytes.Equal(got, content) {
			t.Errorf("%s: Save changed the other file to %q, %v", name, got, err)
		}
		if block, _ := c.Load(); !bytes.Equal(block, record) {
			t.Errorf("%s: after Save, Load returned %q", name, block)
		}
	}
}
