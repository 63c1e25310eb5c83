// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// The product trusts only root's files (docs/security.md). These are the places where it looks, and
// where the tests keep the programs that it runs.
var (
	// systemPaths are on the host. GitHub's runners let all users write to some of them.
	systemPaths = []string{"etc/default", "etc/sysconfig", "etc/fstab", "usr/bin", "usr/sbin", "usr/lib", "usr/local/bin", "usr/local/sbin",
		"var/lib", "var/log", "opt", "srv", "mnt"}
	// packageTrees are below the unpacked packages, with all their contents.
	packageTrees = []string{"etc", "bin", "sbin", "usr/bin", "usr/sbin", "var"}
	// repositoryTrees are below the repository, with all their contents.
	repositoryTrees = []string{"bin", ".cache/agents/usr/lib/ocf"}
)

// untrusted lists those of these files that a guest would see as another user's, or as writable by
// other users. The list is empty for root in a clone with the usual modes. A guest with a userland of its
// own sees only the repository.
func untrusted(repository string, p packages, userland bool) (paths []string) {
	add := func(path, guestPath string) {
		if info, err := os.Lstat(path); err == nil && othersCanChange(info) {
			paths = append(paths, guestPath)
		}
	}
	// addBelow includes the folders between root and the name.
	addBelow := func(root, guestRoot, name string, contents bool) {
		for dir := name; dir != "."; dir = filepath.Dir(dir) {
			add(filepath.Join(root, dir), filepath.Join(guestRoot, dir))
		}
		if top := filepath.Join(root, name); contents {
			// A missing tree was not needed so far.
			_ = filepath.WalkDir(top, func(path string, _ fs.DirEntry, err error) error {
				if err == nil && path != top {
					add(path, filepath.Join(guestRoot, name, path[len(top):]))
				}
				return nil
			})
		}
	}
	for _, name := range repositoryTrees {
		addBelow("/", "/", filepath.Join(repository, name)[1:], true)
	}
	if userland {
		return paths
	}
	for _, name := range systemPaths {
		addBelow("/", "/", name, false)
		if p.dir != "" {
			addBelow(p.dir, "/", name, false)
		}
	}
	for _, name := range packageTrees {
		if p.dir != "" {
			addBelow(p.dir, "/", name, true)
		}
	}
	return paths
}

// othersCanChange accepts links and sticky folders of root, whatever their mode.
func othersCanChange(info fs.FileInfo) bool {
	return info.Sys().(*syscall.Stat_t).Uid != 0 || info.Mode()&0o022 != 0 && info.Mode()&(fs.ModeSymlink|fs.ModeSticky) == 0
}
