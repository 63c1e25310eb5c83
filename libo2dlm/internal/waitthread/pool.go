// SPDX-License-Identifier: Apache-2.0

package waitthread

import (
	"sync"
	"time"
)

// A pool keeps idle threads for a short time, because starting a thread takes as long as
// several handovers of a lock. An idle thread has no lock or gate open.
const (
	maxIdle     = 3 // a request in the fair queue uses three
	idleTimeout = 100 * time.Millisecond
)

// Pool provides the wait threads for one domain directory. It is safe for concurrent use.
type Pool struct {
	socket *fdSocket

	mu       sync.Mutex
	idle     []*Thread
	timer    *time.Timer // calls expire; nil before the first Put
	armed    bool        // the timer is running
	puts     uint64      // how many threads have become idle so far
	lastPuts uint64      // the value of puts when expire last restarted the timer
}

// NewPool returns a pool whose threads can use the needed descriptors under the same numbers.
func NewPool(needed ...int) (*Pool, error) {
	s, err := newFDSocket(needed...)
	if err != nil {
		return nil, err
	}
	return &Pool{socket: s}, nil
}

// Get returns an idle thread or starts a new one. The caller must return it with Put.
func (p *Pool) Get() *Thread {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		return newThread(p.socket)
	}
	t := p.idle[len(p.idle)-1] // it ran last, so its CPU caches are warm
	p.idle = p.idle[:len(p.idle)-1]
	return t
}

// Put returns a thread to the pool. The thread's calls must have left nothing open.
func (p *Pool) Put(t *Thread) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) >= maxIdle {
		t.stop()
		return
	}
	p.idle = append(p.idle, t)
	p.puts++
	switch { // resetting the timer on every call would read the clock and wake the poller
	case p.timer == nil:
		p.timer = time.AfterFunc(idleTimeout, p.expire)
	case !p.armed:
		p.timer.Reset(idleTimeout)
	}
	p.armed = true
}

// expire stops the idle threads, unless one has been used since its last call.
func (p *Pool) expire() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.armed = p.puts != p.lastPuts && len(p.idle) > 0; p.armed {
		p.lastPuts = p.puts
		p.timer.Reset(idleTimeout)
		return
	}
	p.stopIdle()
}

// Close stops the threads, all of which must have been returned with Put.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopIdle()
	if p.timer != nil {
		p.timer.Stop()
	}
	p.socket.close()
}

// stopIdle stops all idle threads. The caller holds p.mu.
func (p *Pool) stopIdle() {
	for _, t := range p.idle {
		t.stop()
	}
	p.idle = nil
}
