// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/fstab"
	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// fstab returns the lines of /etc/fstab that can be OCFS2 volumes, and none if it cannot be read.
func (m *Manager) fstab() []fstab.Line {
	text, _ := textfile.Text(m.path(fstab.Path), fstab.MaxSize)
	return slices.DeleteFunc(fstab.Parse(text), func(l fstab.Line) bool { return !l.MayBeOCFS2() })
}

// udevProperty returns what udev has found on the disk with a device number, or "".
func (m *Manager) udevProperty(number, name string) string {
	text, _ := textfile.Text(m.path("run/udev/data/b"+number), 1<<20)
	_, rest, _ := strings.Cut("\n"+text, "\nE:"+name+"=")
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

// resolve follows the symbolic links in a mount point. It does not look into the given mounts, because they may hang.
func (m *Manager) resolve(path string, avoid []procfs.Mount) string {
	const maxLinks = 40 // path_resolution(7)
	done, rest := "/", strings.Split(path, "/")
	for links := 0; len(rest) > 0 && links < maxLinks; {
		next := filepath.Join(done, rest[0])
		rest = rest[1:]
		if next != "/" && slices.ContainsFunc(avoid, func(a procfs.Mount) bool { return a.Target == next }) {
			return filepath.Join(next, filepath.Join(rest...))
		}
		link, err := os.Readlink(m.path(next))
		if err != nil {
			done = next
			continue
		}
		if filepath.IsAbs(link) {
			done = "/"
		}
		rest = append(strings.Split(link, "/"), rest...)
		links++
	}
	return done
}
