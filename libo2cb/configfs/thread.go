// SPDX-License-Identifier: Apache-2.0

package configfs

import (
	"math/bits"
	"runtime"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// A region whose start failed or was interrupted has no device. Its thread exits
// at the next heartbeat, up to two seconds later. Until then removing the region
// is safe: the kernel stops the thread and waits for it. Afterwards an older kernel
// stops it once more through a pointer to freed memory, which brings the machine down
// (seen on 6.1; o2hb_heartbeat_group_drop_item in fs/ocfs2/cluster/heartbeat.c).

// removable reports whether it is safe to remove a region that has no device. pid is the value of
// its pid attribute. That thread may have exited and its number been reused, so its name is
// checked.
func removable(root, region, pid string) bool {
	if pid == "" {
		return stopsFailedStarts(root)
	}
	thread, err := strconv.Atoi(pid)
	return err == nil && isThreadName(procfs.Command(procfs.New(root).Process(thread)), region)
}

// withThreadPreempted calls f while keeping the thread pid from running: it binds both to one
// processor, and gives f a higher priority. Otherwise, on a busy machine, the thread can exit
// between f's check and its removal of the region, which crashes the kernel. f is called even if
// the scheduling cannot be changed. It leaves an unrelated process with that number alone.
func withThreadPreempted(root, region, pid string, f func() error) error {
	thread, err := strconv.Atoi(pid)
	if err != nil || !removable(root, region, pid) {
		return f()
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	// Bind both threads to the first processor that this thread may use. In
	// these system calls, PID 0 means the calling thread.
	var oldAffinity unix.CPUSet
	if unix.SchedGetaffinity(0, &oldAffinity) != nil {
		return f()
	}
	for cpu := range len(oldAffinity) * bits.UintSize {
		if !oldAffinity.IsSet(cpu) {
			continue
		}
		var one unix.CPUSet
		one.Set(cpu)
		// A container may see the thread in the host's /proc, but its system calls use its own PIDs.
		if procfs.New(root).HasHostPIDs() && unix.SchedSetaffinity(thread, &one) == nil && unix.SchedSetaffinity(0, &one) == nil {
			defer func() { _ = unix.SchedSetaffinity(0, &oldAffinity) }()
		}
		break
	}
	// Even the lowest real-time priority runs before all ordinary threads.
	if before, err := unix.SchedGetAttr(0, 0); err == nil {
		realtime := unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_FIFO, Priority: 1}
		if unix.SchedSetAttr(0, &realtime, 0) == nil {
			defer func() { _ = unix.SchedSetAttr(0, before, 0) }()
		}
	}
	return f()
}

// isThreadName reports whether name is that of a region's kernel thread (o2hb_region_dev_store). Before Linux 5.17,
// /proc truncates it to TASK_COMM_LEN (include/linux/sched.h).
func isThreadName(name, region string) bool {
	full := "o2hb-" + region
	return name == full || name == full[:min(len(full), 15)]
}

// kthreadd is the parent of all threads of the kernel, and of no process (rest_init in
// init/main.c).
const kthreadd = 2

// findThreads returns the PIDs of the regions' threads, by region. It omits a region that has none. It checks the
// parent too, because any process can take such a name.
func findThreads(root string, regions []string) (map[string]int, error) {
	proc := procfs.New(root)
	pids, err := proc.Pids()
	found := map[string]int{}
	for _, pid := range slices.Backward(pids) { // each mount looks for a thread that has just started
		name := procfs.Command(proc.Process(pid))
		for _, region := range regions {
			if found[region] != 0 || !isThreadName(name, region) {
				continue
			}
			if s, err := procfs.ReadStat(proc.Process(pid)); err == nil && s.Parent == kthreadd {
				found[region] = pid
			}
		}
		if len(found) == len(regions) {
			return found, nil
		}
	}
	return found, err
}
