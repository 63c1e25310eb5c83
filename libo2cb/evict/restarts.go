// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/internal/shellword"
)

// serviceOf returns the system service of systemd to which the process in a directory of proc(5) belongs, or "".
func serviceOf(dir string) (unit string) {
	_ = procfs.Lines(filepath.Join(dir, "cgroup"), func(line []byte) bool { // the process may have ended
		_, path, _ := strings.Cut(string(line), ":/")
		for name := range strings.SplitSeq(path, "/") {
			if strings.HasSuffix(name, ".service") && !strings.HasPrefix(name, "user@") {
				unit = name
			}
			if !strings.HasSuffix(name, ".slice") { // a unit chooses the names below its own cgroup
				break
			}
		}
		return unit == ""
	})
	return unit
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
