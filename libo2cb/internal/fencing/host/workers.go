// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"slices"
)

// Workers is a set of goroutines, one for each job. A job is the value that identifies what a goroutine watches, such
// as a disk's ID, a mount, a heartbeat region or another node. The map has the function that cancels each goroutine.
//
// The goroutines are cancelled and never waited for, because their disks may hang.
type Workers[Job comparable] map[Job]context.CancelFunc

// Match makes the set match jobs. It runs work in a new goroutine for each job that is not in the set, and cancels the
// goroutines of the jobs that are no longer listed. It returns the cancelled jobs. Calls must not overlap.
//
// A job stays in the set if its work returns early, so that work is not restarted.
func (w Workers[Job]) Match(ctx context.Context, jobs []Job, work func(context.Context, Job)) (cancelled []Job) {
	for job, cancel := range w {
		if !slices.Contains(jobs, job) {
			cancel()
			delete(w, job)
			cancelled = append(cancelled, job)
		}
	}
	for _, job := range jobs {
		if w[job] == nil {
			ctx, cancel := context.WithCancel(ctx)
			w[job] = cancel
			go work(ctx, job)
		}
	}
	return cancelled
}
