// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"context"
	"slices"
	"sync"

	"github.com/o2cb-go/o2cb/libo2cb"
)

// silence finds the nodes that seem to be dead. The lock manager names such a node as the owner of its groups until
// the kernel has recovered it. Only reports depend on this.
type silence struct {
	mu      sync.Mutex // guards all fields
	silent  []string   // replaced, never modified
	changed bool       // since the last poll
	reading bool       // a goroutine reads the kernel's state, which can block
}

// nodes returns the silent nodes of the last reading. The caller must not modify the result.
func (s *silence) nodes() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.silent
}

// poll reports whether the result of nodes has changed. While the cluster is stalled, it starts the next reading.
func (s *silence) poll(stalled bool) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !stalled {
		s.set(nil)
	} else if !s.reading {
		s.reading = true
		go s.read()
	}
	changed, s.changed = s.changed, false
	return changed
}

// read asks the kernel for the silent nodes. After an error, the last result stays.
func (s *silence) read() {
	status, err := libo2cb.New(libo2cb.Options{SkipLocks: true}).Status(context.Background())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reading = false
	if err == nil {
		s.set(status.SilentNodes())
	}
}

// set replaces the silent nodes. The caller holds mu.
func (s *silence) set(nodes []string) {
	s.changed = s.changed || !slices.Equal(nodes, s.silent)
	s.silent = nodes
}
