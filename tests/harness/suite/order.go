// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	_ "embed"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// recorded has the time and the processor time that each test once took, in seconds. It decides the order and the
// shares. A missing or outdated line costs some time and nothing else. -record renews it.
//
//go:embed seconds.txt
var recorded string

// cost is a line of the record.
type cost struct{ seconds, processor float64 }

// unknown is the cost of a test that is not recorded: it is new, and may be a long one.
var unknown = cost{seconds: 100, processor: 30}

// load returns how many processors the test keeps busy on average.
func (c cost) load() float64 { return c.processor / max(c.seconds, 1) }

// readRecord returns the costs by the test's name.
func readRecord(text string) map[string]cost {
	costs := make(map[string]cost)
	for line := range strings.Lines(text) {
		var c cost
		var name string
		if _, err := fmt.Sscan(line, &c.seconds, &c.processor, &name); err == nil {
			costs[name] = c
		}
	}
	return costs
}

// queue has the tests that have not started. It mixes tests that compute with tests that wait. If all that compute
// started together, their guests would starve, and the processors would be idle afterwards.
type queue struct {
	costs   map[string]cost
	waiting []*test // the longest first
	spare   float64 // the processors that the running tests leave
}

// busyShare is the planned load of each processor. The rest is for the peaks of the tests.
const busyShare = 0.85

func newQueue(tests []*test, costs map[string]cost, processors float64) *queue {
	q := &queue{costs: costs, waiting: slices.Clone(tests), spare: busyShare * processors}
	slices.SortStableFunc(q.waiting, func(a, b *test) int { return cmp.Compare(q.cost(b).seconds, q.cost(a).seconds) })
	return q
}

func (q *queue) cost(t *test) cost {
	if c, ok := q.costs[t.String()]; ok {
		return c
	}
	return unknown
}

// next takes the longest test that fits beside the running ones. If none does, it returns nil, or with force the longest.
func (q *queue) next(force bool) *test {
	i := slices.IndexFunc(q.waiting, func(t *test) bool { return q.cost(t).load() <= q.spare })
	if i < 0 && !force {
		return nil
	}
	i = max(i, 0)
	t := q.waiting[i]
	q.waiting = slices.Delete(q.waiting, i, i+1)
	q.spare -= q.cost(t).load()
	return t
}

// ended gives back the share of a test that next has returned.
func (q *queue) ended(t *test) { q.spare += q.cost(t).load() }

// remember renews the record of these tests. It writes the costs for a host that is not slow, wherever it runs.
func remember(module string, tests []*test) error {
	file := filepath.Join(module, "harness/suite/seconds.txt")
	text, err := os.ReadFile(file) // with the earlier phases of this run
	if err != nil {
		return err
	}
	costs := readRecord(string(text))
	scale := cost{seconds: 1, processor: 1}
	if isSlowHost() {
		scale = slowness
	}
	for _, t := range tests {
		costs[t.String()] = cost{t.time.Seconds() / scale.seconds, t.processor.Seconds() / scale.processor}
	}
	var out strings.Builder
	for _, name := range slices.Sorted(maps.Keys(costs)) {
		fmt.Fprintf(&out, "%.0f %.0f %s\n", costs[name].seconds, costs[name].processor, name)
	}
	return os.WriteFile(file, []byte(out.String()), 0o644)
}
