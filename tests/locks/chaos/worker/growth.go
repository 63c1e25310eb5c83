// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// A program has a few goroutines that use locks, so it needs a fixed number of threads and descriptors, whatever
// happens to other nodes. About 20 threads and 55 descriptors are usual. Work that piles up in each tick of the library
// exceeds these limits within three seconds.
const (
	maxThreads     = 70
	maxDescriptors = 120
)

const (
	threadsDir     = "/proc/self/task"
	descriptorsDir = "/proc/self/fd"
)

func countEntries(dir string) int {
	entries, _ := os.ReadDir(dir) // it fails only without a free descriptor, long after the limit was exceeded
	return len(entries)
}

// watchGrowth returns an error as soon as the program has too many threads or descriptors, and nil when ctx ends.
func watchGrowth(ctx context.Context) error {
	var threads, descriptors int
	for ; ctx.Err() == nil; time.Sleep(250 * time.Millisecond) {
		threads = max(threads, countEntries(threadsDir))
		descriptors = max(descriptors, countEntries(descriptorsDir))
		if threads > maxThreads || descriptors > maxDescriptors {
			return fmt.Errorf("the program has grown to %d threads and %d descriptors; the limits are %d and %d",
				threads, descriptors, maxThreads, maxDescriptors)
		}
	}
	fmt.Fprintf(os.Stderr, "at most %d threads and %d descriptors\n", threads, descriptors)
	return nil
}

// awaitDescriptors returns an error unless the program is soon back at the descriptors that it had before Join. That
// finds a leak which is too slow for watchGrowth.
func awaitDescriptors(before int) error {
	for began := time.Now(); countEntries(descriptorsDir) > before; time.Sleep(50 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			return fmt.Errorf("the program has %d descriptors after Close, and had %d before Join", countEntries(descriptorsDir), before)
		}
	}
	return nil
}

// holdBriefly keeps taking a lock that no other program uses, until ctx ends. The other goroutines soon wait for
// a dead node. This one continues, and so keeps the library's background work going.
func holdBriefly(ctx context.Context, d *libo2dlm.Domain, process uint32) error {
	for ; ctx.Err() == nil; time.Sleep(40 * time.Millisecond) {
		h, err := d.Lock(ctx, fmt.Sprint("own", process), libo2dlm.Exclusive)
		if err == nil {
			err = h.Release()
		}
		if err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}
