// SPDX-License-Identifier: Apache-2.0

package libo2dlm_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// scene is a domain in use: each method is called in one of its own.
type scene struct {
	t     *testing.T
	d     *libo2dlm.Domain
	hold  *libo2dlm.Hold // exclusive
	mutex *libo2dlm.Mutex
	lease *libo2dlm.Lease
	more  []func() error // gives up what a method has taken
}

// keep has what a method returned given up at the end.
func (s *scene) keep(giveUp func() error, err error) error {
	if err == nil {
		s.more = append(s.more, giveUp)
	}
	return err
}

func newScene(t *testing.T, d *libo2dlm.Domain) *scene {
	s := &scene{t: t, d: d, hold: lock(t, d, "held"), mutex: d.Mutex("mutex", nil), lease: d.Lease("r", quickly)}
	if err := s.mutex.Lock(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}

// errPanic is what a method is said to return that panics.
var errPanic = errors.New("it panicked")

// method is a method of the package, and what it returns when it is called late. A nil error means that it
// works, or has nothing to do.
type method struct {
	call   func(s *scene, ctx context.Context) error
	closed error // after Domain.Close
	ended  error // with a context that has ended
	again  error // after a call that went well
}

func returns[T any](_ T, err error) error { return err }

// nothing is for a method without an error.
func nothing(any) error { return nil }

var (
	closed    = libo2dlm.ErrClosed
	released  = libo2dlm.ErrReleased
	cancelled = context.Canceled
	busy      = libo2dlm.ErrBusy
	inUse     = libo2dlm.ErrInUse
	noOwner   = libo2dlm.ErrNoOwner
)

var methods = map[string]method{
	"Domain.Lock": {func(s *scene, ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, late)
		defer cancel()
		h, err := s.d.Lock(ctx, "free", exc)
		return s.keep(h.Release, err)
	}, closed, cancelled, noTime},
	"Domain.TryLock": {func(s *scene, _ context.Context) error {
		h, err := s.d.TryLock("free", exc)
		return s.keep(h.Release, err)
	}, closed, nil, busy},
	"Domain.TryLockContext": {func(s *scene, ctx context.Context) error {
		h, err := s.d.TryLockContext(ctx, "free", exc)
		return s.keep(h.Release, err)
	}, closed, cancelled, busy},
	"Domain.Once":   {func(s *scene, ctx context.Context) error { return returns(s.d.Once(ctx, "free", 1)) }, closed, cancelled, nil},
	"Domain.Remove": {func(s *scene, _ context.Context) error { return s.d.Remove("free") }, closed, nil, nil},
	"Domain.Adopt": {func(s *scene, _ context.Context) error {
		files, err := s.hold.Disown()
		if err != nil {
			return err
		}
		h, err := s.d.Adopt("held", files)
		if err != nil {
			for _, f := range files {
				f.Close()
			}
			return err
		}
		s.hold = h
		return nil
	}, closed, nil, nil},
	"Domain.Close":     {func(s *scene, _ context.Context) error { return s.d.Close() }, inUse, inUse, inUse},
	"Domain.Lost":      {func(s *scene, _ context.Context) error { return nothing(s.d.Lost()) }, nil, nil, nil},
	"Domain.Stats":     {func(s *scene, _ context.Context) error { return nothing(s.d.Stats()) }, nil, nil, nil},
	"Domain.Mutex":     {func(s *scene, _ context.Context) error { return nothing(s.d.Mutex("free", nil)) }, nil, nil, nil},
	"Domain.Lease":     {func(s *scene, _ context.Context) error { return nothing(s.d.Lease("free", nil)) }, nil, nil, nil},
	"Domain.Semaphore": {func(s *scene, _ context.Context) error { return nothing(s.d.Semaphore("s", 1)) }, nil, nil, nil},
	"Semaphore.Acquire": {func(s *scene, ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, late)
		defer cancel()
		p, err := s.d.Semaphore("s", 1).Acquire(ctx)
		return s.keep(func() error { return p.Release() }, err)
	}, closed, cancelled, noTime},
	"Semaphore.TryAcquire": {func(s *scene, _ context.Context) error {
		p, err := s.d.Semaphore("s", 1).TryAcquire()
		return s.keep(func() error { return p.Release() }, err)
	}, closed, nil, busy},
	"Permit.Release": {func(s *scene, _ context.Context) error {
		if len(s.more) == 0 {
			p, err := s.d.Semaphore("s", 1).TryAcquire()
			if s.keep(func() error { return p.Release() }, err) != nil {
				return err
			}
		}
		return s.more[0]()
	}, closed, nil, released},

	"Hold.Release":        {func(s *scene, _ context.Context) error { return s.hold.Release() }, nil, nil, released},
	"Hold.ReleaseAndDrop": {func(s *scene, _ context.Context) error { return s.hold.ReleaseAndDrop() }, nil, nil, released},
	"Hold.Downgrade":      {func(s *scene, _ context.Context) error { return s.hold.Downgrade() }, nil, nil, nil},
	"Hold.TryUpgrade": {func(s *scene, _ context.Context) error {
		return errors.Join(s.hold.Downgrade(), s.hold.TryUpgrade())
	}, closed, nil, nil},
	"Hold.Value": {func(s *scene, _ context.Context) error {
		return errors.Join(s.hold.SetValue([]byte("v")), returns(s.hold.Value()))
	}, nil, nil, nil},
	"Hold.SetValue":    {func(s *scene, _ context.Context) error { return s.hold.SetValue(nil) }, nil, nil, nil},
	"Hold.RawValue":    {func(s *scene, _ context.Context) error { return returns(s.hold.RawValue()) }, nil, nil, nil},
	"Hold.SetRawValue": {func(s *scene, _ context.Context) error { return s.hold.SetRawValue(nil) }, nil, nil, nil},
	"Hold.Token": {func(s *scene, _ context.Context) error {
		if s.hold.Token() == 0 {
			return errors.New("no token")
		}
		return nil
	}, nil, nil, nil},
	"Hold.Contended": {func(s *scene, _ context.Context) error { return nothing(s.hold.Contended()) }, nil, nil, nil},
	"Hold.Pass": {func(s *scene, _ context.Context) error {
		job := exec.Command("true")
		return errors.Join(s.hold.Pass(job), job.Run())
	}, nil, nil, nil},
	"Hold.Disown": {func(s *scene, _ context.Context) error {
		files, err := s.hold.Disown()
		for _, f := range files {
			f.Close()
		}
		return err
	}, nil, nil, released},

	"Mutex.Lock": {func(s *scene, ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, late)
		defer cancel()
		m := s.d.Mutex("free", nil)
		return s.keep(func() error { m.Unlock(); return nil }, m.Lock(ctx))
	}, closed, cancelled, noTime},
	"Mutex.RLock": {func(s *scene, ctx context.Context) error {
		s.mutex.Unlock()
		defer func() { _ = s.mutex.Lock(context.Background()) }()
		err := s.mutex.RLock(ctx)
		if err == nil {
			s.mutex.RUnlock()
		}
		return err
	}, closed, nil, nil}, // it is cached: a context is not looked at
	"Mutex.TryLock": {func(s *scene, _ context.Context) error {
		if s.mutex.TryLock() {
			return errors.New("locked twice")
		}
		return nil
	}, nil, nil, nil},
	"Mutex.Try": {func(s *scene, _ context.Context) error { return s.mutex.Try(exc) }, closed, libo2dlm.ErrBusy, libo2dlm.ErrBusy},
	"Mutex.TryRLock": {func(s *scene, _ context.Context) error {
		if s.mutex.TryRLock() {
			return errors.New("locked beside a writer")
		}
		return nil
	}, nil, nil, nil},
	"Mutex.Unlock":   {func(s *scene, _ context.Context) error { s.mutex.Unlock(); return nil }, nil, nil, errPanic},
	"Mutex.RUnlock":  {func(s *scene, _ context.Context) error { s.mutex.RUnlock(); return nil }, errPanic, errPanic, errPanic},
	"Mutex.Locker":   {func(s *scene, _ context.Context) error { s.mutex.Locker().Unlock(); return nil }, nil, nil, errPanic},
	"Mutex.Value":    {func(s *scene, _ context.Context) error { return returns(s.mutex.Value()) }, libo2dlm.ErrValueLost, libo2dlm.ErrValueLost, nil},
	"Mutex.SetValue": {func(s *scene, _ context.Context) error { return s.mutex.SetValue(nil) }, nil, nil, nil},
	"Mutex.Token":    {func(s *scene, _ context.Context) error { return nothing(s.mutex.Token()) }, nil, nil, nil},

	"Lease.Campaign": {func(s *scene, ctx context.Context) error { return s.lease.Campaign(ctx, nil) }, closed, cancelled, inUse},
	"Lease.Try":      {func(s *scene, _ context.Context) error { return returns(s.lease.Try(nil)) }, closed, nil, inUse},
	"Lease.Run": {func(s *scene, ctx context.Context) error {
		enough := errors.New("enough")
		err := s.lease.Run(ctx, nil, func(context.Context) error { return enough })
		if errors.Is(err, enough) {
			return nil
		}
		return err
	}, closed, nil, nil},
	"Lease.Resign":   {func(s *scene, ctx context.Context) error { return s.lease.Resign(ctx) }, nil, nil, nil},
	"Lease.Owned":    {func(s *scene, _ context.Context) error { return nothing(s.lease.Owned()) }, nil, nil, nil},
	"Lease.PassesOn": {func(s *scene, _ context.Context) error { return nothing(s.lease.PassesOn()) }, nil, nil, nil},
	"Lease.Left":     {func(s *scene, _ context.Context) error { return nothing(s.lease.Left()) }, nil, nil, nil},
	"Lease.Token":    {func(s *scene, _ context.Context) error { return returns(s.lease.Token()) }, noOwner, noOwner, nil},
	"Lease.Asked":    {func(s *scene, _ context.Context) error { return nothing(<-s.lease.Asked()) }, nil, nil, nil},
	"Lease.Proclaim": {func(s *scene, ctx context.Context) error { return s.lease.Proclaim(ctx, nil) }, noOwner, noOwner, nil},
	"Lease.Ask":      {func(s *scene, ctx context.Context) error { return s.lease.Ask(ctx) }, closed, cancelled, nil},
	"Lease.AskOwner": {func(s *scene, ctx context.Context) error { return s.lease.AskOwner(ctx, libo2dlm.Owner{}) }, closed, cancelled, nil},
	"Lease.Owner":    {func(s *scene, ctx context.Context) error { return returns(s.lease.Owner(ctx)) }, closed, cancelled, nil},
	"Lease.Record":   {func(s *scene, ctx context.Context) error { return returns(s.lease.Record(ctx)) }, closed, cancelled, nil},

	"Lease.ReleaseAbandoned": {func(s *scene, ctx context.Context) error { return returns(s.lease.ReleaseAbandoned(ctx)) }, closed, cancelled, nil},

	"Lease.CheckAsked": {func(s *scene, ctx context.Context) error { return s.lease.CheckAsked(ctx) }, nil, nil, nil},
	"Lease.Watch": {func(s *scene, ctx context.Context) error {
		for _, err := range s.lease.Watch(ctx) {
			if !errors.Is(err, noOwner) {
				return err
			}
			break
		}
		return nil
	}, closed, nil, nil},
}

// late is how long methods wait that cannot have what they want.
const late = 300 * time.Millisecond

// noTime is that a second call waits for the first, until late.
var noTime = context.DeadlineExceeded

// forTests are the methods that only tests have.
var forTests = []string{"Domain.BlockFirstTests", "Domain.ClaimFlag", "Domain.DelayRequests", "Domain.ExpireCache",
	"Domain.FlagsAreSettled", "Domain.FreezeCache", "Domain.HoldWatch", "Domain.IsTicking",
	"Domain.Leaving", "Domain.PretendCluster", "Domain.Requests", "Domain.Resources", "Domain.Waiting", "Lease.EndProcess"}

// Every method is in the table.
func TestMethodsAreCalledLate(t *testing.T) {
	for _, of := range []any{&libo2dlm.Domain{}, &libo2dlm.Hold{}, &libo2dlm.Mutex{}, &libo2dlm.Lease{}, &libo2dlm.Semaphore{}, &libo2dlm.Permit{}} {
		typ := reflect.TypeOf(of)
		for i := range typ.NumMethod() {
			name := typ.Elem().Name() + "." + typ.Method(i).Name
			if _, ok := methods[name]; !ok && !slices.Contains(forTests, name) {
				t.Errorf("%s: what does it return after Close, with a context that has ended, and the second time?", name)
			}
		}
	}
}

// caught calls a method on a goroutine of its own, as a handler of signals does, and returns its outcome. It has
// to come soon.
func caught(s *scene, m method, ctx context.Context) error {
	result := make(chan error, 1)
	go func() {
		defer func() {
			if p := recover(); p != nil {
				result <- fmt.Errorf("%w: %v", errPanic, p)
			}
		}()
		result <- m.call(s, ctx)
	}()
	select {
	case err := <-result:
		return err
	case <-time.After(patience):
		return errors.New("it has not returned")
	}
}

func TestMethodsLate(t *testing.T) {
	for name, m := range methods {
		onNode := joinNode
		if !strings.HasPrefix(name, "Hold.") && !strings.HasPrefix(name, "Mutex.") {
			onNode = joinWithAgent // which takes a while to start
		}
		for kind, join := range map[string]joiner{"directory": join, "node": onNode} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				t.Run("after Close", func(t *testing.T) {
					s := newScene(t, join(t, newMount(t), libo2dlm.JoinOptions{}))
					defer s.end()
					if err := s.d.Close(); !errors.Is(err, inUse) {
						t.Fatal(err)
					}
					mine := openMine(t)
					expect(t, caught(s, m, t.Context()), m.closed)
					mine.untouched()
				})
				t.Run("twice", func(t *testing.T) {
					s := newScene(t, join(t, newMount(t), libo2dlm.JoinOptions{}))
					defer s.end()
					if err := caught(s, m, t.Context()); err == nil {
						expect(t, caught(s, m, t.Context()), m.again)
					}
				})
				t.Run("after the end of its context", func(t *testing.T) {
					s := newScene(t, join(t, newMount(t), libo2dlm.JoinOptions{}))
					defer s.end()
					ctx, cancel := context.WithCancel(t.Context())
					cancel()
					expect(t, caught(s, m, ctx), m.ended)
				})
			})
		}
	}
}

func joinWithAgent(tb testing.TB, mount string, _ libo2dlm.JoinOptions) *libo2dlm.Domain {
	return joinAgentNode(tb.(*testing.T), mount, tb.TempDir())
}

func expect(t *testing.T, got, want error) {
	t.Helper()
	if want == nil && got != nil || !errors.Is(got, want) {
		t.Errorf("it returns %v, want %v", got, want)
	}
}

// end gives up what is still held.
func (s *scene) end() {
	for _, giveUp := range s.more {
		_ = giveUp()
	}
	_ = s.hold.Release()
	if s.mutex.Token() != 0 {
		s.mutex.Unlock()
	}
	_ = s.lease.Resign(context.Background())
}

// ownFiles are files that the program opens after Close, under the numbers that the domain had.
type ownFiles struct {
	t     *testing.T
	dir   string
	files []*os.File
}

func openMine(t *testing.T) *ownFiles {
	o := &ownFiles{t: t, dir: t.TempDir()}
	for range 16 {
		f, err := os.Open(o.dir)
		if err != nil {
			t.Fatal(err)
		}
		o.files = append(o.files, f)
	}
	return o
}

// untouched fails the test if the library has closed one of them, or made a file there.
func (o *ownFiles) untouched() {
	o.t.Helper()
	for _, f := range o.files {
		if _, err := unix.FcntlInt(f.Fd(), unix.F_GETFD, 0); err != nil {
			o.t.Errorf("a file of the program was closed: %v", err)
		}
		f.Close()
	}
	if made, err := os.ReadDir(o.dir); err != nil || len(made) > 0 {
		o.t.Errorf("in a directory of the program: %v, %v", made, err)
	}
}
