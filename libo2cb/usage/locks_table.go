// SPDX-License-Identifier: Apache-2.0

package usage

import (
	"cmp"
	"maps"
	"slices"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
)

// This file combines the open files and the waiting threads of all processes into the holders and waiters of each
// lock.
//
// A process takes a lock in two steps. Opening its file gets the lock for this node, and flock(2) on that file
// excludes the other processes of this node. So a process can wait for another node in open(2), or for a local
// process in flock(2).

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
	open    LockLevel // the level at which it has opened the file
	flocked LockLevel // the level of its flock(2); empty if it has none
	cached  bool      // it has released the lock on all these descriptors, and only keeps them open for reuse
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
		// cached starts as true, and stays so only if every descriptor is cached.
		s.uses = append(s.uses, lockUse{pid: pid, command: command, cached: true})
		at = len(s.uses) - 1
	}
	u := &s.uses[at]
	u.open = higher(u.open, l.open)
	u.flocked = higher(u.flocked, l.flocked)
	u.cached = u.cached && l.cached
}

// higher returns the higher of two levels. The order is: empty, shared, exclusive.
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
	unknown, seen := []LockWaiter{}, map[int]bool{}
	for _, w := range all {
		if seen[w.PID] { // a process can have thousands of waiting threads
			continue
		}
		seen[w.PID] = true
		waiter := LockWaiter{PID: w.PID, Command: w.Command, Kernel: true}
		list := &unknown // where the waiter belongs
		if s := t.requestedBy(w.PID); s != nil {
			// The process is listed already, for its request. The new entry replaces that one.
			s.waiters = slices.DeleteFunc(s.waiters, func(w LockWaiter) bool { return w.PID == waiter.PID })
			list = &s.waiters
		} else if s := t.behindGate(w.PID); s != nil {
			list = &s.waiters
		}
		*list = append(*list, waiter)
	}
	return unknown
}

// ticket is a helper lock of a queue, and the process that has it open.
type ticket struct {
	lock
	waiter LockWaiter
}

// addTickets sets the field Queue of each waiter that has a ticket. unknown are the processes that wait in the
// kernel for a lock that is not known. A ticket can reveal that lock, and addTickets returns the waiters that remain
// unknown.
//
// A process that was stopped between two steps of its request may have only its ticket. It blocks the queue, so it
// becomes a waiter here.
func (t lockTable) addTickets(tickets []ticket, unknown []LockWaiter) []LockWaiter {
	if len(tickets) == 0 {
		return unknown
	}
	// queues finds a lock by its domain and the name of its queue.
	inKernel, queues := slices.Clone(unknown), map[[2]string]*lockState{}
	for domain, locks := range t {
		for name, s := range locks {
			queues[[2]string{domain, dlmfs.Queue(name)}] = s
		}
	}
	for _, k := range tickets {
		same := func(w LockWaiter) bool { return w.PID == k.waiter.PID }
		// s is the lock whose queue the ticket belongs to, or nil if this node has no file of that lock. The process
		// is listed as a waiter of s, or else among the unknown ones.
		list, s := &unknown, queues[[2]string{k.domain, dlmfs.QueueOf(k.resource)}]
		if s != nil {
			list = &s.waiters
			unknown = slices.DeleteFunc(unknown, func(w LockWaiter) bool { return same(w) && w.Queue == "" })
		}
		if !slices.ContainsFunc(*list, same) {
			*list = append(*list, k.waiter)
		}
		w := &(*list)[slices.IndexFunc(*list, same)]
		w.Kernel = w.Kernel || slices.ContainsFunc(inKernel, same)
		// Decide whether the process is first in the queue. A "slot" is the helper lock that holds a place in the
		// queue, and only slots have names of the maximum length. A process with a slot waits in the kernel until it
		// is first. So it is first if it does not wait in the kernel, or if it has advanced to the lock's gate.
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

// report returns the holders and waiters of the lock. A process that has the file open counts as a waiter if the
// flock(2) of another process blocks it.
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
