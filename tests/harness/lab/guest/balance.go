// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// balance moves a pinned guest that waits for its processor to an idle one. The host's scheduler cannot do that, and
// the busy guests of several tests often have the same processor. It never returns.
func balance(guest int, allowed unix.CPUSet) {
	for {
		idle, waited := idleTimes(), waitTime(guest)
		const interval = 500 * time.Millisecond
		time.Sleep(interval)
		if waitTime(guest)-waited > interval/5 {
			for processor, now := range idleTimes() {
				if allowed.IsSet(processor) && now-idle[processor] > interval/4 {
					moveGroup(guest, processor)
					break
				}
			}
		}
		time.Sleep(rand.N(2 * time.Second)) // so that the waiting guests do not all move at once
	}
}

// waitTime returns how long a guest has waited for a processor or for its turn. An unreadable figure counts as 0.
func waitTime(pid int) (waited time.Duration) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/schedstat", pid))
	var ran time.Duration
	_, _ = fmt.Sscan(string(text), &ran, &waited)
	if turns, err := os.Open(os.Getenv("O2CB_LAB_TURNS")); err == nil {
		defer turns.Close()
		const slots = 4096 // see preload/turns.c
		var slot [8]byte
		_, _ = turns.ReadAt(slot[:], int64(pid%slots*len(slot)))
		waited += time.Duration(binary.NativeEndian.Uint64(slot[:]))
	}
	return waited
}

// idleTimes returns how long each processor was idle, or did work of a low priority. See proc_stat(5).
func idleTimes() map[int]time.Duration {
	text, _ := os.ReadFile("/proc/stat") // without it, no guest moves
	times := map[int]time.Duration{}
	for line := range strings.Lines(string(text)) {
		var processor, user, nice, system, idle int
		if _, err := fmt.Sscanf(line, "cpu%d %d %d %d %d", &processor, &user, &nice, &system, &idle); err == nil && line[3] != ' ' {
			times[processor] = time.Duration(nice+idle) * 10 * time.Millisecond
		}
	}
	return times
}

// moveGroup pins all threads of a process group. Its leader comes first, because new processes inherit its processor.
func moveGroup(leader, processor int) {
	var set unix.CPUSet
	set.Set(processor)
	_ = unix.SchedSetaffinity(leader, &set) // each process can end at any time
	for _, pid := range numberedEntries("/proc") {
		if group, _ := unix.Getpgid(pid); group == leader {
			for _, thread := range numberedEntries(fmt.Sprintf("/proc/%d/task", pid)) {
				_ = unix.SchedSetaffinity(thread, &set)
			}
		}
	}
}

func numberedEntries(dir string) (numbers []int) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if n, err := strconv.Atoi(e.Name()); err == nil {
			numbers = append(numbers, n)
		}
	}
	return numbers
}
