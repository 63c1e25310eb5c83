// SPDX-License-Identifier: Apache-2.0

package rootpath

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// TestJoinAgreesWithKernel compares Join with RESOLVE_IN_ROOT of openat2(2).
func TestJoinAgreesWithKernel(t *testing.T) {
	top := t.TempDir()
	fixture.Write(t, top, map[string]string{"image/a/b/file": ""})
	links := map[string]string{"absolute": "/a/b", "relative": "a/b", "above": "../../a/b", "chain": "absolute",
		"back": "absolute/../b", "top": "/", "loop": "/loop", "dangling": "/a/new", "../alias": "image"}
	for name, target := range links {
		if err := os.Symlink(target, filepath.Join(top, "image", name)); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(filepath.Join(top, "image"))
	for _, root := range []string{top + "/image", top + "/alias/", ".", "../image"} {
		for _, name := range []string{"absolute/file", "relative/file", "above/file", "chain/file", "back/new", "top/top/a/b/file", "loop", "loop/file", "dangling"} {
			path := Join(root, name)
			var got, want unix.Stat_t
			how := unix.OpenHow{Flags: unix.O_CREAT, Mode: 0o600, Resolve: unix.RESOLVE_IN_ROOT}
			fd, err := unix.Openat2(unix.AT_FDCWD, name, &how)
			for err == unix.EAGAIN { // another process has renamed a file meanwhile
				fd, err = unix.Openat2(unix.AT_FDCWD, name, &how)
			}
			if err == unix.ENOSYS {
				t.Skip("this kernel lacks openat2")
			}
			if err == nil {
				err = unix.Fstat(fd, &want)
				_ = unix.Close(fd)
			}
			if statErr := unix.Stat(path, &got); (err == nil) != (statErr == nil) || got.Ino != want.Ino {
				t.Errorf("Join(%q, %q) = %q: inode %d, %v; want %d, %v", root, name, path, got.Ino, statErr, want.Ino, err)
			}
		}
	}
	for _, name := range []string{"relative/file", "../outside"} {
		if got := Join(".", name); got != name {
			t.Errorf("%s has become %s", name, got)
		}
	}
	if temp := Join("../image", "top") + ".new"; !strings.HasPrefix(temp, "../image/") {
		t.Errorf("%s is outside the root", temp)
	}
}
