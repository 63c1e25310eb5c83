// SPDX-License-Identifier: Apache-2.0

package threadlimit

import (
	"math"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// limit is a limit of threads that applies to this process.
type limit struct {
	max, used int    // the limit, and the threads that count against it now
	setting   string // how to raise it; follows the word "raise" in an error
}

// allows returns how many blocking calls fit below the limit. calls and threads are the process's current
// numbers.
//
// The process's share is the free threads plus its own, and the result never exceeds that. Within the share,
// the larger of two numbers applies:
//
//   - The current calls plus half of the free threads. Only half, because a call can need a second thread to
//     create its file.
//   - Half of the share, even if no thread is free. The Go runtime keeps the threads of past calls and reuses
//     them, but they count as used.
func (l limit) allows(calls, threads int) int {
	reserve := l.max/8 + min(runtime.GOMAXPROCS(0), l.max/8) // for the rest of the program
	free := l.max - reserve - l.used
	share := free + threads
	return min(share, max(share/2, calls+free/2))
}

// runtimeLimit returns the Go runtime's limit, which can be read only by replacing it.
func runtimeLimit() int {
	most := debug.SetMaxThreads(math.MaxInt32)
	if meanwhile := debug.SetMaxThreads(most); meanwhile != math.MaxInt32 { // the program has just set it
		most = meanwhile
		debug.SetMaxThreads(most)
	}
	return most
}

// readLimits returns the number of this process's threads, and the limits that it can read. It returns 0 and
// nil if /proc is not readable.
func readLimits() (threads int, limits []limit) {
	status, _ := smallfile.Read("/proc/self/status")
	_, rest, _ := strings.Cut(status, "\nThreads:\t")
	number, _, _ := strings.Cut(rest, "\n")
	threads, err := strconv.Atoi(number)
	if err != nil {
		return 0, nil
	}
	limits = cgroupLimits("/")
	var user unix.Rlimit // the user's other processes count too, but the kernel does not show their sum
	if os.Getuid() != 0 && unix.Getrlimit(unix.RLIMIT_NPROC, &user) == nil && user.Cur < math.MaxInt32 {
		limits = append(limits, limit{int(user.Cur), threads, "ulimit -u, or LimitNPROC= of its unit"})
	}
	return threads, append(limits, limit{runtimeLimit(), threads, "it with debug.SetMaxThreads"})
}

// cgroupLimits returns the limits of this process's cgroup and of its visible ancestors. See cgroups(7).
func cgroupLimits(root string) (limits []limit) {
	groups, _ := smallfile.Read(filepath.Join(root, "proc/self/cgroup")) // a kernel may have none
	for line := range strings.SplitSeq(groups, "\n") {
		// A line is ID:CONTROLLER:PATH. The controller is empty for cgroup v2, and "pids" for the limit of
		// cgroup v1.
		_, line, _ = strings.Cut(line, ":")
		controller, group, _ := strings.Cut(line, ":")
		if controller != "" && controller != "pids" || !filepath.IsAbs(group) {
			continue
		}
		// Walk from the process's cgroup up to and including "/".
		for isTop := false; !isTop; isTop, group = group == "/", filepath.Dir(group) {
			dir := filepath.Join(root, "sys/fs/cgroup", controller, group)
			if most := readNumber(dir, "pids.max"); most > 0 {
				limits = append(limits, limit{most, readNumber(dir, "pids.current"),
					"TasksMax= of its unit, or the pids-limit of its container"})
			}
		}
	}
	return limits
}

// readNumber returns the number in a file of a cgroup. It returns 0 for a missing file, and for "max", which
// means no limit.
func readNumber(dir, name string) int {
	text, _ := smallfile.Read(filepath.Join(dir, name))
	n, _ := strconv.Atoi(text)
	return n
}
