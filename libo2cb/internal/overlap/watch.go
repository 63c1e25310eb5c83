// SPDX-License-Identifier: Apache-2.0

// This file reads the heartbeat regions again and again, until it is known whether one of them may stop. It keeps a disk
// that hangs from blocking the unmount of another volume: each region has its own goroutine, the readings have a time
// limit, and they run in a child process.

package overlap

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
)

const (
	// job is the name of the child process.
	job = "o2cb_ctl compare-regions"
	// pollInterval is the pause between two readings of a region.
	pollInterval = 250 * time.Millisecond
	// diskTimeout limits the wait for disks that do not answer.
	diskTimeout = 8 * time.Second
)

// init registers the code that the child process runs.
func init() {
	reexec.Serve(job, nil, func(args []string) (Comparison, error) {
		var q query
		if len(args) != 1 || json.Unmarshal([]byte(args[0]), &q) != nil {
			return Comparison{}, errors.New("only o2cb_ctl calls this program")
		}
		return q.watch(context.Background(), q.read), nil
	})
}

// watchInChild runs watch in a child process. A process cannot exit while it reads a hung disk, and umount waits for the
// calling process to exit.
func (q query) watchInChild(ctx context.Context) (Comparison, error) {
	// The child has its own, shorter limit, after which it reports what it has found so far.
	ctx, cancel := context.WithTimeout(ctx, q.timeout()+diskTimeout)
	defer cancel()
	text, _ := json.Marshal(q) // it has only plain types
	child := reexec.Command(job, string(text))
	child.Dir = "/"
	return reexec.Ask[Comparison](ctx, child, nil)
}

// timeout returns the time limit of watch.
func (q query) timeout() time.Duration {
	if q.Rule == LowerFirst {
		// This rule waits for some heartbeats of the other node.
		return diskTimeout + graceWrites*liveness.Interval
	}
	return diskTimeout
}

// watch reads all regions in parallel, until more readings cannot change the result. At the time limit it returns the
// alternatives that are proven by then. A node whose alternative is still in doubt has none.
func (q query) watch(ctx context.Context, read func(cluster.Region) (reading, error)) Comparison {
	ctx, cancel := context.WithTimeout(ctx, q.timeout())
	defer cancel()

	type update struct {
		region  string
		history history
	}
	updates := make(chan update)
	poll := func(region cluster.Region) {
		var h history
		var pause time.Duration // the first reading begins at once
		for patience.Sleep(ctx, pause) == nil {
			h = h.next(read(region))
			select {
			case updates <- update{region: region.Name, history: h}:
			case <-ctx.Done():
			}
			pause = pollInterval
		}
	}
	go poll(q.Stopping)
	for _, region := range q.Remaining {
		go poll(region)
	}

	histories := map[string]history{} // by the name of the region
	for {
		found, final := q.evaluate(histories)
		if final {
			return found
		}
		select {
		case u := <-updates:
			histories[u.region] = u.history
		case <-ctx.Done():
			return found
		}
	}
}
