// SPDX-License-Identifier: Apache-2.0

// Package mounthelper finds the program that mount(8) runs for an OCFS2 volume, and the original
// helper of ocfs2-tools.
package mounthelper

import (
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// Name is the name of the helper.
const Name = "mount.ocfs2"

// Path is where mount(8) looks for the helper. It does not search PATH.
const Path = "/sbin/" + Name

// Original returns the path of the helper of ocfs2-tools on the machine at root, if this project's
// helper has taken its name. Otherwise it returns "".
func Original(root string) string {
	// Debian's package uses the first name where ocfs2-tools has its programs in /usr/sbin.
	for _, suffix := range []string{".usr.ocfs2-tools", ".ocfs2-tools"} {
		path := filepath.Join(root, Path+suffix)
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			return path
		}
	}
	return ""
}

// Unchecked reports whether mount(8) runs a helper other than this project's on the machine at root.
func Unchecked(root string) bool {
	target, err := filepath.EvalSymlinks(filepath.Join(root, Path))
	return err == nil && filepath.Base(target) != "o2cb_ctl"
}

// IsProcess reports whether a directory of /proc belongs to a running helper, ours or the original. Any user can give
// a process that name, so it must belong to root or to the caller.
func IsProcess(dir string) bool {
	var stat unix.Stat_t
	if !strings.HasPrefix(procfs.Command(dir), Name) || unix.Stat(dir, &stat) != nil {
		return false
	}
	return stat.Uid == 0 || stat.Uid == uint32(os.Geteuid())
}
