// SPDX-License-Identifier: Apache-2.0

package procfs

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/o2cb-go/o2cb/internal/shellword"
)

// Stopped returns what has stopped a process: "signal", "debugger", "cgroup", or "" if it runs.
// resume is the shell command that lets it continue.
func (f FS) Stopped(pid int) (cause, resume string) {
	// A thread in uninterruptible sleep keeps the state D. So look at all threads, and at
	// cgroup.freeze instead of cgroup.events, which waits for that thread.
	mounts, _ := f.Here("cgroup2")
	for dir := field(filepath.Join(f.Process(pid), "cgroup"), "0::"); len(mounts) > 0 && len(dir) > 1; dir = filepath.Dir(dir) {
		file := filepath.Join(mounts[0].Target, dir, "cgroup.freeze")
		if text, _ := head(f.Path(file)); string(text) == "1\n" {
			return "cgroup", "echo 0 >" + shellword.Quote(file)
		}
	}
	for _, thread := range (Program{PID: pid, fs: f}).Threads() {
		switch s, _ := ReadStat(thread); s.State {
		case "T":
			return "signal", fmt.Sprint("kill -CONT ", pid)
		case "t":
			if tracer := field(filepath.Join(thread, "status"), "TracerPid:"); tracer != "" && tracer != "0" { // kill 0 would end the user's shell
				return "debugger", "kill " + tracer
			}
		}
	}
	return "", ""
}

// field returns the rest of the first line of a file that has the prefix, or "".
func field(file, prefix string) string {
	text, _ := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, prefix); ok {
			return strings.TrimSpace(rest)
		}
	}
	return ""
}
