// SPDX-License-Identifier: Apache-2.0

package model

import "slices"

type level uint8

const (
	none level = iota // DLM_LOCK_IV
	null
	shared
	exclusive
)

func conflict(a, b level) bool { return min(a, b) >= shared && max(a, b) == exclusive }

// highestBeside is user_highest_compat_lock_level.
func highestBeside(l level) level { return [...]level{exclusive, exclusive, shared, null}[l] }

// node is one node's state of the lock.
type node struct {
	// struct user_lock_res
	level, requested, blocking                level
	readers, writers                          uint8
	busy, blocked, queued, inCancel, teardown bool

	// The call into the DLM that the worker is about to make.
	cancels, convertsDown bool

	// struct dlm_lock at the master, and its messages to the node
	granted, wanted, bast level
	ast                   bool
}

func (n *node) holders(l level) *uint8 {
	if l == exclusive {
		return &n.writers
	}
	return &n.readers
}

func (n *node) canConvertDown() bool {
	return n.writers == 0 && (n.readers == 0 || n.blocking == shared)
}

// close is user_dlm_cluster_unlock.
func (n *node) close(l level) {
	*n.holders(l)--
	n.queued = n.queued || n.blocked && n.canConvertDown()
}

// receiveAST is user_ast. It leaves inCancel set, which is fault 1.
func (n *node) receiveAST() {
	if n.requested < n.level && n.requested <= highestBeside(n.blocking) {
		n.blocking, n.blocked = none, false
	}
	n.level, n.requested, n.busy, n.ast = n.requested, none, false, false
}

// receiveBAST is user_bast.
func (n *node) receiveBAST() {
	n.blocked, n.queued, n.blocking, n.bast = true, true, max(n.blocking, n.bast), none
}

// unblock is user_dlm_unblock_lock, up to its call into the DLM.
func (n *node) unblock() {
	switch n.queued = false; {
	case !n.blocked, n.teardown, n.busy && n.inCancel:
	case n.busy:
		n.inCancel, n.cancels = true, true
	case n.canConvertDown():
		n.requested, n.busy, n.convertsDown = highestBeside(n.blocking), true, true
	}
}

// wake is wake_up of a node's l_event.
func (w *world) wake(at int) {
	n := &w.nodes[at]
	for i, program := range w.programs {
		switch p := &w.processes[i]; {
		case program.node != at:
		case p.step == sleepsBusy && !n.busy, p.step == sleepsBlocked && !n.blocked:
			p.step = opens
		case p.step == sleepsInUnlink:
			p.step = unlinks
		}
	}
}

// canGrant is the test of dlm_can_grant_new_lock and __dlmconvert_master. Both ignore new locks that wait.
func (s *state) canGrant(at int, l level) bool {
	for i, other := range s.nodes {
		converting := other.granted != none && conflict(other.wanted, l)
		if i != at && (conflict(other.granted, l) || converting) {
			return false
		}
	}
	return true
}

func (s *state) enqueue(at int, l level) {
	s.queue[slices.Index(s.queue[:], 0)] = uint8(at + 1)
	s.nodes[at].wanted, s.dirty = l, true
}

func (s *state) dequeue(at int) {
	_ = slices.DeleteFunc(s.queue[:], func(entry uint8) bool { return int(entry) == at+1 }) // clears the rest
	s.nodes[at].wanted = none
	s.dirty = s.queue[0] != 0
}

// grant includes dlm_should_cancel_bast.
func (s *state) grant(at int, l level) {
	s.dequeue(at)
	n := &s.nodes[at]
	if n.granted, n.ast = l, true; !conflict(l, n.bast) {
		n.bast = none
	}
}

// shuffle is dlm_shuffle_lists. A conversion that must wait also keeps all new locks waiting.
func (s *state) shuffle() {
	canGrant := true
	for _, converting := range []bool{true, false} {
		head := slices.IndexFunc(s.queue[:], func(entry uint8) bool {
			return entry != 0 && (s.nodes[entry-1].granted != none) == converting
		})
		if head < 0 {
			continue
		}
		at := int(s.queue[head] - 1)
		wanted := s.nodes[at].wanted
		for i := range s.nodes {
			if other := &s.nodes[i]; i != at && conflict(other.granted, wanted) {
				canGrant, other.bast = false, max(other.bast, wanted)
			}
		}
		if canGrant {
			s.grant(at, wanted)
			s.shuffle()
			break
		}
	}
	s.dirty = false
}

// deliver delivers a message to a node. dlm_flush_asts sends all ASTs before a BAST.
func (w *world) deliver(at int) (action string) {
	switch n := &w.nodes[at]; {
	case n.ast:
		n.receiveAST()
		action = "gets its grant"
	case n.bast != none && !slices.ContainsFunc(w.nodes[:], func(n node) bool { return n.ast }):
		n.receiveBAST()
		action = "is asked for the lock"
	default:
		return ""
	}
	w.wake(at)
	return action
}

// work takes the next step of a node's worker.
func (w *world) work(at int) (action string) {
	switch n := &w.nodes[at]; {
	case n.cancels && n.wanted == none: // o2dlm_unlock_ast_wrapper drops DLM_CANCELGRANT
		n.cancels = false
		return "cancels, but the master has no request"
	case n.cancels: // user_unlock_ast
		w.dequeue(at)
		n.cancels, n.inCancel, n.busy, n.requested = false, false, false, none
		n.queued = n.queued || n.blocked
		w.wake(at)
		return "cancels"
	case n.convertsDown:
		n.convertsDown = false
		w.grant(at, n.requested)
		return "converts down"
	case n.queued:
		n.unblock()
		return "runs its worker"
	}
	return ""
}

// inKernel takes the next step of a process in user_dlm_cluster_lock or user_dlm_destroy_lock.
func (w *world) inKernel(i int) (action string) {
	p, at := &w.processes[i], w.programs[i].node
	n := &w.nodes[at]
	switch p.step {
	case opens:
		w.open(p, n)
		return "opens"
	case sends:
		switch p.step = sleepsBusy; {
		case w.canGrant(at, p.asks()):
			w.grant(at, p.asks())
		case p.nonblocking:
			p.step = isRefused
		default:
			w.enqueue(at, p.asks())
		}
		return "reaches the master"
	case isRefused: // user_recover_from_dlm_error wakes no process, which is fault 3
		n.busy, n.requested = false, none
		p.openFailed()
		return "is refused"
	case unlinks:
		switch n.teardown = true; {
		case n.busy:
			p.step = sleepsInUnlink
		case n.readers+n.writers > 0:
			n.teardown, *p = false, process{}
		default:
			p.step = unlocks
		}
		return "unlinks"
	case unlocks:
		if n.cancels || n.convertsDown {
			return ""
		}
		w.wake(at) // user_unlock_ast leaves USER_LOCK_BLOCKED set, which is a part of fault 18
		*n, *p = node{}, process{}
		w.dequeue(at)
		return "has removed the lock"
	}
	return ""
}

// open is one round of the loop in user_dlm_cluster_lock.
func (w *world) open(p *process, n *node) {
	signalled := p.call == downgrade && p.held == none
	switch l := p.asks(); {
	case signalled, n.teardown:
		p.openFailed()
	case n.busy && l > n.level:
		p.step = sleepsBusy
	case n.blocked && l > highestBeside(n.blocking):
		p.step = sleepsBlocked
	case l > n.level:
		n.requested, n.busy, p.step = l, true, sends
	default:
		*n.holders(l)++
		p.step = hasOpened
	}
}
