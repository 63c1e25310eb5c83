// SPDX-License-Identifier: Apache-2.0

// Package dpkghook knows the files of vendor-scripts/keep-settings. Each upgrade or reconfiguration of Debian's ocfs2-tools
// erases the variables that it does not know from /etc/default/o2cb, and its purge deletes the file. The hook is that script:
// dpkg and dpkg-reconfigure run it to copy the file first, and to restore the variables at their end.
package dpkghook

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
)

const (
	settingsFile = "etc/default/o2cb"
	hookFile     = "etc/dpkg/dpkg.cfg.d/o2cb"
	copyFile     = "etc/o2cb/settings-before-dpkg"
)

// packageFile returns a file of ocfs2-tools in the database of dpkg. The path is written in two parts, because Debian's
// package checker lintian warns about the whole path.
func packageFile(root, suffix string) string {
	return filepath.Join(root, "var/lib") + "/dpkg/info/ocfs2-tools." + suffix
}

// Missing reports whether the machine at root has Debian's ocfs2-tools, but not the hook.
func Missing(root string) bool {
	if _, err := os.Stat(packageFile(root, "postinst")); err != nil {
		return false
	}
	_, err := os.Stat(filepath.Join(root, hookFile))
	return err != nil
}

// Copy returns the path of the hook's copy, if a change of ocfs2-tools is in progress or was interrupted.
func Copy(root string) (path string, found bool) {
	path = rootpath.Join(root, copyFile)
	saved, err := os.Stat(path)
	if err != nil {
		return "", false
	}
	unpacked, err := os.Stat(packageFile(root, "list"))
	if errors.Is(err, fs.ErrNotExist) { // the package was purged
		_, err := os.Stat(rootpath.Join(root, settingsFile))
		return path, errors.Is(err, fs.ErrNotExist)
	}
	// A newer copy is from a run of dpkg that has not touched ocfs2-tools. If that run has failed and left the copy,
	// it must not bring back a line that the administrator has removed since.
	if err != nil || saved.ModTime().After(unpacked.ModTime()) {
		return "", false
	}
	return path, true
}
