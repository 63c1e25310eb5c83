// SPDX-License-Identifier: Apache-2.0

package fstab

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/procfs"
)

// Resolve follows the symbolic links in a mount point on the machine at root.
// It does not look into the given mounts, because they may hang.
func Resolve(root, path string, avoid []procfs.Mount) string {
	const maxLinks = 40 // path_resolution(7)
	done, rest := "/", strings.Split(path, "/")
	for links := 0; len(rest) > 0 && links < maxLinks; {
		next := filepath.Join(done, rest[0])
		rest = rest[1:]
		if next != "/" && slices.ContainsFunc(avoid, func(a procfs.Mount) bool { return a.Target == next }) {
			return filepath.Join(next, filepath.Join(rest...))
		}
		link, err := os.Readlink(filepath.Join(root, next))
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
