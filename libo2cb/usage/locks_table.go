// SPDX-License-Identifier: Apache-2.0

package usage

import (
	"cmp"
	"maps"
	"slices"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
)

// lockTable is what is known of the locks of a node, by domain and name.
type lockTable map[string]map[string]*lockState

// lockState is what is known of one lock.
type lockState struct {
	uses    []lockUse
	waiters []LockWaiter
}

// lockUse is what one process has open of a lock: the highest level of its
// descriptors, and of the flock that one of them has.
type lockUse struct {
	pid     int
	command string
	open    LockLevel
	flocked LockLevel // empty when none has one
	cached  bool      // it has released the lock
}

// domain returns the locks of a domain, which it enters into the table.
func (t lockTable) domain(name string) map[string]*lockState {
	if t[name] == nil {
		t[name] = map[string]*lockState{}
	}
	return t[name]
}

// resource returns a lock, which it enters into the table.
func (t lockTable) resource(domain, name string) *lockState {
	locks := t.domain(domain)
	if locks[name] == nil {
		locks[name] = &lockState{}
	}
	return locks[name]
}

// ask notes a process that has a lock's file open as a mere place (O_PATH), which is how
// package libo2dlm shows for what it waits.
func (s *lockState) ask(pid int, command string) {
	if w := (LockWaiter{PID: pid, Command: command}); !slices.Contains(s.waiters, w) {
		s.waiters = append(s.waiters, w)
	}
}

// asked returns the lock for which, alone of all, a process shows that it waits.
func (t lockTable) asked(pid int) (found *lockState) {
	for _, locks := range t {
		for _, s := range locks {
			if !slices.ContainsFunc(s.waiters, func(w LockWaiter) bool { return w.PID == pid }) {
				continue
			}
			if found != nil {
				return nil
			}
			found = s
		}
	}
	return found
}

// add notes a descriptor of a process.
func (s *lockState) add(pid int, command string, l lock) {
	at := slices.IndexFunc(s.uses, func(u lockUse) bool { return u.pid == pid })
	if at < 0 {
		s.uses = append(s.uses, lockUse{pid: pid, command: command, cached: true})
		at = len(s.uses) - 1
	}
	u := &s.uses[at]
	u.open, u.flocked, u.cached = higher(u.open, l.open), higher(u.flocked, l.flocked), u.cached && l.cached
}

func higher(a, b LockLevel) LockLevel {
	if b == ExclusiveLock {
		return b
	}
	return cmp.Or(a, b)
}

// level is that at which the process holds or wants the lock.
func (u lockUse) level() LockLevel { return cmp.Or(u.flocked, u.open) }

// behind reports whether a process that has the lock open without the flock waits for
// another one that has it.
func (u lockUse) behind(all []lockUse) bool {
	return u.flocked == "" && slices.ContainsFunc(all, func(o lockUse) bool {
		return o.flocked == ExclusiveLock || o.flocked == SharedLock && u.open == ExclusiveLock
	})
}

// addWaiting puts processes that wait in the kernel to the locks that they wait for,
// and returns those of which that is not known: a thread in open(2) has no descriptor
// yet, but who asks for a lock through its gate has the gate.
func (t lockTable) addWaiting(all []Waiter) []LockWaiter {
	left := []LockWaiter{}
	for _, w := range all {
		waiter := LockWaiter{PID: w.PID, Command: w.Command, Kernel: true}
		to := &left
		if s := t.asked(w.PID); s != nil {
			s.waiters = slices.DeleteFunc(s.waiters, func(w LockWaiter) bool { return w.PID == waiter.PID })
			to = &s.waiters
		} else if s := t.behindGate(w.PID); s != nil {
			to = &s.waiters
		}
		if !slices.Contains(*to, waiter) { // another thread of it
			*to = append(*to, waiter)
		}
	}
	return left
}

// ticket is a helper lock of a queue, and the process that has it open.
type ticket struct {
	lock
	waiter LockWaiter
}

// addTickets gives the waiters their places in the queues. In earlier versions, the process of a request that has
// timed out has only its ticket, and becomes a waiter here. It takes and returns the waiters whose lock is not known.
func (t lockTable) addTickets(tickets []ticket, unknown []LockWaiter) []LockWaiter {
	before, queues := slices.Clone(unknown), map[[2]string]*lockState{}
	for domain, locks := range t {
		for name, s := range locks {
			queues[[2]string{domain, dlmfs.Queue(name)}] = s
		}
	}
	for _, k := range tickets {
		same := func(w LockWaiter) bool { return w.PID == k.waiter.PID }
		to, s := &unknown, queues[[2]string{k.domain, dlmfs.QueueOf(k.resource)}]
		if s != nil {
			to = &s.waiters
			unknown = slices.DeleteFunc(unknown, func(w LockWaiter) bool { return same(w) && w.Queue == "" })
		}
		if !slices.ContainsFunc(*to, same) {
			*to = append(*to, k.waiter)
		}
		w := &(*to)[slices.IndexFunc(*to, same)]
		w.Kernel = w.Kernel || slices.ContainsFunc(before, same)
		// Only slots have the longest name. A process that has its slot waits in the kernel until it is first.
		if len(k.resource) == dlmfs.MaxName && (!w.Kernel || s != nil && t.behindGate(w.PID) == s) {
			w.Queue = queueFirst
		}
		w.Queue = cmp.Or(w.Queue, queueWaiting)
	}
	return unknown
}

// behindGate returns the lock whose gate, alone of all gates, a process holds.
func (t lockTable) behindGate(pid int) (found *lockState) {
	for _, locks := range t {
		for name, gate := range locks {
			if !dlmfs.IsGate(name) || !slices.ContainsFunc(gate.uses, func(u lockUse) bool { return u.pid == pid && u.flocked != "" }) {
				continue
			}
			s := locks[guardedBy(name, locks)]
			if s == nil || found != nil {
				return nil
			}
			found = s
		}
	}
	return found
}

// report returns what there is to say about a domain.
func (t lockTable) report(domain string) LockDomain {
	d := LockDomain{Name: domain, Resources: []LockResource{}}
	for _, name := range slices.Sorted(maps.Keys(t[domain])) {
		d.Resources = append(d.Resources, t[domain][name].report(name))
	}
	return d
}

func (s *lockState) report(name string) LockResource {
	l := LockResource{Name: name, Gate: dlmfs.IsGate(name), Holders: []LockHolder{}, Waiters: append([]LockWaiter{}, s.waiters...)}
	for _, u := range s.uses {
		if u.behind(s.uses) {
			l.Waiters = append(l.Waiters, LockWaiter{PID: u.pid, Command: u.command, Level: u.open})
			continue
		}
		l.Level = higher(l.Level, u.level())
		l.Holders = append(l.Holders, LockHolder{PID: u.pid, Command: u.command, Level: u.level(), Unguarded: u.flocked == "", Cached: u.cached})
	}
	slices.SortFunc(l.Waiters, func(a, b LockWaiter) int { return a.PID - b.PID })
	return l
}

// guardedBy returns which of the locks a gate guards; empty when it is not there.
func guardedBy(gate string, locks map[string]*lockState) string {
	for name := range locks {
		if !dlmfs.IsGate(name) && dlmfs.Gate(name) == gate {
			return name
		}
	}
	return ""
}
