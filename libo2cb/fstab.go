// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/fstab"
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
