// SPDX-License-Identifier: Apache-2.0

package usage

import (
	"cmp"
	"maps"
	"slices"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
)

// lockTable holds the locks of a node, by domain and name.
type lockTable map[string]map[string]*lockState

// lockState holds the users and waiters of one lock.
type lockState struct {
	uses    []lockUse
	waiters []LockWaiter
}

// lockUse combines the descriptors that one process has for a lock. It has their highest levels.
type lockUse struct {
	pid     int
	command string
	open    LockLevel
	flocked LockLevel // empty when none has one
	cached  bool      // it has released the lock
}

// domain returns the locks of a domain. It adds the domain if it is missing.
func (t lockTable) domain(name string) map[string]*lockState {
	if t[name] == nil {
		t[name] = map[string]*lockState{}
	}
	return t[name]
}

// resource returns the state of a lock. It adds the lock if it is missing.
func (t lockTable) resource(domain, name string) *lockState {
	locks := t.domain(domain)
	if locks[name] == nil {
		locks[name] = &lockState{}
	}
	return locks[name]
}

// addRequest records a process that has opened the lock with O_PATH, as libo2dlm does while it waits.
func (s *lockState) addRequest(pid int, command string) {
	if w := (LockWaiter{PID: pid, Command: command}); !slices.Contains(s.waiters, w) {
		s.waiters = append(s.waiters, w)
	}
}

// requestedBy returns the lock that a process waits for, or nil unless there is exactly one.
func (t lockTable) requestedBy(pid int) (found *lockState) {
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

// add records a descriptor of a process.
func (s *lockState) add(pid int, command string, l lock) {
	at := slices.IndexFunc(s.uses, func(u lockUse) bool { return u.pid == pid })
	if at < 0 {
		s.uses = append(s.uses, lockUse{pid: pid, command: command, cached: true})
		at = len(s.uses) - 1
	}
	u := &s.uses[at]
	u.open = higher(u.open, l.open)
	u.flocked = higher(u.flocked, l.flocked)
	u.cached = u.cached && l.cached
}

func higher(a, b LockLevel) LockLevel {
	if b == ExclusiveLock {
		return b
	}
	return cmp.Or(a, b)
}

// level returns the level at which the process holds or wants the lock.
func (u lockUse) level() LockLevel { return cmp.Or(u.flocked, u.open) }

// blockedBy reports whether the process has no flock yet, and another one holds a conflicting flock.
func (u lockUse) blockedBy(all []lockUse) bool {
	return u.flocked == "" && slices.ContainsFunc(all, func(o lockUse) bool {
		return o.flocked == ExclusiveLock || o.flocked == SharedLock && u.open == ExclusiveLock
	})
}

// addWaiting assigns the processes that wait in the kernel to their locks, and returns those whose lock is unknown.
// A thread in open(2) has no descriptor yet, so the lock is inferred from the process's request or from its gate.
func (t lockTable) addWaiting(all []Waiter) []LockWaiter {
	left, seen := []LockWaiter{}, map[int]bool{}
	for _, w := range all {
		if seen[w.PID] { // a process can have thousands of waiting threads
			continue
		}
		seen[w.PID] = true
		waiter := LockWaiter{PID: w.PID, Command: w.Command, Kernel: true}
		to := &left
		if s := t.requestedBy(w.PID); s != nil {
			s.waiters = slices.DeleteFunc(s.waiters, func(w LockWaiter) bool { return w.PID == waiter.PID })
			to = &s.waiters
		} else if s := t.behindGate(w.PID); s != nil {
			to = &s.waiters
		}
		*to = append(*to, waiter)
	}
	return left
}

// ticket is a helper lock of a queue, and the process that has it open.
type ticket struct {
	lock
	waiter LockWaiter
}

// addTickets gives the waiters their places in the queues. With an earlier version of libo2dlm, the process of a
// request that has timed out has only its ticket, and becomes a waiter here. It takes and returns the waiters
// whose lock is not known.
func (t lockTable) addTickets(tickets []ticket, unknown []LockWaiter) []LockWaiter {
	if len(tickets) == 0 {
		return unknown
	}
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
		holdsGate := func() bool { return s != nil && t.behindGate(w.PID) == s }
		if len(k.resource) == dlmfs.MaxName && (!w.Kernel || holdsGate()) {
			w.Queue = queueFirst
		}
		w.Queue = cmp.Or(w.Queue, queueWaiting)
	}
	return unknown
}

// behindGate returns the lock whose gate a process holds, or nil unless it holds exactly one gate.
func (t lockTable) behindGate(pid int) (found *lockState) {
	holds := func(u lockUse) bool { return u.pid == pid && u.flocked != "" }
	for _, locks := range t {
		for name, gate := range locks {
			if !dlmfs.IsGate(name) || !slices.ContainsFunc(gate.uses, holds) {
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

// report returns the locks of a domain, sorted by name.
func (t lockTable) report(domain string) LockDomain {
	d := LockDomain{Name: domain, Resources: []LockResource{}}
	for _, name := range slices.Sorted(maps.Keys(t[domain])) {
		d.Resources = append(d.Resources, t[domain][name].report(name))
	}
	return d
}

func (s *lockState) report(name string) LockResource {
	l := LockResource{
		Name:    name,
		Gate:    dlmfs.IsGate(name),
		Holders: []LockHolder{},
		Waiters: append([]LockWaiter{}, s.waiters...),
	}
	for _, u := range s.uses {
		if u.blockedBy(s.uses) {
			l.Waiters = append(l.Waiters, LockWaiter{PID: u.pid, Command: u.command, Level: u.open})
			continue
		}
		l.Level = higher(l.Level, u.level())
		l.Holders = append(l.Holders, LockHolder{
			PID:       u.pid,
			Command:   u.command,
			Level:     u.level(),
			Unguarded: u.flocked == "",
			Cached:    u.cached,
		})
	}
	slices.SortFunc(l.Waiters, func(a, b LockWaiter) int { return a.PID - b.PID })
	return l
}

// guardedBy returns the name of the lock that a gate guards, or "" if it is not in locks.
func guardedBy(gate string, locks map[string]*lockState) string {
	for name := range locks {
		if !dlmfs.IsGate(name) && dlmfs.Gate(name) == gate {
			return name
		}
	}
	return ""
}
