// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"context"
	"errors"
	"os"
)

// order has an agent carry out an order: one in this process in a plain directory, else a process
// of its own, which is restarted if it has ended.
func (d *Domain) order(ctx context.Context, o order, files ...int) (answer, error) {
	o.PID = os.Getpid()
	d.mu.Lock()
	plain, closed := d.dir.threads == nil, d.closed
	d.mu.Unlock()
	switch {
	case o.resigns():
	case closed:
		return answer{}, ErrClosed
	case ctx.Err() != nil: // the agent would not know, and would carry the order out
		return answer{}, ctx.Err()
	}
	if plain {
		return d.orderPlain(ctx, o, files)
	}
	p, err := d.agentProcess()
	if err != nil {
		return answer{}, err
	}
	r, err := p.call(ctx, o, files)
	if o.Op == takeLease && (err == nil || errors.Is(err, errFilesLost)) {
		p.settle(o.Name, err == nil)
	}
	if err != nil && ctx.Err() == nil && p.isClosed() {
		err = ErrClosed // Close has stopped the agent, which cancels its pending orders
	}
	r.from = p
	return r, err
}

// orderPlain carries out an order in this process.
func (d *Domain) orderPlain(ctx context.Context, o order, files []int) (answer, error) {
	a, err := newAgent(d)
	if err != nil {
		return answer{}, err
	}
	r, err := a.do(ctx, o, files)
	if !o.resigns() || !errors.Is(err, ErrClosed) {
		return r, err
	}
	// Resign needs the locks once more, whether Close came before this order or during it.
	if a.domain, err = Join(ctx, d.name, &JoinOptions{Mount: d.mount, SingleNode: true}); err != nil {
		return answer{}, err
	}
	defer a.domain.Close()
	return a.do(ctx, o, files)
}

// agentProcess returns the agent, and starts it if necessary. After Close only a claim keeps or
// starts one. The check is made under agentMu, so a concurrent Close finds the new agent and stops it.
func (d *Domain) agentProcess() (*agentProcess, error) {
	d.agentMu.Lock()
	defer d.agentMu.Unlock()
	switch {
	case len(d.claims) == 0 && d.isClosed():
		return nil, ErrClosed
	case d.agent.lives():
		return d.agent, nil
	}
	p, err := startAgent(d.mount, d.name)
	if err == nil {
		d.agent = p
	}
	return p, err
}

// claim is a lease that this process requests or owns. It keeps the agent running after Close, because
// only the agent can release a lease. Each request has its own claim: a Lease can be won again before
// its last Resign has returned.
type claim struct {
	name  string
	owned bool // guarded by Domain.agentMu
}

// claim registers a request for a lease, unless the domain is closed.
func (d *Domain) claim(name string) (*claim, error) {
	d.agentMu.Lock()
	defer d.agentMu.Unlock()
	if d.isClosed() {
		return nil, ErrClosed
	}
	if d.claims == nil {
		d.claims = map[*claim]struct{}{}
	}
	c := &claim{name: name}
	d.claims[c] = struct{}{}
	return c, nil
}

// own notes that this process owns the claimed lease, unless the domain is closed.
func (d *Domain) own(c *claim) bool {
	d.agentMu.Lock()
	defer d.agentMu.Unlock()
	c.owned = !d.isClosed()
	return c.owned
}

// unclaim removes a claim. The agent of a closed domain stops with the last one.
func (d *Domain) unclaim(c *claim) {
	d.agentMu.Lock()
	delete(d.claims, c)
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
	for c := range d.claims {
		if c.owned {
			names = append(names, c.name)
		}
	}
	return names
}

// endAgent stops the agent of a closed domain, unless a claim still needs it.
func (d *Domain) endAgent() {
	d.agentMu.Lock()
	defer d.agentMu.Unlock()
	if d.agent != nil && len(d.claims) == 0 {
		d.agent.end()
		d.agent = nil
	}
}
