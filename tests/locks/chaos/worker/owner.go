// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/tests/locks/chaos/history"
)

const (
	// leases is how many there are. Their registers lie on the disk after those of the locks.
	leases = 2

	// campaigning is how long a candidate tries.
	campaigning = 3 * time.Second
)

// own owns leases until ctx ends, in both ways that there are. The first use that goes wrong is the last.
func (u *user) own(ctx context.Context) {
	options := &libo2dlm.LeaseOptions{Poll: 100 * time.Millisecond}
	for ; ctx.Err() == nil; pace() {
		which := rand.IntN(leases)
		l := u.domain.Lease(fmt.Sprintf("lease%d", which), options)
		how := u.campaign
		if rand.IntN(2) == 0 {
			how = u.runLease
		}
		if err := how(ctx, l, len(u.mutexes)+which); err != nil && ctx.Err() == nil {
			u.record.complain(fmt.Errorf("lease %d: %w", which, err))
			return
		}
	}
}

// campaign owns a lease that stays with the node when this program is killed.
func (u *user) campaign(ctx context.Context, l *libo2dlm.Lease, register int) error {
	ctx, cancel := context.WithTimeout(ctx, campaigning)
	defer cancel()
	if err := l.Campaign(ctx, nil); err != nil {
		return ignoreTimeout(err)
	}
	err := u.lead(register)
	// The lease is given up whatever that returns: what others read of the owner may not be to be had.
	_ = l.Resign(context.Background())
	return err
}

// runLease owns a lease that passes to the next candidate when this program is killed.
func (u *user) runLease(ctx context.Context, l *libo2dlm.Lease, register int) error {
	ctx, cancel := context.WithTimeout(ctx, campaigning)
	defer cancel()
	return l.Run(ctx, nil, func(context.Context) error {
		defer cancel()
		return u.lead(register)
	})
}

// lead looks at the register of a lease for a while, and writes there.
func (u *user) lead(register int) error {
	for range 1 + rand.IntN(20) {
		op := history.Op{Resource: uint8(register), Register: history.File, How: history.Lease, Exclusive: true, Call: u.record.begin()}
		if err := u.exerciseFile(&op); err != nil {
			return err
		}
		op.Return = now()
		u.record.add(op)
	}
	return nil
}
