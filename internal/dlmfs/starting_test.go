// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/fixture"
)

func TestStartingMark(t *testing.T) {
	root := t.TempDir()
	fixture.Write(t, root, map[string]string{startingFile: ""})
	first, second := MarkStarting(root), MarkStarting(root)
	first()
	if !IsStarting(root) {
		t.Error("the mark has ended with the first of two starts")
	}
	second()

	reader, err := os.Open(filepath.Join(root, startingFile))
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if err := unix.FcntlFlock(reader.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK}); err != nil {
		t.Fatal(err)
	}
	defer MarkStarting(root)() // a user's lock must not block a start
	if IsStarting(root) {
		t.Error("a user's lock blocks the joins")
	}
}
