// SPDX-License-Identifier: Apache-2.0

package join

import (
	"context"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
)

// The kernel aborts the start of a heartbeat if other nodes keep joining or leaving. This file decides whether that was
// the cause of a failure, and when the start is repeated. No rule that protects data depends on it.

const (
	// minChanges is how many nodes must have joined or left to explain an abort. One change cannot use up the nine
	// rounds that the kernel allows.
	minChanges = 2
	// minAttempts is how often a start is tried that other nodes keep aborting.
	minAttempts = 3
	// retryLimit is for how long a start in a large cluster begins further attempts. systemd allows a mount at least
	// five minutes.
	retryLimit = 4 * time.Minute
	// calmTimeout limits the wait before another attempt.
	calmTimeout = 40 * time.Second
)

// Members maps the number of each other node to the generation of its heartbeat, which changes at each start and stop.
type Members map[int]uint64

// ReadMembers reads a volume. It returns nil if the disk cannot be read.
func ReadMembers(c *cluster.Cluster, v host.Volume) Members {
	blocks, err := v.Heartbeats(v.Superblock().Area.Blocks)
	if err != nil {
		return nil
	}
	found := Members{}
	for _, block := range blocks {
		if block.Number != c.Local().Number {
			found[block.Number] = block.Generation
		}
	}
	return found
}

// ExplainAbort reports whether enough nodes have joined or left since an earlier reading to make the kernel abort a start.
func (now Members) ExplainAbort(before Members) bool { return now.changesSince(before) >= minChanges }

// changesSince returns how many nodes have joined or left since an earlier reading. It is 0 if either reading has failed.
func (now Members) changesSince(before Members) int {
	if before == nil {
		return 0
	}
	changes := 0
	for number, generation := range now {
		if generation != before[number] {
			changes++
		}
	}
	return changes
}

// MayRetry reports whether a start gets another attempt after other nodes have aborted it. elapsed counts from its beginning.
func MayRetry(c *cluster.Cluster, attempts int, elapsed time.Duration) bool {
	if attempts < minAttempts {
		return true
	}
	return isLarge(c) && elapsed < retryLimit
}

// RetryTime returns how much longer than usual another process should wait for a start that is being repeated.
func RetryTime(c *cluster.Cluster) time.Duration {
	if isLarge(c) {
		return retryLimit + calmTimeout
	}
	return (minAttempts - 1) * calmTimeout
}

// AwaitCalm waits until nodes have stopped joining and leaving. Each new attempt is a change for the other nodes too,
// so immediate retries would keep aborting their starts.
func AwaitCalm(ctx context.Context, m host.Machine, c *cluster.Cluster, v host.Volume) error {
	began := m.Now()
	lastChange := began
	members := ReadMembers(c, v)
	for m.Since(lastChange) < calmTime && m.Since(began) < calmTimeout {
		if err := m.Sleep(ctx, watch.QuickInterval); err != nil {
			return err
		}
		if now := ReadMembers(c, v); now.changesSince(members) > 0 {
			members = now
			lastChange = m.Now()
		}
	}
	return nil
}
