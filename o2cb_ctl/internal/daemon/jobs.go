// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"strings"
	"time"
)

// ListJobs returns the output of systemctl list-jobs.
func ListJobs(limit time.Duration) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return ListJobsContext(ctx)
}

// ListJobsContext is like ListJobs, with a context in place of the time limit.
func ListJobsContext(ctx context.Context) ([]byte, error) {
	return Systemctl(ctx, "list-jobs", "--no-legend", "--full").Output()
}

// Job is systemd's pending start or stop of a unit.
type Job struct{ Unit, Action, State string }

// ParseJobs returns the jobs in the output of ListJobs.
func ParseJobs(text string) (jobs []Job) {
	for line := range strings.Lines(text) {
		// The first field is the job's ID.
		if fields := strings.Fields(line); len(fields) >= 4 {
			jobs = append(jobs, Job{Unit: fields[1], Action: fields[2], State: fields[3]})
		}
	}
	return jobs
}

// WillRestart reports whether systemd has sent SIGTERM to a unit in order to start it again. jobs is the output of
// ListJobs.
//
// systemd sends that signal for a restart before version 244, which lacks RestartKillSignal. It also sends it after
// a slow start before version 246, which lacks TimeoutStartFailureMode.
func WillRestart(unit string, jobs []byte) bool {
	action, state := JobOf(unit, jobs)
	startTimedOut := action == "start" && state == "running" // a start that follows an ordinary stop is in the state "waiting"
	return action == "restart" || startTimedOut
}

// JobOf finds the job of a unit in the output of ListJobs. The state is "waiting", "running", or "" without a job.
func JobOf(unit string, jobs []byte) (action, state string) {
	for _, job := range ParseJobs(string(jobs)) {
		if job.Unit == unit {
			return job.Action, job.State
		}
	}
	return "", ""
}
