// SPDX-License-Identifier: Apache-2.0

// This file explains a failure in which the ended processes were replaced by new ones, usually by systemd. It only builds
// the advice in the message, and decides nothing.

package evict

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
)

// serviceOf returns the system service of systemd to which the process in a directory of proc(5) belongs, or "".
func serviceOf(dir string) (unit string) {
	// The file has a line for each hierarchy, such as "0::/system.slice/db.service". It is missing if the process has ended.
	_ = procfs.Lines(filepath.Join(dir, "cgroup"), func(line []byte) (readMore bool) {
		_, path, _ := strings.Cut(string(line), ":/")
		unit = serviceInPath(path)
		return unit == ""
	})
	return unit
}

// serviceInPath returns the system service in the path of a cgroup, or "".
func serviceInPath(path string) string {
	for name := range strings.SplitSeq(path, "/") {
		if strings.HasSuffix(name, ".slice") {
			continue
		}
		// Only the first name below the slices is from the system's manager. A unit chooses the names below its own
		// cgroup. user@.service is the manager of one account, and stopping it would end all of that account's services.
		if strings.HasSuffix(name, ".service") && !strings.HasPrefix(name, "user@") {
			return name
		}
		return ""
	}
	return ""
}

// describeRestarts says how to stop processes that have replaced the ended ones.
func describeRestarts(restarted []user) string {
	var all []string
	for _, u := range restarted {
		text := "stop what starts " + u.command
		if u.unit != "" {
			text = fmt.Sprintf("%s starts them (systemctl stop %s)", u.unit, shellword.Quote(u.unit))
		}
		if !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	return strings.Join(all, ", ")
}
