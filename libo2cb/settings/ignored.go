// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"slices"

	"golang.org/x/sys/unix"
)

// IgnoresChange reports whether /etc/default/o2cb below root has a change that has no effect, because
// /etc/sysconfig/o2cb is used. s are the settings from [LoadMachine], whose finding [CodeUnreadFile] has the values.
//
// The files also differ after an edit of the file in use. So a value that Debian's ocfs2-tools installs counts as a
// change only if the ignored file was written last.
func (s *Settings) IgnoresChange(root string) bool {
	path, err := Path(root)
	if err != nil {
		return false
	}
	other, second, differing := ignoredFile(root, path, s)
	if len(differing) == 0 {
		return false
	}
	// installed holds the values that the package ocfs2-tools writes. Any other
	// value was chosen by an administrator.
	installed := &Settings{BootCluster: "ocfs2"}
	isChosen := func(name string) bool { return second.value(name) != installed.value(name) }
	return slices.ContainsFunc(differing, isChosen) || changeTime(other) >= changeTime(path)
}

// changeTime returns the ctime of a file in nanoseconds, or 0. Tools such as rsync preserve an old mtime.
func changeTime(path string) int64 {
	var stat unix.Stat_t
	if unix.Stat(path, &stat) != nil {
		return 0
	}
	return stat.Ctim.Nano()
}
