// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// leaseRequest is one request for a lease. It may outlast the call that made it, and serve the next.
type leaseRequest struct {
	passOn bool
	done   chan struct{} // closed with the outcome
	won    *ownership
	err    error
}

func (l *Lease) check(info []byte) error {
	switch {
	case len(info) > MaxValue:
		return fmt.Errorf("%d bytes: %w: what is said of the owner has at most %d", len(info), unix.ENOSPC, MaxValue)
	case !l.domain.gated && !l.silent:
		return fmt.Errorf("%w: others read shared who the owner is, and this domain is ExclusiveOnly", errors.ErrUnsupported)
	case l.domain.mustQueue:
		return fmt.Errorf("%w: over this cluster stack the kernel hangs when it refuses a lock", errors.ErrUnsupported)
	}
	return checkResource(l.name)
}

// try makes one request, or waits for the answer to one that was given up.
func (l *Lease) try(ctx context.Context, info []byte, passOn bool) (bool, error) {
	if err := errors.Join(ctx.Err(), l.check(info)); err != nil {
		return false, err
	}
	r, err := l.ask(info, passOn)
	if err != nil {
		return false, err
	}
	select {
	case <-r.done:
	case <-ctx.Done():
	}
	l.mu.Lock()
	if r.passOn == passOn {
		l.wanted = false
	}
	l.mu.Unlock()
	select {
	case <-r.done:
	default:
		return false, ctx.Err()
	}
	switch {
	case r.won != nil:
		r.won.awaitWord(ctx)
		if l.ownership() != r.won {
			return false, fmt.Errorf("%w: another goroutine has resigned", ErrReleased)
		}
		return true, nil
	case errors.Is(r.err, ErrBusy):
		return false, nil
	}
	return false, r.err
}

// ask starts a request unless there is one. One that was made for another kind of ownership is to
// come to its end first: it is not for this call.
func (l *Lease) ask(info []byte, passOn bool) (*leaseRequest, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.owned != nil || l.wanted {
		return nil, fmt.Errorf("%w: this Lease is owned or asked for already", ErrInUse)
	}
	if l.asking == nil {
		l.asking = &leaseRequest{passOn: passOn, done: make(chan struct{})}
		go l.request(l.asking)
	}
	if l.asking.passOn == passOn {
		l.wanted, l.info = true, append([]byte{}, info...)
	}
	return l.asking, nil
}

// decline releases a lease that was granted too late.
func (l *Lease) decline(a answer, c *claim) {
	_ = l.giveBack(a.files, a.Found)
	l.domain.unclaim(c)
}

// request asks for the lease. If no caller waits for it any more it is released, but it
// stays with the node if a previous owner has left processes here.
func (l *Lease) request(r *leaseRequest) {
	l.mu.Lock()
	o := order{Op: takeLease, Name: []byte(l.name), PassOn: r.passOn, Refuser: l.refuser}
	l.mu.Unlock()
	var a answer
	c, err := l.domain.claim(l.name)
	if err == nil {
		if a, err = l.domain.order(context.Background(), o); err != nil {
			l.domain.unclaim(c)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case err != nil:
		r.err, l.refuser = err, a.Found
	case !l.wanted:
		r.err = ErrBusy
		go l.decline(a, c)
	case !l.domain.own(c):
		r.err = ErrClosed
		go l.decline(a, c)
	default:
		r.won = l.begin(a, c, r.passOn)
	}
	l.asking = nil
	close(r.done)
}
