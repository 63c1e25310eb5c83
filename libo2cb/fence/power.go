// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/logtext"
	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/power"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// ErrRunning means that a node that should be off writes heartbeats or answers pings.
var ErrRunning = power.ErrRunning

// TestResult is what a fence device has reported.
type TestResult struct {
	Agent string
	On    bool          // the device says that the machine is on
	Took  time.Duration // the duration of the query
}

// Test compares the file of a node with its agent's metadata, and asks the device whether the machine is on. It
// switches nothing. It fails if the device says "off" for a node that is running. It does not show that
// the file names the right machine: only PowerOff does.
//
// The error wraps fs.ErrNotExist if the node has no file. The cluster need not be online.
func Test(ctx context.Context, node string) (r TestResult, err error) {
	c, err := power.Find(host.Linux("/"), node, nil)
	if err == nil {
		r.Agent, r.On, r.Took, err = c.Test(ctx)
	}
	return r, err
}

// PowerOff switches another node off through its fence device, verifies that its heartbeats have
// stopped, and ends them on the disks. All kernels then recover the node at once. It stays off
// until PowerOn. tell receives progress messages, and may be nil.
//
// If the node was running, that is recorded as a drill: see [Device].
func PowerOff(ctx context.Context, node string, tell func(string)) error {
	c, err := power.Find(host.Linux("/"), node, tell)
	if err != nil {
		return err
	}
	return c.Off(ctx)
}

// ConfirmOff is like PowerOff, but uses no device. It is for a node that an administrator has
// verified to be off. It watches the node for five seconds, and fails with ErrRunning at any sign
// of life.
//
// A machine that is only paused or cut off passes that test. If it runs again, it can destroy the volumes.
func ConfirmOff(ctx context.Context, node string, tell func(string)) error {
	c, err := power.Find(host.Linux("/"), node, tell)
	if err != nil {
		return err
	}
	return c.ConfirmOff(ctx)
}

// PowerOn switches a node on through its fence device. It first waits until the dead time has
// passed since the node's fence or its last heartbeat, because a write of the fence that is still
// in flight would affect the new boot. If the service has not seen a heartbeat block of that node, it
// waits the whole dead time. The cluster need not be online. changed is false if the machine was
// already on.
func PowerOn(ctx context.Context, node string, tell func(string)) (changed bool, err error) {
	return powerOn(ctx, host.Linux("/"), node, tell)
}

func powerOn(ctx context.Context, m host.Machine, node string, tell func(string)) (changed bool, err error) {
	c, err := power.Find(m, node, tell)
	if err != nil {
		return false, err
	}
	return c.On(ctx, func() (time.Time, bool) {
		until, known := loadReport(m.Root).RestUntil[node]
		return until, known
	})
}

// NodesWithDevice returns the nodes of the online cluster that have a file in /etc/ocfs2/fence, whether or not it is valid,
// and those that have none.
func NodesWithDevice() (with, without []string, err error) {
	m := host.Linux("/")
	c, err := m.Cluster()
	if err != nil {
		return nil, nil, err
	}
	files := m.FenceFiles(c)
	for _, n := range c.Nodes {
		if _, found := files[n.Number]; found {
			with = append(with, n.Name)
		} else {
			without = append(without, n.Name)
		}
	}
	return with, without, nil
}

// Event records which node fenced another, when and why.
type Event struct {
	Node  string    `json:"node"`
	By    string    `json:"by"`
	Time  time.Time `json:"time"`  // by the clock of By
	Cause string    `json:"cause"` // silence, command, confirmed, watchdog or unknown
}

// EventOf returns the event of a heartbeat block that has a note. c provides the names of the nodes, and may be nil.
func EventOf(c *cluster.Cluster, block volume.Slot) Event {
	const lastTime = 1 << 37 // JSON cannot express a year after 9999
	return Event{
		Node:  host.Name(c, block.Number),
		By:    host.Name(c, block.Fence.By),
		Time:  time.Unix(min(max(block.Fence.Time, 0), lastTime), 0),
		Cause: power.Cause(block.Fence),
	}
}

// String returns the event as it appears in the logs, without the time.
func (e Event) String() string { return logtext.Fenced.With(e.Node, e.how()) }

func (e Event) how() string {
	return cmp.Or(logtext.HowFenced()[e.Cause], logtext.HowFenced()["unknown"]).With(e.By)
}

// PastEvent records that this node was fenced. The node reads it from its own heartbeat block after
// the next boot.
type PastEvent struct {
	Event
	LastBeat time.Time `json:"last_beat"` // by this node's clock
}

const (
	pastFile    = "var/lib/clinit/fenced" // beside the reasons of resets; one PastEvent in a line
	maxPast     = 10                      // events
	maxPastSize = 64 << 10                // bytes
	// savingTime is how long the start of a heartbeat waits for the disk of that file.
	savingTime = 2 * time.Second
	// sameEnd is how far the last heartbeats of one boot can be apart in different regions.
	sameEnd = 5 * time.Second
)

// String returns the event as it appears in the log of the fenced node.
func (e PastEvent) String() string {
	return logtext.WasFenced.With(e.Time.Local().Format(time.RFC3339), e.how())
}

// Remember saves and logs the note in this node's own heartbeat block, if it has one. Call it before a
// heartbeat starts, because the first write erases the note. The notes of one fence in several regions
// are saved once. root is usually "/".
func Remember(ctx context.Context, root string, c *cluster.Cluster, own volume.Slot) error {
	if own.Fence == (volume.Fence{}) {
		return nil
	}
	e := PastEvent{EventOf(c, own), liveness.WallTime(own)}
	file := filepath.Join(root, pastFile)
	errTimeout := fmt.Errorf("write %s: the disk does not answer", file)
	known, err := patience.Do(ctx, savingTime, errTimeout, func() (bool, error) { return e.save(ctx, file) })
	if known || filepath.Clean(root) != "/" {
		return err
	}
	if log, err := os.OpenFile("/dev/kmsg", os.O_WRONLY, 0); err == nil {
		_, _ = log.WriteString("<12>o2cb: " + e.String() + "\n") // 12 is the facility user with the level warning
		_ = log.Close()
	}
	return err
}

// save adds the event to a file, and reports whether the file had it already.
func (e PastEvent) save(ctx context.Context, file string) (known bool, err error) {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return false, err
	}
	lock, err := textfile.Acquire(ctx, file)
	if err != nil {
		return false, err
	}
	defer lock.Release()
	was, err := textfile.Read(file, maxPastSize)
	if err != nil {
		return false, err
	}
	all := parsePast(was.Text)
	if slices.ContainsFunc(all, func(old PastEvent) bool {
		return old.LastBeat.Sub(e.LastBeat).Abs() <= sameEnd || old.Time.Equal(e.Time)
	}) {
		return true, nil
	}
	var text strings.Builder
	for _, each := range append(all[max(0, len(all)-maxPast+1):], e) {
		if err := json.NewEncoder(&text).Encode(each); err != nil {
			return false, err
		}
	}
	return false, lock.Replace(was, text.String())
}

// Past returns the last events that [Remember] has saved on the machine below root.
func Past(root string) ([]PastEvent, error) {
	src, err := textfile.Read(filepath.Join(root, pastFile), maxPastSize)
	if err != nil {
		return nil, err
	}
	return parsePast(src.Text), nil
}

// parsePast parses the content of pastFile. It skips damaged lines.
func parsePast(text string) (all []PastEvent) {
	for line := range strings.Lines(text) {
		var e PastEvent
		if json.Unmarshal([]byte(line), &e) == nil && e.By != "" {
			all = append(all, e)
		}
	}
	return all
}
