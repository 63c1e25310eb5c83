// SPDX-License-Identifier: Apache-2.0

package procfs

import (
	"fmt"
	"path/filepath"
	"runtime"
)

// Overload returns why this machine is overloaded now, or "". Tasks that wait for a disk do not count, as they do in the
// load average: they may be a service that hangs.
func (f FS) Overload() string {
	var load, stalled float64
	var runnable int
	online, _ := filepath.Glob(f.Path("sys/devices/system/cpu/cpu*/topology")) // NumCPU has only those of this process
	text, _ := head(f.Path("proc/loadavg"))
	if _, _ = fmt.Sscanf(string(text), "%f %f %f %d", &load, &load, &load, &runnable); runnable > 4*max(len(online), runtime.NumCPU()) {
		return fmt.Sprintf("%d tasks compete for its processors", runnable)
	}
	text, _ = head(f.Path("proc/pressure/memory")) // not every kernel has it
	if _, _ = fmt.Sscanf(string(text), "some avg10=%f", &stalled); stalled >= 20 {
		return fmt.Sprintf("tasks wait for memory %.0f%% of the time", stalled)
	}
	return ""
}
