// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/reexec"
)

// agentProcess is the agent as the process sees it that gives the orders.
type agentProcess struct {
	conn reexec.Conn

	mu       sync.Mutex
	last     uint32
	calls    map[uint32]chan answer // nil when the agent has ended
	answered bool                   // at least once
	closed   bool                   // it was told to end

	ended chan struct{} // closed when it has
}

func startAgent(mount, domain string) (*agentProcess, error) {
	if reexec.MoreRights() {
		return nil, fmt.Errorf("%w: a program that runs with more rights than its user (setuid, setgid) can have no leases", errors.ErrUnsupported)
	}
	cmd := reexec.Command(agentName, mount, domain)
	cmd.Stderr = os.Stderr
	conn, _, err := reexec.Start(cmd)
	if err != nil {
		return nil, fmt.Errorf("start the agent for leases: %w", err)
	}
	p := &agentProcess{conn: conn, calls: map[uint32]chan answer{}, ended: make(chan struct{})}
	go p.listen()
	return p, nil
}

// listen hands the answers out until the agent has ended.
func (p *agentProcess) listen() {
	for {
		var r answer
		files, err := p.conn.Receive(&r)
		if err != nil {
			break
		}
		if r.files = files; len(files) < r.Files {
			reexec.Close(files)
			r.files, r.lost = nil, true
		}
		p.mu.Lock()
		p.answered = true
		call := p.calls[r.ID]
		delete(p.calls, r.ID)
		p.mu.Unlock()
		if call == nil {
			reexec.Close(r.files) // given up, which a request for a lease never is
			continue
		}
		call <- r
	}
	p.mu.Lock()
	calls := p.calls
	p.calls = nil
	p.mu.Unlock()
	for _, call := range calls {
		close(call)
	}
	close(p.ended)
	p.conn.Close()
}

// errFilesLost is what comes of an answer whose descriptors the kernel had to drop.
var errFilesLost = fmt.Errorf("this process has no number left for the lock's file: %w; see ulimit -n", unix.EMFILE)

// errAgentEnded is why an order has no answer: somebody has killed the agent.
var errAgentEnded = fmt.Errorf("%w: the process that asks for leases has ended", ErrBusy)

// errAgentMute is why there is no answer from an agent that has never given one.
var errAgentMute = errors.New("the process that asks for leases ends before it has answered: it is this program, started again in the " +
	"directory /, and what its packages do before main must work there")

// failure returns why the agent does not answer any more.
func (p *agentProcess) failure() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.answered || p.closed {
		return errAgentEnded
	}
	return errAgentMute
}

func (p *agentProcess) call(ctx context.Context, o order, files []int) (answer, error) {
	call := make(chan answer, 1)
	p.mu.Lock()
	if p.calls == nil {
		p.mu.Unlock()
		return answer{}, p.failure()
	}
	p.last++
	o.ID = p.last
	p.calls[o.ID] = call
	p.mu.Unlock()
	if err := p.conn.Send(o, files); err != nil {
		return answer{}, fmt.Errorf("%w (%w)", p.failure(), err)
	}
	select {
	case r, ok := <-call:
		if !ok {
			return answer{}, p.failure()
		}
		if r.lost {
			return r, errFilesLost
		}
		return r, r.Failure.Err(errorKinds()...)
	case <-ctx.Done():
		p.mu.Lock()
		delete(p.calls, o.ID)
		p.mu.Unlock()
		if !o.resigns() {
			_ = p.conn.Send(order{ID: o.ID, Op: cancelOrder}, nil) // an agent that has exited has nothing to cancel
		}
		return answer{}, ctx.Err()
	}
}

// settle tells the agent whether a lease has arrived. After that, or when the agent was killed and
// cannot give the lease back any more, the lease is this process's.
func (p *agentProcess) settle(name []byte, arrived bool) {
	_ = p.conn.Send(order{Op: settleLease, Name: name, Refused: !arrived}, nil)
}

// entrust gives the agent copies of what holds a lease that is to pass on. It reports whether they
// are on their way.
func (p *agentProcess) entrust(name []byte, files []int) bool {
	return p.conn.Send(order{Op: entrustLease, Name: name}, files) == nil
}

// end has the agent end when it has done what it was asked for.
func (p *agentProcess) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	_ = p.conn.CloseWrite()
}

func (p *agentProcess) isClosed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closed
}

func (p *agentProcess) lives() bool {
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.calls != nil
}
