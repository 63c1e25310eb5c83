// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"math/rand/v2"
	"os"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// member is this process in one domain, which it joins again and again.
type member struct {
	*report
	domain        string
	options       libo2dlm.JoinOptions // those on which all programs agree
	disk          *os.File
	firstRegister int
	current       atomic.Pointer[session]
}

// session lasts from a Join to its Close.
type session struct {
	*libo2dlm.Domain
	mutexes [fixedNames]*libo2dlm.Mutex
}

func newMember(r *report, domain string, options libo2dlm.JoinOptions, disk *os.File, firstRegister int) *member {
	m := &member{report: r, domain: domain, options: options, disk: disk, firstRegister: firstRegister}
	m.current.Store(m.join())
	return m
}

func oneIn(n int) bool { return rand.IntN(n) == 0 }

func pick[T any](choices ...T) T { return choices[rand.IntN(len(choices))] }

// join joins with random options.
func (m *member) join() *session {
	o := m.options
	o.Fair, o.NoCache = oneIn(3), oneIn(3)
	o.TryGrace, o.MaxWaiters = pick(0, -1, 5*time.Millisecond), pick(0, 0, 2)
	if oneIn(3) {
		o.Leaked = func(l libo2dlm.Leak) { m.wrong("%v", l) }
	}
	s := &session{Domain: must(libo2dlm.Join(context.Background(), m.domain, &o))}
	for field, value := range reflect.ValueOf(o).Fields() {
		if !value.IsZero() {
			m.used("JoinOptions." + field.Name)
		}
	}
	for i := range s.mutexes {
		s.mutexes[i] = s.Mutex(fixedName(i).name, &libo2dlm.MutexOptions{Idle: time.Second, HoldOff: pick[time.Duration](0, -1)})
	}
	m.used("Domain.Mutex")
	return s
}

// rejoin closes the domain while other goroutines use it.
func (m *member) rejoin() {
	old := m.current.Swap(m.join())
	m.note("Domain.Close", old.Close(), libo2dlm.ErrInUse)
	<-old.Lost()
	if stats := old.Stats(); stats.Requests < 0 || stats.Waiters < 0 {
		m.wrong("statistics: %+v", stats)
	}
	m.used("Domain.Lost", "Domain.Stats")
}
