// SPDX-License-Identifier: Apache-2.0

package join

import (
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
)

// Group connects the watches of regions that start together, as those of a global heartbeat do. A node that writes to
// one of them is alive for all, as it is for the kernel. The zero value is ready for use.
type Group struct {
	// mu guards the fields below. A time in writes never decreases.
	mu     sync.Mutex
	writes map[int]time.Time // by node; its last heartbeat was written after this
	window window            // see crowd.go
}

// noteWrite records that a node has written a heartbeat after some time.
func (g *Group) noteWrite(node int, after time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.writes == nil {
		g.writes = map[int]time.Time{}
	}
	// A slow disk can report an older heartbeat late. That must not make the node look silent.
	g.writes[node] = watch.Latest(g.writes[node], after)
}

// lastWrite returns a time after which a node has written a heartbeat, or the zero time.
func (g *Group) lastWrite(node int) time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.writes[node]
}

// noteReading records a reading of a region. started says that it shows the first heartbeat of another node.
func (g *Group) noteReading(at time.Time, started bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.window.noteReading(at, started)
}

// enterWindow reports whether a wait for a window, which has lasted since began, is over.
func (g *Group) enterWindow(began, now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.window.enter(began, now)
}
