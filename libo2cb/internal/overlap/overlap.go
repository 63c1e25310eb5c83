// SPDX-License-Identifier: Apache-2.0

// Package overlap finds out whether the other nodes would still see this node after one of its local heartbeats has stopped.
//
// A node that shares no region with this one regards it as dead, and takes over its locks. A node that is off
// does the same when it returns, so the regions that it used last count too.
package overlap

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/internal/reexec"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbrecord"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
)

const (
	job          = "o2cb_ctl compare-regions"
	pollInterval = 250 * time.Millisecond
	// diskTimeout limits the wait for disks that do not answer.
	diskTimeout = 8 * time.Second
	// graceWrites is the wait of LowerFirst, which is well above MaxAge. It counts the other node's heartbeats, so
	// a pause of that node does not shorten it.
	graceWrites = 6
)

// Rule says when a remaining region can replace the stopping one, for a node that writes heartbeats to both. That node may
// be stopping the remaining region at the same moment.
type Rule int

const (
	// AnyShared ignores that risk.
	AnyShared Rule = iota
	// OnlyMounted accepts a region whose volume the node has mounted. An unmount leaves the slot map before it compares, so
	// at least one of two nodes sees the other's unmount.
	OnlyMounted
	// LowerFirst is OnlyMounted, but lets the node with the lower number choose between regions without a mount. It first
	// waits until any decision of the other node that relied on a mount here has expired: see MaxAge.
	LowerFirst
)

// MaxAge is how long a caller may act on a Comparison, unless its rule is AnyShared.
const MaxAge = 4 * time.Second

// Comparison is the result of Find.
type Comparison struct {
	// Alternatives has an entry for each other node that may depend on the stopping region, by its name. The entry lists
	// some other regions in which that node finds this one. It is empty if none is known.
	Alternatives map[string][]string
	// Gone lists the nodes whose heartbeat in the stopping region has ended, or has been silent for the dead time.
	Gone []string
}

// Dependents returns the nodes that have no alternative among the remaining regions, sorted by name.
func (c Comparison) Dependents(remaining []cluster.Region) (nodes []string) {
	for node, names := range c.Alternatives {
		if !slices.ContainsFunc(remaining, func(r cluster.Region) bool { return slices.Contains(names, r.Name) }) {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// query is the argument of the job.
type query struct {
	Root      string
	Rule      Rule
	Own       int            // this node's number
	Peers     map[string]int // the numbers of the other nodes, by name
	Stopping  cluster.Region
	Source    string // the region of which Stopping is known to be a copy, if any
	Remaining []cluster.Region
}

func newQuery(root string, nodes []cluster.Node, stopping cluster.Region, remaining []cluster.Region, rule Rule) query {
	q := query{Root: root, Rule: rule, Peers: map[string]int{}, Stopping: stopping, Remaining: remaining}
	for _, n := range nodes {
		if n.Local {
			q.Own, q.Source = n.Number, hbrecord.Started(root).Source(stopping.Name, n.Number)
		} else {
			q.Peers[n.Name] = n.Number
		}
	}
	return q
}

// Find reads the disks of a region that is about to stop, and of the remaining ones. That takes one reading with
// debugfs, and some seconds without it. LowerFirst can take 12 seconds. A failure leaves nodes without an alternative.
func Find(ctx context.Context, root string, nodes []cluster.Node, stopping cluster.Region, remaining []cluster.Region, rule Rule) Comparison {
	q := newQuery(root, nodes, stopping, remaining, rule)
	none, _ := q.evaluate(nil)
	if len(q.Peers) == 0 || len(remaining) == 0 {
		return none
	}
	if reexec.MoreRights() {
		return q.watch(ctx, q.read)
	}
	// A process cannot exit while it reads a hung disk, and umount waits for this one.
	ctx, cancel := context.WithTimeout(ctx, q.timeout()+diskTimeout)
	defer cancel()
	text, _ := json.Marshal(q) // it has only plain types
	child := reexec.Command(job, string(text))
	child.Dir = "/"
	found, err := reexec.Ask[Comparison](ctx, child, nil)
	if err != nil {
		return none
	}
	return found
}

func (q query) timeout() time.Duration {
	if q.Rule == LowerFirst {
		return diskTimeout + graceWrites*liveness.Interval
	}
	return diskTimeout
}

func init() {
	reexec.Serve(job, nil, func(args []string) (Comparison, error) {
		var q query
		if len(args) != 1 || json.Unmarshal([]byte(args[0]), &q) != nil {
			return Comparison{}, errors.New("only o2cb_ctl calls this program")
		}
		return q.watch(context.Background(), q.read), nil
	})
}

// watch reads all regions in parallel, until more readings cannot change the result.
func (q query) watch(ctx context.Context, read func(cluster.Region) (reading, error)) Comparison {
	ctx, cancel := context.WithTimeout(ctx, q.timeout())
	defer cancel()
	type update struct {
		region  string
		history history
	}
	updates := make(chan update)
	for _, r := range append([]cluster.Region{q.Stopping}, q.Remaining...) {
		go func() {
			var h history
			for pause := time.Duration(0); patience.Sleep(ctx, pause) == nil; pause = pollInterval {
				h = h.next(read(r))
				select {
				case updates <- update{r.Name, h}:
				case <-ctx.Done():
				}
			}
		}()
	}
	histories := map[string]history{}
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

// evaluate returns the result so far. final is false while more readings may give each node an alternative.
func (q query) evaluate(histories map[string]history) (found Comparison, final bool) {
	found, final = Comparison{Alternatives: map[string][]string{}}, true
	stopping, needed := histories[q.Stopping.Name], false
	for name, node := range q.Peers {
		if stopping.state(node) == unused {
			continue
		}
		var names []string
		undecided := stopping.state(node) == pending
		for _, r := range q.Remaining {
			other := histories[r.Name]
			other.original = other.original || r.Name == q.Source
			now, later := q.replaces(other, stopping, node)
			if now {
				names = append(names, r.Name)
			}
			undecided = undecided || later
		}
		found.Alternatives[name] = names
		gone := stopping.isGone(node)
		if gone {
			found.Gone = append(found.Gone, name)
		}
		if len(names) == 0 {
			final = final && !undecided
			needed = needed || !undecided && !gone
		}
	}
	return found, final || needed
}

// replaces reports whether a node finds this one in the other region, and whether more readings may show that.
func (q query) replaces(other, stopping history, node int) (now, later bool) {
	switch there := stopping.state(node); {
	case other.usedLast(node, stopping):
		return true, false
	case other.state(node) != live:
		return false, other.state(node) == pending
	case there == silent, there == unreadable: // the nodes do not meet in the stopping region
		return true, false
	case q.Rule == AnyShared, slices.Contains(other.mounted, node):
		return true, false
	case q.Rule == LowerFirst && q.Own < node:
		return other.writes[node] >= graceWrites, true
	}
	return false, false
}
