// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/unit"
	"github.com/o2cb-go/o2cb/internal/fstab"
	"github.com/o2cb-go/o2cb/internal/mountunit"
	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
)

// remote-fs.target does not wait for a line with nofail, so the service ocfs2 can start while systemd still has a job
// for it. A mount beside that job would ignore the line's dependencies, such as its fsck.

const (
	jobPoll         = 500 * time.Millisecond
	maxListFailures = 5 // a busy systemd may not answer
)

func listJobs() ([]byte, error) { return daemon.ListJobs(time.Minute) }

// awaitMountJobs waits while systemd mounts a volume, or a line that a volume lies in. systemd's own timeouts limit
// that. It returns the volumes whose jobs still wait for another unit, which may be the caller.
func awaitMountJobs(ctx context.Context, root string, lines []fstab.Line, list func() ([]byte, error)) ([]fstab.Line, error) {
	var previous []fstab.Line
	for failures := 0; ; {
		jobs, err := list()
		waiting, running := mountJobs(root, lines, jobs)
		switch {
		case err != nil:
			if failures++; failures == maxListFailures {
				return nil, fmt.Errorf("systemctl list-jobs: %w", err)
			}
		case running:
			previous = nil
		case len(waiting) == 0 || slices.Equal(waiting, previous): // one list can show the moment between two jobs
			return waiting, nil
		default:
			previous = waiting
		}
		if err := patience.Sleep(ctx, jobPoll); err != nil {
			return nil, err
		}
	}
}

// mountJobs returns the volumes that have a waiting job, and whether any has a running one. The job of a line that a
// volume lies in counts as the volume's own.
func mountJobs(root string, lines []fstab.Line, jobs []byte) (waiting []fstab.Line, running bool) {
	for _, l := range lines {
		_, state := daemon.JobOf(mountunit.Name(root, l), jobs)
		if state == "" {
			continue
		}
		for _, v := range lines {
			switch affected := v.IsVolume() && (v == l || dependsOn(root, v, l)); {
			case affected && state == "running":
				running = true
			case affected && !slices.Contains(waiting, v):
				waiting = append(waiting, v)
			}
		}
	}
	return waiting, running
}

// hasWaitingJob reports whether systemd will mount a line after some other unit.
func hasWaitingJob(l fstab.Line) bool {
	if !unit.HasSystemd() {
		return false
	}
	jobs, _ := listJobs() // after an error, systemd merges the caller's start with the job
	_, state := daemon.JobOf(mountunit.Name("/", l), jobs)
	return state == "waiting"
}
