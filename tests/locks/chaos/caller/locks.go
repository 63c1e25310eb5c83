// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"math/rand/v2"
	"os/exec"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// soon returns a context that ends after about the time of a request.
func soon(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, rand.N(100*time.Microsecond<<rand.IntN(13)))
}

// useLocks makes one use of a lock.
func (u *user) useLocks(ctx context.Context) {
	r, level := fixedName(rand.IntN(fixedNames)), libo2dlm.Exclusive
	if oneIn(3) {
		r = newName()
	}
	if !u.options.ExclusiveOnly && oneIn(2) {
		level = libo2dlm.Shared
	}
	switch n := rand.IntN(100); {
	case n < 1:
		u.rejoin()
	case n < 3:
		_, err := u.Once(ctx, onceName, uint64(time.Now().Unix()))
		u.note("Domain.Once", err)
	case n < 5:
		u.useRawValue(ctx)
	case n < 8:
		u.loop(ctx, r, level)
	case n < 20:
		u.note("Domain.Remove", u.Remove(r.name), libo2dlm.ErrInUse)
	case n < 35:
		u.useMutex(ctx, level)
	default:
		if h := u.acquire(ctx, r, level); h != nil {
			u.useHold(&hold{h, r, level})
		}
	}
}

// loop is quick enough for the cache of Lock.
func (u *user) loop(ctx context.Context, r resource, level libo2dlm.Level) {
	for range 12 {
		if h, err := u.Lock(ctx, r.name, level); u.note("Domain.Lock", err) {
			u.note("Hold.Release", h.Release())
		}
	}
}

func (u *user) acquire(ctx context.Context, r resource, level libo2dlm.Level) (h *libo2dlm.Hold) {
	short, cancel := soon(ctx)
	defer cancel()
	var err error
	switch rand.IntN(5) {
	case 0:
		h, err = u.TryLock(r.name, level)
		u.note("Domain.TryLock", err, libo2dlm.ErrBusy)
	case 1:
		h, err = u.TryLockContext(pick(ctx, short), r.name, level)
		u.note("Domain.TryLockContext", err, libo2dlm.ErrBusy)
	default:
		h, err = u.Lock(pick(ctx, short, context.Background()), r.name, level)
		u.note("Domain.Lock", err)
	}
	return h
}

type hold struct {
	*libo2dlm.Hold // nil after a failed Adopt
	resource
	level libo2dlm.Level
}

func (u *user) useHold(h *hold) {
	u.work(h.resource, h.level)
	switch n := rand.IntN(40); {
	case n < 1:
		if cmd := exec.Command("true"); u.note("Hold.Pass", h.Pass(cmd)) {
			check(cmd.Start())
			defer func() { check(cmd.Wait()) }()
		}
	case n < 5:
		if u.handOver(h); h.Hold == nil {
			return
		}
	case n < 9:
		select {
		case <-h.Contended():
			u.used("Hold.Contended")
		case <-time.After(20 * time.Millisecond):
		}
	case n < 15:
		u.useValue("Hold", h, h.resource, h.level)
	case n < 27 && !u.options.ExclusiveOnly:
		for range 1 + rand.IntN(2) {
			u.convert(h)
		}
	}
	if oneIn(3) {
		u.note("Hold.ReleaseAndDrop", h.ReleaseAndDrop())
	} else {
		u.note("Hold.Release", h.Release())
	}
}

func (u *user) convert(h *hold) {
	if h.level == libo2dlm.Exclusive {
		u.note("Hold.Downgrade", h.Downgrade())
		h.level = libo2dlm.Shared
	} else if u.note("Hold.TryUpgrade", h.TryUpgrade(), libo2dlm.ErrBusy) {
		h.level = libo2dlm.Exclusive
	}
	u.work(h.resource, h.level)
}

func (u *user) handOver(h *hold) {
	files, err := h.Disown()
	if !u.note("Hold.Disown", err, libo2dlm.ErrInUse, libo2dlm.ErrBusy) {
		return
	}
	if h.Hold, err = u.Adopt(h.name, files); u.note("Domain.Adopt", err, libo2dlm.ErrInUse) {
		u.work(h.resource, h.level)
		return
	}
	for _, f := range files {
		check(f.Close())
	}
}

// valued is a Hold or a locked Mutex.
type valued interface {
	Value() ([]byte, error)
	SetValue([]byte) error
	Token() libo2dlm.Token
}

func (u *user) useValue(kind string, v valued, r resource, level libo2dlm.Level) {
	if value, err := v.Value(); u.note(kind+".Value", err, libo2dlm.ErrValueLost) && string(value) != r.name {
		u.wrong("%s has the value %q", r.name, value)
	}
	if level != libo2dlm.Exclusive {
		return
	}
	u.note(kind+".SetValue", v.SetValue([]byte(r.name)))
	// ReleaseAndDrop keeps a lock that has a token, so only one lock gets them.
	if r == fixedName(0) && v.Token() != 0 {
		u.used(kind + ".Token")
	}
}

func (u *user) useRawValue(ctx context.Context) {
	h, err := u.Lock(ctx, rawName, libo2dlm.Exclusive)
	if !u.note("Domain.Lock", err) {
		return
	}
	written := []byte(time.Now().Format(time.StampNano))
	u.note("Hold.SetRawValue", h.SetRawValue(written))
	if block, err := h.RawValue(); u.note("Hold.RawValue", err) && !bytes.HasPrefix(block, written) {
		u.wrong("wrote the raw value %q, and read %q", written, block)
	}
	u.note("Hold.Release", h.Release())
}

func (u *user) useMutex(ctx context.Context, level libo2dlm.Level) {
	i := rand.IntN(fixedNames)
	m := u.mutexes[i]
	lock, try, unlock, prefix := m.Lock, m.TryLock, m.Unlock, ""
	if level == libo2dlm.Shared {
		lock, try, unlock, prefix = m.RLock, m.TryRLock, m.RUnlock, "R"
	}
	short, cancel := soon(ctx)
	defer cancel()
	var locked bool
	switch n := rand.IntN(6); {
	case n == 0:
		locked = u.note("Mutex.Try", m.Try(level), libo2dlm.ErrBusy)
	case n == 1:
		if locked = try(); locked {
			u.used("Mutex.Try" + prefix + "Lock")
		}
	case n == 2 && level == libo2dlm.Exclusive:
		locked = u.note("Mutex.Locker", recovered(m.Locker().Lock))
	default:
		locked = u.note("Mutex."+prefix+"Lock", lock(pick(ctx, short)))
	}
	if locked {
		u.work(fixedName(i), level)
		u.useValue("Mutex", m, fixedName(i), level)
		unlock()
		u.used("Mutex." + prefix + "Unlock")
	}
}

// recovered returns the error with which a call panics.
func recovered(call func()) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = cause.(error)
		}
	}()
	call()
	return nil
}
