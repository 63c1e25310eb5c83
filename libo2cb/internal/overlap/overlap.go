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
)

const (
	job          = "o2cb_ctl compare-regions"
	pollInterval = 250 * time.Millisecond
	// timeout limits the wait for disks that do not answer.
	timeout = 8 * time.Second
)

// Alternatives has an entry for each other node that may depend on a region, by its name. The entry lists some other
// regions in which that node finds this one. It is empty if none is known.
type Alternatives map[string][]string

// Dependents returns the nodes that have no alternative among the remaining regions, sorted by name.
func (a Alternatives) Dependents(remaining []cluster.Region) (nodes []string) {
	for node, names := range a {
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
	Peers     map[string]int // the numbers of the other nodes, by name
	Stopping  cluster.Region
	Remaining []cluster.Region
}

// Find reads the disks of a region that is about to stop, and of the remaining ones. That takes one reading with
// debugfs, and some seconds without it. A failure leaves nodes without an alternative.
func Find(ctx context.Context, root string, nodes []cluster.Node, stopping cluster.Region, remaining []cluster.Region) Alternatives {
	q := query{Root: root, Peers: map[string]int{}, Stopping: stopping, Remaining: remaining}
	none := Alternatives{}
	for _, n := range nodes {
		if !n.Local {
			q.Peers[n.Name], none[n.Name] = n.Number, nil
		}
	}
	if len(q.Peers) == 0 || len(remaining) == 0 {
		return none
	}
	if reexec.MoreRights() {
		return q.watch(ctx, q.read)
	}
	// A process cannot exit while it reads a hung disk, and umount waits for this one.
	ctx, cancel := context.WithTimeout(ctx, 2*timeout)
	defer cancel()
	text, _ := json.Marshal(q) // it has only plain types
	child := reexec.Command(job, string(text))
	child.Dir = "/"
	found, err := reexec.Ask[Alternatives](ctx, child, nil)
	if err != nil {
		return none
	}
	return found
}

func init() {
	reexec.Serve(job, nil, func(args []string) (Alternatives, error) {
		var q query
		if len(args) != 1 || json.Unmarshal([]byte(args[0]), &q) != nil {
			return nil, errors.New("only o2cb_ctl calls this program")
		}
		return q.watch(context.Background(), q.read), nil
	})
}

// watch reads all regions in parallel, until more readings cannot change the result.
func (q query) watch(ctx context.Context, read func(cluster.Region) (reading, error)) Alternatives {
	ctx, cancel := context.WithTimeout(ctx, timeout)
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

// evaluate returns the alternatives so far. final is false while a node has none, and may still get one.
func (q query) evaluate(histories map[string]history) (found Alternatives, final bool) {
	found, final = Alternatives{}, true
	stopping := histories[q.Stopping.Name]
	for name, node := range q.Peers {
		if stopping.state(node) == unused {
			continue
		}
		found[name] = nil
		undecided := stopping.state(node) == pending
		for _, r := range q.Remaining {
			other := histories[r.Name]
			if other.state(node) == live || other.usedLast(node, stopping) {
				found[name] = append(found[name], r.Name)
			}
			undecided = undecided || other.state(node) == pending
		}
		if undecided && len(found[name]) == 0 {
			final = false
		}
	}
	return found, final
}
