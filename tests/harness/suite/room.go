// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"time"
)

const (
	// always is how many tests run side by side on the busiest machine.
	always = 3
	// look is how long the machine is watched before another test starts: longer than a
	// node takes to boot, so that the one before has begun to work.
	look = time.Second
	// spareTime is the part of a processor that must have been idle meanwhile.
	spareTime = 0.15
	// With manyTests or more, moreSpareTime must have been idle. A guest that waits for a processor
	// still polls and beats, so one test too many adds to the work of all.
	manyTests     = 8
	moreSpareTime = 0.4
	// spareMemory is what the nodes of one more test may take, in bytes.
	spareMemory = 2 << 30
)

// slowCall is the time of a system call above which a host counts as slow. Mitigations for old processors cause that.
const slowCall = 400 * time.Nanosecond

// slowness is how many times its recorded cost a test needs on a slow host. Each call of a guest takes several of the host.
var slowness = cost{seconds: 1.3, processor: 2.7}

// isSlowHost times a system call.
func isSlowHost() bool {
	const calls = 100
	quickest := time.Hour
	for range 100 {
		began := time.Now()
		for range calls {
			os.Getppid()
		}
		quickest = min(quickest, time.Since(began)/calls)
	}
	return quickest > slowCall
}

// plannedProcessors returns how many processors the recorded costs may fill. On a slow host the plan is a little more
// generous than slowness allows, because room checks the real load. But room misses tests that first wait and then
// compute, and guests that compete need more time for the same work.
func plannedProcessors() float64 {
	if isSlowHost() {
		return 0.55 * float64(runtime.GOMAXPROCS(0))
	}
	return float64(runtime.GOMAXPROCS(0))
}

// room judges whether this machine has room for one more test. Most tests wait for
// heartbeats most of the time, but not all at once: their number is no measure.
type room struct {
	since time.Time
	idle  time.Duration // of all processors together, at that time
}

// left reports whether there has been room beside the running tests since the last look.
func (r *room) left(running int) bool {
	took := time.Since(r.since)
	if took < look {
		return false
	}
	idle, err := idleTime("/proc/stat")
	if err != nil {
		return false // a machine that does not say runs the tests that always run
	}
	spare := (idle - r.idle).Seconds() / took.Seconds()
	r.since, r.idle = time.Now(), idle
	memory, err := availableMemory("/proc/meminfo")
	wanted := spareTime
	if running >= manyTests {
		wanted = moreSpareTime
	}
	return spare >= wanted && err == nil && memory >= spareMemory
}

// idleTime returns how long the processors were idle since the machine started, or did
// work that gives way to any other (proc_stat(5): user, nice, system, idle, iowait).
func idleTime(file string) (time.Duration, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}
	var user, nice, system, idle, waiting int64
	if _, err := fmt.Sscanf(string(text), "cpu %d %d %d %d %d", &user, &nice, &system, &idle, &waiting); err != nil {
		return 0, fmt.Errorf("%s: %w", file, err)
	}
	const tick = 10 * time.Millisecond // USER_HZ is 100
	return time.Duration(nice+idle+waiting) * tick, nil
}

// availableMemory returns how many bytes programs can still have (proc_meminfo(5)).
func availableMemory(file string) (int64, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}
	_, rest, _ := bytes.Cut(text, []byte("MemAvailable:"))
	var kilobytes int64
	if _, err := fmt.Sscan(string(rest), &kilobytes); err != nil {
		return 0, fmt.Errorf("%s: MemAvailable: %w", file, err)
	}
	return kilobytes << 10, nil
}
