// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"context"
	"errors"
	"os"

	"github.com/o2cb-go/o2cb/internal/reexec"
)

// order has an agent carry out an order: one in this process in a plain directory, else a process
// of its own, which is restarted if it has ended.
func (d *Domain) order(ctx context.Context, o order, files ...int) (answer, error) {
	o.PID = os.Getpid()
	d.mu.Lock()
	plain, closed := d.dir.threads == nil, d.closed
	d.mu.Unlock()
	switch {
	case o.Op == dropLease || o.Clear: // Resign sends these, and must work even after Close or a cancellation
	case closed:
		return answer{}, ErrClosed
	case ctx.Err() != nil: // the agent would not know, and would carry the order out
		return answer{}, ctx.Err()
	}
	if plain {
		if closed { // an owner resigns, who needs the locks once more
			again, err := Join(ctx, d.name, &JoinOptions{Mount: d.mount, SingleNode: true})
			if err != nil {
				return answer{}, err
			}
			defer again.Close()
			d = again
		}
		a, err := newAgent(d)
		if err != nil {
			return answer{}, err
		}
		return a.do(ctx, o, files)
	}
	p, err := d.agentProcess()
	if err != nil {
		return answer{}, err
	}
	r, err := p.call(ctx, o, files)
	if o.Op == takeLease && (err == nil || errors.Is(err, errFilesLost)) {
		if failed := p.settle(o.Name, err == nil); failed != nil {
			reexec.Close(r.files)
			return answer{}, failed
		}
	}
	r.from = p
	return r, err
}

func (d *Domain) agentProcess() (*agentProcess, error) {
	d.agentMu.Lock()
	defer d.agentMu.Unlock()
	if d.agent != nil && d.agent.lives() {
		return d.agent, nil
	}
	p, err := startAgent(d.mount, d.name)
	if err == nil {
		d.agent = p
	}
	return p, err
}

// own notes that this process owns a lease, unless the domain is closed.
func (d *Domain) own(l *Lease) bool {
	d.agentMu.Lock()
	defer d.agentMu.Unlock()
	if d.isClosed() {
		return false
	}
	if d.leases == nil {
		d.leases = map[*Lease]struct{}{}
	}
	d.leases[l] = struct{}{}
	return true
}

// disown notes that a lease was given up. The agent of a domain that is closed ends with the last one.
func (d *Domain) disown(l *Lease) {
	d.agentMu.Lock()
	delete(d.leases, l)
	d.agentMu.Unlock()
	if d.isClosed() {
		d.endAgent()
	}
}

func (d *Domain) isClosed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.closed
}

// ownedLeases returns the names of the leases that this process owns.
func (d *Domain) ownedLeases() (names []string) {
	d.agentMu.Lock()
	defer d.agentMu.Unlock()
	for l := range d.leases {
		names = append(names, l.name)
	}
	return names
}

// endAgent ends the agent, unless this process owns a lease, which it can resign only through it.
func (d *Domain) endAgent() {
	d.agentMu.Lock()
	defer d.agentMu.Unlock()
	if d.agent != nil && len(d.leases) == 0 {
		d.agent.end()
		d.agent = nil
	}
}
