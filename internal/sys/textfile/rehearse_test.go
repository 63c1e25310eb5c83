// SPDX-License-Identifier: Apache-2.0

package textfile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestRehearse(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "cluster.conf")
	link := filepath.Join(dir, "link")
	if err := errors.Join(os.WriteFile(path, []byte("text"), 0o600), os.Symlink(path, link)); err != nil {
		t.Fatal(err)
	}
	for _, p := range []string{path, link, filepath.Join(dir, "new"), filepath.Join(dir, "no", "folder", "yet")} {
		if err := Rehearse(p); err != nil {
			t.Errorf("%s: %v", p, err)
		}
	}
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != 2 {
		t.Errorf("left behind: %v, %v", entries, err)
	}
	// A mount point, which /proc is as well as a file that a container binds.
	if err := Rehearse("/proc"); !errors.Is(err, unix.EBUSY) || !strings.Contains(err.Error(), "mount point") {
		t.Errorf("a mount point: %v", err)
	}
	if err := Rehearse("/proc/self/no-such-file"); err == nil {
		t.Error("a file in /proc could be made")
	}
}
