// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/agent"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/valueblock"
)

// This file implements the owner's record, and the calls by which other processes read it or ask the owner to
// resign. The record is the value of Lease.recordLock, and the owner's fencing token is that lock's token. A
// record can outlive its owner, so readers also probe Lease.guardLock, which the owner holds.

// ErrNoOwner is returned by Lease.Owner when the lease has no owner, and by methods for the owner
// when this process is not the owner.
var ErrNoOwner = errors.New("the lease has no owner")

// ErrOwnerUnknown is returned by Lease.Owner when the owner's record is not yet published or is
// lost, and while a node is dying. The owner publishes a lost record again at its next poll.
var ErrOwnerUnknown = errors.New("the owner of the lease is not known")

// Owner is the record of a Lease's owner. The process may have died and left the lease with its
// node; only that node can tell.
type Owner struct {
	Info  []byte // the argument of Campaign or Proclaim
	Token Token
}

// recordTimeout bounds the wait for the lease's other locks.
const recordTimeout = 10 * time.Second

// publish writes the owner's record. The first successful call also issues the owner's fencing token. Calls are
// serialized, so an older record never replaces a newer one, and none is written after Resign.
func (l *Lease) publish(ctx context.Context, o *ownership) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(o.ctx, cancel)() // Resign cancels this call
	select {
	case o.writing <- struct{}{}:
		defer func() { <-o.writing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	l.mu.Lock()
	info := o.info
	token := o.token
	first := o.token == 0
	l.mu.Unlock()
	resp, err := l.domain.callAgent(ctx, agent.Request{
		Op:      agent.OpWrite,
		Name:    []byte(l.recordLock()),
		Info:    info,
		Fence:   first,
		Token:   uint64(token),
		Timeout: recordTimeout,
	})
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if first {
		o.token = Token(resp.Token)
	}
	return nil
}

// takeGuard takes the lock that other nodes probe to learn whether the owner's node is alive.
func (l *Lease) takeGuard(ctx context.Context, o *ownership) error {
	resp, err := l.domain.callAgent(ctx, agent.Request{Op: agent.OpGuard, Name: []byte(l.guardLock()), Timeout: recordTimeout})
	if err == nil {
		o.guard = append([]int{}, resp.FDs...) // never nil, because nil means that the guard is not held
	}
	return err
}

// Proclaim replaces the info in the owner's record. This process must own the lease.
func (l *Lease) Proclaim(ctx context.Context, info []byte) error {
	if err := l.check(info); err != nil {
		return l.failed(err)
	}
	l.mu.Lock()
	o := l.owned
	if o != nil {
		o.info = append([]byte{}, info...)
	}
	l.mu.Unlock()
	if o == nil {
		return l.failed(ErrNoOwner)
	}
	err := l.publish(ctx, o)
	if err != nil && o.ctx.Err() != nil {
		err = ErrNoOwner // another goroutine has resigned
	}
	return l.failed(err)
}

// tokenBytes returns the value of askLock that asks the owner with the token t to resign.
func tokenBytes(t Token) []byte { return binary.LittleEndian.AppendUint64(nil, uint64(t)) }

// Ask asks the owner to resign. The owner's Asked is closed at its next poll, and it decides what
// to do. ErrNoOwner means that there is no owner.
func (l *Lease) Ask(ctx context.Context) error {
	o, err := l.Owner(ctx)
	if err != nil {
		return err
	}
	return l.AskOwner(ctx, o)
}

// AskOwner is like Ask, but addresses one owner, as returned by Owner. A later owner ignores the request.
func (l *Lease) AskOwner(ctx context.Context, o Owner) error {
	_, err := l.domain.callAgent(ctx, agent.Request{
		Op:      agent.OpWrite,
		Name:    []byte(l.askLock()),
		Info:    tokenBytes(o.Token),
		Timeout: recordTimeout,
	})
	return l.failed(err)
}

// Asked returns a channel that is closed when the owner is asked to resign, or resigns. If this
// process is not the owner, the channel is already closed.
func (l *Lease) Asked() <-chan struct{} {
	if o := l.ownership(); o != nil {
		return o.asked
	}
	none := make(chan struct{})
	close(none)
	return none
}

// Owner returns the record of the lease's owner. It costs a message to the owner's node. It fails
// with ctx's error, ErrNoOwner or ErrOwnerUnknown. If the last owner or its node died without
// Resign, its record is returned together with ErrNoOwner.
func (l *Lease) Owner(ctx context.Context) (Owner, error) {
	if err := errors.Join(ctx.Err(), l.check(nil)); err != nil {
		return Owner{}, l.failed(err)
	}
	o, err := l.readRecord(ctx)
	if err != nil && !errors.Is(err, ErrOwnerUnknown) {
		return Owner{}, l.failed(err)
	}
	if !l.probe(ctx, err == errRecordBlank) {
		return o, l.failed(errors.Join(ctx.Err(), ErrNoOwner))
	}
	return o, l.failed(err)
}

// Record is like Owner, but does not check that the owner's node is alive, so it also returns the
// record of a dead owner. While the record does not change, it costs no message and never waits for
// a dying node.
func (l *Lease) Record(ctx context.Context) (Owner, error) {
	if err := errors.Join(ctx.Err(), l.check(nil)); err != nil {
		return Owner{}, l.failed(err)
	}
	o, err := l.readRecord(ctx)
	return o, l.failed(err)
}

// errRecordBlank means that the record is lost or was never written.
var errRecordBlank = fmt.Errorf("%w", ErrOwnerUnknown)

// readRecord returns the owner's record. If it has not changed, the node's cached lock answers.
func (l *Lease) readRecord(ctx context.Context) (Owner, error) {
	resp, err := l.domain.callAgent(ctx, agent.Request{Op: agent.OpRead, Name: []byte(l.recordLock()), Timeout: tryLimit})
	switch {
	case ctx.Err() != nil:
		return Owner{}, ctx.Err()
	case errors.Is(err, context.DeadlineExceeded):
		return Owner{}, ErrOwnerUnknown // a stopped process holds the record's lock
	case err != nil:
		return Owner{}, err
	case resp.Info == nil && Token(resp.Token) != 0:
		return Owner{}, ErrNoOwner // Resign clears the value, and leaves the token
	case resp.Info == nil:
		return Owner{}, errRecordBlank
	}
	return Owner{resp.Info, Token(resp.Token)}, nil
}

// probe reports whether the lease may have an owner. blank says that the caller has found the record blank. If
// there is an owner, probe then asks it to publish the record again.
func (l *Lease) probe(ctx context.Context, blank bool) bool {
	ctx, cancel := context.WithTimeout(ctx, tryLimit)
	defer cancel()
	resp, err := l.domain.callAgent(ctx, agent.Request{Op: agent.OpProbe, Name: []byte(l.guardLock()), Info: []byte(l.name)})
	if err == nil && resp.Owned && blank {
		l.reportLoss(ctx)
	}
	return err != nil || resp.Owned // without an answer a node is dying, and the owner is unknown
}

// reportLoss asks the owner to publish its record again. The owner cannot notice the loss, because
// its node still has a cached copy (docs/kernel-faults.md, fault 10).
//
// The report is a new token in askLock. The value stays, since it may be a request to resign.
// If the report fails, the next reader repeats it.
func (l *Lease) reportLoss(ctx context.Context) {
	resp, err := l.domain.callAgent(ctx, agent.Request{Op: agent.OpGuard, Name: []byte(l.askLock()), Timeout: tryLimit})
	if err != nil {
		return
	}
	defer reexec.Close(resp.FDs)
	block, err := dlmfs.ReadBlock(resp.FDs[0])
	if err != nil {
		return
	}
	if f, err := valueblock.Parse(block); err == nil || errors.Is(err, valueblock.ErrBlank) {
		f.Token = uint64(Token(f.Token).restartAt(time.Now()))
		_ = dlmfs.WriteBlock(resp.FDs[0], f.Bytes())
	}
}

// watchPoll is how often Watch reads the record. The node's cached lock answers without a message.
const watchPoll = 100 * time.Millisecond

// Watch yields the owner, or ErrNoOwner, and then each change until ctx ends. It may miss an owner
// that resigns quickly, but never the latest one. It also yields other errors, and continues after
// all of them except ErrClosed.
func (l *Lease) Watch(ctx context.Context) iter.Seq2[Owner, error] {
	return func(yield func(Owner, error) bool) {
		w := watcher{lease: l}
		var last Owner
		var lastErr error
		for first := true; ; first = false {
			o, err := w.poll(ctx)
			if ctx.Err() != nil {
				return
			}
			sameOwner := o.Token == last.Token && bytes.Equal(o.Info, last.Info)
			if first || !sameError(err, lastErr) || !sameOwner {
				if !yield(o, l.failed(err)) {
					return
				}
			}
			if errors.Is(err, ErrClosed) {
				return
			}
			last, lastErr = o, err
			select {
			case <-ctx.Done():
				return
			case <-time.After(watchPoll):
			}
		}
	}
}

// watcher remembers whether the owner of the last record is gone. A record can outlive its owner's node.
type watcher struct {
	lease  *Lease
	token  Token     // of the record that was probed last
	gone   bool      // that probe has found no owner
	probed time.Time // when it was made
}

// poll reads the record, and returns ErrNoOwner if its owner is gone. A probe costs a message, so poll makes
// one only for a new owner, and otherwise once per LeaseOptions.Poll.
func (w *watcher) poll(ctx context.Context) (Owner, error) {
	o, err := w.lease.readRecord(ctx)
	if err != nil && !errors.Is(err, ErrOwnerUnknown) {
		return Owner{}, err
	}
	if o.Token != w.token || time.Since(w.probed) >= w.lease.poll {
		w.token = o.Token
		w.gone = !w.lease.probe(ctx, err == errRecordBlank)
		w.probed = time.Now()
	}
	if w.gone {
		return Owner{}, ErrNoOwner
	}
	return o, err
}

// sameError reports whether two errors have the same text.
func sameError(a, b error) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Error() == b.Error()
}
