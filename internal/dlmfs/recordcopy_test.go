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
	c := RecordCopy{Dir: filepath.Join(run, "dlm"), DiskDir: filepath.Join(t.TempDir(), "o2cb", "once"), Domain: "cron", Lock: "job.once"}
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
		fixture.Must(t, MakeRecordDir(c.DiskDir))
		fixture.Must(t, plant(target, c.diskPath()))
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

func TestCopyAfterReboot(t *testing.T) {
	c := newCopy(t, t.TempDir())
	withoutDisk := c
	withoutDisk.DiskDir = ""
	reboot := func() { fixture.Must(t, os.Remove(c.path())) }
	want := func(when string, want []byte) {
		t.Helper()
		if block, _ := c.Load(); !bytes.Equal(block, want) {
			t.Errorf("%s: Load returned %q", when, block)
		}
	}
	first, second := bytes.Repeat([]byte{'1'}, BlockSize), bytes.Repeat([]byte{'2'}, BlockSize)
	c.Save(first)
	reboot()
	want("after a reboot", first)

	withoutDisk.Save(second)
	want("after a caller without access to the disk", second)
	c.Save(second)
	reboot()
	want("after the next caller and a reboot", second)

	c.Remove()
	want("after Remove", nil)
}

// A caller that cannot write to the disk still has a copy until the reboot.
func TestCopyWithoutDisk(t *testing.T) {
	c := newCopy(t, t.TempDir())
	c.DiskDir = filepath.Join(os.DevNull, "once")
	record := bytes.Repeat([]byte{'r'}, BlockSize)
	c.Save(record)
	if block, _ := c.Load(); !bytes.Equal(block, record) {
		t.Errorf("Load returned %q", block)
	}
}
