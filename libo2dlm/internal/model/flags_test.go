// SPDX-License-Identifier: Apache-2.0

package model

import "testing"

// phase is what the only program of a node does with an exclusive lock that has a flag.
type phase uint8

const (
	resting       phase = iota
	testsEarly          // a try tests the flag before it waits for the gate
	endsEarlyTest       // that test was granted, and has yet to remove the flag
	awaitsGate          // in the kernel
	readsHint           // it has the gate, as in the next three phases
	testsLate           // the gate's value says that a flag may be raised
	endsLateTest        // like endsEarlyTest
	awaitsLock          // in the kernel
	caches              // a Mutex has the lock, but no writer
	writesCached        // its writer has found the lock cached, so it has no gate
	holdsYoung          // it has the lock and the gate
	holdsRaised         // it also has the flag, and has yet to close the gate
	holdsFlagged        // it has the lock and the flag
	lowers              // it has closed the lock, and has yet to remove the flag
)

// party is a node and its program.
type party struct {
	phase   phase
	gate    bool // the program has the gate
	flag    bool // the node holds or caches the flag
	patient bool // the call has no deadline, so it ignores flags
	reader  bool // the call is a Lock or RLock for the shared level; its hold ends at once
	early   bool // the call has found no flag while a Mutex cached the lock, or before its writer had one
	passed  bool // a write that had a flag has ended while this call polled
}

func (p party) holds() bool { return p.phase >= caches && p.phase <= holdsFlagged }

// usesFlag reports whether the program has the flag open or claimed, so that a sweep leaves it alone.
func (p party) usesFlag() bool {
	switch p.phase {
	case endsEarlyTest, endsLateTest, holdsRaised, holdsFlagged:
		return true
	}
	return false
}

type parties struct {
	all  [3]party
	hint bool // the value of the gate asks for a test
}

// flagRules names the steps that are left out.
type flagRules struct {
	noKeptGate, noHint, noLateTest, noSweep              bool
	noHintAtUnlock, noReleaseAfterFlag, noGateForReaders bool
}

const (
	leftBehind = "a call that can give up waits in the kernel for a holder that has a flag"
	starved    = "a Mutex raises its flag again before a call that polls has had the lock"
	staleFlag  = "a flag stays although no program runs"
)

// next is a system.
func (r flagRules) next(s parties, visit func(parties, event)) (fault string) {
	stale, quiet := false, true
	for i, p := range s.all {
		var others party
		held, unflagged := false, false
		for j, o := range s.all {
			if j != i {
				others.gate = others.gate || o.gate
				others.flag = others.flag || o.flag
				held = held || o.holds()
				unflagged = unflagged || o.phase == caches || o.phase == writesCached
				if p.passed && o.phase == holdsFlagged {
					return starved
				}
			}
		}
		if p.phase == awaitsLock && !p.patient && !p.early && held {
			return leftBehind
		}
		r.unlock(s, i, visit)
		stale = stale || p.flag && r.noSweep
		quiet = quiet && p.phase == resting
		try := func(step func(p *party, hint *bool) string) {
			after := s
			if action := step(&after.all[i], &after.hint); action != "" {
				visit(after, event{"program", i, action})
			}
		}
		try(func(p *party, hint *bool) string {
			// The manual names this exception: the holder has no flag yet, and no gate.
			p.early = p.early || p.phase == testsLate && unflagged
			return r.proceed(p, hint, others, held)
		})
		for _, step := range []func(*party) string{lockWithDeadline, lockWithoutDeadline, r.readWithDeadline, giveUp, kill, r.sweep} {
			try(func(p *party, _ *bool) string { return step(p) })
		}
	}
	if stale && quiet {
		return staleFlag
	}
	return ""
}

// proceed takes the next step of a try, of a Lock or of a holder. held says that another program holds the lock.
func (r flagRules) proceed(p *party, hint *bool, others party, held bool) (action string) {
	switch p.phase {
	case resting:
		p.phase = testsEarly
		return "tries"
	case testsEarly, testsLate:
		if others.flag {
			return ""
		}
		p.flag = true
		p.phase++
		return "is granted the flag"
	case endsEarlyTest:
		p.flag, p.phase = false, awaitsGate
		return "removes the flag"
	case endsLateTest:
		p.flag, p.phase = false, awaitsLock
		return "removes the flag"
	case awaitsGate:
		if others.gate {
			return ""
		}
		p.gate, p.phase = true, readsHint
		return "takes the gate"
	case readsHint:
		p.phase = awaitsLock
		if *hint && !p.patient && !r.noLateTest {
			p.phase = testsLate
		}
		return "reads the hint"
	case awaitsLock:
		if held {
			return ""
		}
		*hint = *hint && p.patient
		if p.reader {
			*p = party{flag: p.flag}
			return "reads"
		}
		*p = party{phase: holdsYoung, gate: !r.noKeptGate, flag: p.flag}
		return "holds the lock"
	case caches:
		p.phase = writesCached
		return "locks its Mutex again"
	case writesCached:
		if others.flag {
			return ""
		}
		p.flag, p.phase = true, holdsFlagged
		return "raises the flag"
	case holdsYoung:
		if others.flag {
			return ""
		}
		p.flag, p.phase = true, holdsRaised
		return "raises the flag"
	case holdsRaised:
		*hint = *hint || !r.noHint
		p.gate, p.phase = false, holdsFlagged
		return "sets the hint, and closes the gate"
	case lowers:
		*p = party{}
		return "removes the flag"
	}
	return ""
}

// unlock is the Unlock of a Mutex that keeps the lock. giveUp has the one that releases it. The model leaves out the
// hold-off, during which a Mutex may pass a waiter.
func (r flagRules) unlock(s parties, i int, visit func(parties, event)) {
	p := &s.all[i]
	switch {
	case p.phase == holdsYoung:
		s.hint = s.hint || !r.noHintAtUnlock
	case p.phase == writesCached:
	case p.phase == holdsFlagged && r.noReleaseAfterFlag:
		p.flag = false
		for j := range s.all {
			s.all[j].passed = s.all[j].phase == testsLate
		}
	default:
		return
	}
	p.gate, p.phase = false, caches
	visit(s, event{"program", i, "unlocks its Mutex"})
}

// readWithDeadline begins a shared request whose nonblocking attempt was refused.
func (r flagRules) readWithDeadline(p *party) (action string) {
	if p.phase != resting {
		return ""
	}
	p.phase, p.reader = awaitsGate, true
	if r.noGateForReaders {
		p.phase = awaitsLock
	}
	return "reads with a deadline"
}

func lockWithDeadline(p *party) (action string) {
	if p.phase != resting {
		return ""
	}
	p.phase = awaitsGate
	return "locks with a deadline"
}

func lockWithoutDeadline(p *party) (action string) {
	if p.phase != resting {
		return ""
	}
	p.phase, p.patient = awaitsGate, true
	return "locks without a deadline"
}

// giveUp ends a call that polls, or a hold.
func giveUp(p *party) (action string) {
	switch {
	case p.phase == testsEarly, p.phase == testsLate, p.holds() && !p.usesFlag():
		*p = party{flag: p.flag}
	case p.holds():
		*p = party{phase: lowers, flag: true}
	default:
		return ""
	}
	return "gives up or releases"
}

// kill leaves the flag cached. A request in the kernel outlives the process, so it has to end first.
func kill(p *party) (action string) {
	if p.phase == awaitsGate || p.phase == awaitsLock {
		return ""
	}
	*p = party{flag: p.flag}
	return "is killed"
}

func (r flagRules) sweep(p *party) (action string) {
	if r.noSweep || p.usesFlag() {
		return ""
	}
	p.flag = false
	return "has its flag swept"
}

func TestFlags(t *testing.T) {
	expect(t, search(flagRules{}.next), "")
	for _, broken := range []flagRules{{noKeptGate: true}, {noHint: true}, {noLateTest: true}, {noHintAtUnlock: true}, {noGateForReaders: true}} {
		expect(t, search(broken.next), leftBehind)
	}
	expect(t, search(flagRules{noReleaseAfterFlag: true}.next), starved)
	expect(t, search(flagRules{noSweep: true}.next), staleFlag)
}
