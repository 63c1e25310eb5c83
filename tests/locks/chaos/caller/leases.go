// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// useLease makes one use of the lease or of the semaphore.
func (u *user) useLease(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, rand.N(3*time.Second))
	defer cancel()
	l := u.Lease(leader.name, &libo2dlm.LeaseOptions{Poll: 300 * time.Millisecond, PassOn: oneIn(2)})
	u.used("Domain.Lease")
	switch rand.IntN(6) {
	case 0:
		u.usePermit(ctx)
	case 1:
		u.note("Lease.Run", l.Run(ctx, nil, func(context.Context) error {
			defer cancel()
			u.work(leader, libo2dlm.Exclusive)
			return nil
		}))
	case 2:
		if u.note("Lease.Campaign", l.Campaign(ctx, nil)) {
			u.lead(ctx, l)
		}
	case 3:
		if won, err := l.Try(nil); u.note("Lease.Try", err) && won {
			u.lead(ctx, l)
		}
	default:
		u.follow(ctx, l)
	}
}

func (u *user) lead(ctx context.Context, l *libo2dlm.Lease) {
	if !l.Owned() {
		u.wrong("the winner does not own the lease")
	}
	_, _ = l.Left(), l.PassesOn() // each result is possible here
	u.used("Lease.Owned", "Lease.Left", "Lease.PassesOn")
	u.work(leader, libo2dlm.Exclusive)
	u.note("Lease.Proclaim", l.Proclaim(ctx, []byte("leading")))
	_, err := l.Token()
	u.note("Lease.Token", err, libo2dlm.ErrBusy)
	select {
	case <-l.Asked():
		u.used("Lease.Asked")
	case <-time.After(time.Second):
	}
	u.note("Lease.CheckAsked", l.CheckAsked(ctx))
	u.note("Lease.Resign", l.Resign(context.Background()))
}

func (u *user) follow(ctx context.Context, l *libo2dlm.Lease) {
	note := func(call string, err error) bool {
		return u.note(call, err, libo2dlm.ErrNoOwner, libo2dlm.ErrOwnerUnknown)
	}
	if oneIn(2) {
		_, err := l.ReleaseAbandoned(ctx)
		u.note("Lease.ReleaseAbandoned", err, libo2dlm.ErrBusy, libo2dlm.ErrInUse)
	}
	switch rand.IntN(3) {
	case 0:
		if owner, err := l.Owner(ctx); note("Lease.Owner", err) {
			note("Lease.AskOwner", l.AskOwner(ctx, owner))
		}
	case 1:
		_, err := l.Record(ctx)
		note("Lease.Record", err)
		note("Lease.Ask", l.Ask(ctx))
	default:
		for _, err := range l.Watch(ctx) {
			if note("Lease.Watch", err) {
				return
			}
		}
	}
}

func (u *user) usePermit(ctx context.Context) {
	s := u.Semaphore(pool.name, 1)
	u.used("Domain.Semaphore")
	var p *libo2dlm.Permit
	var err error
	if oneIn(2) {
		p, err = s.TryAcquire()
		u.note("Semaphore.TryAcquire", err, libo2dlm.ErrBusy)
	} else {
		p, err = s.Acquire(ctx)
		u.note("Semaphore.Acquire", err)
	}
	if err == nil {
		u.work(pool, libo2dlm.Exclusive)
		u.note("Permit.Release", p.Release())
	}
}
