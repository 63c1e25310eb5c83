// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"slices"
)

// Workers are goroutines, one for each job. They are cancelled and never waited for, because their disks may hang.
type Workers[Job comparable] map[Job]context.CancelFunc

// Match starts a goroutine for each of the jobs that has none, and cancels the goroutines of all other jobs.
// It returns the cancelled jobs. Calls must not overlap.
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
