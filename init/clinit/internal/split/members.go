// SPDX-License-Identifier: Apache-2.0

package split

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

// UnconnectedError means that another daemon is in the lock domain, and that this node would form a second one.
type UnconnectedError struct{ Node string }

func (e *UnconnectedError) Error() string {
	return "clinit runs on " + e.Node + ", which is not connected to this node: mount a common volume on both"
}

// answerLifetime is how long an answer counts as proof that a daemon has joined. A node that waits to join asks
// repeatedly. Neither a lost packet nor a restart of the other daemon must allow its join.
const answerLifetime = 15 * time.Second

// Members finds the daemons that have joined, also those with which this node shares no disk. The zero value is ready for
// concurrent use.
type Members struct {
	mu       sync.Mutex           // guards answered
	answered map[string]time.Time // when each node last answered
}

// ask asks the other nodes whether they have joined. It takes at most half a second.
func (m *Members) ask(ctx context.Context, network Network, self string, others []string) {
	d := New(Options{Node: self, Network: network, Own: func() (Presence, bool) { return Presence{}, false }})
	d.attempts = 5 // the first answer can arrive before Serve listens
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { _ = d.Serve(ctx) }() // the session logs the same error
	answers := d.ask(ctx, others)

	m.mu.Lock()
	defer m.mu.Unlock()
	if m.answered == nil {
		m.answered = make(map[string]time.Time)
	}
	for node := range answers {
		m.answered[node] = time.Now()
	}
}

// checkConnected returns an [UnconnectedError] if daemons have answered, and this node is connected to none of them. One
// connection is enough: a third node with a wrong disk must not keep this one from its cluster.
func (m *Members) checkConnected(connected []string) error {
	m.mu.Lock()
	maps.DeleteFunc(m.answered, func(_ string, at time.Time) bool { return time.Since(at) > answerLifetime })
	members := slices.Sorted(maps.Keys(m.answered))
	m.mu.Unlock()
	isMember := func(node string) bool { return slices.Contains(members, node) }
	if len(members) == 0 || slices.ContainsFunc(connected, isMember) {
		return nil
	}
	return &UnconnectedError{members[0]}
}
