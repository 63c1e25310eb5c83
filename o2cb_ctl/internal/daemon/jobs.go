// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"os/exec"
	"strings"
	"time"
)

// ListJobs returns the output of systemctl list-jobs.
func ListJobs(limit time.Duration) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return exec.CommandContext(ctx, "systemctl", "list-jobs", "--no-legend", "--full").Output()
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
	for line := range strings.Lines(string(jobs)) {
		// The fields are the job's ID, its unit, its action and its state.
		if fields := strings.Fields(line); len(fields) >= 4 && fields[1] == unit {
			return fields[2], fields[3]
		}
	}
	return "", ""
}
