// SPDX-License-Identifier: Apache-2.0

package model

import "testing"

// member is a process with its own claim file. Each system call of claim.Marks is one step.
type member struct {
	// What the other processes see.
	joined, requestMark, blanketMark bool

	admitted bool
	blanket  bool // the process relies on its blanket mark
	testing  bool // it has set its request mark, and has yet to look for others
	inKernel bool
}

type members [3]member

// markRules names the steps that are left out.
type markRules struct{ noAdmission, noMemberTest, noCoveredMarks, noRequestTest bool }

const meeting = "two groups are in the kernel"

// next is a system.
func (r markRules) next(s members, visit func(members, event)) (fault string) {
	for i, m := range s {
		var others member
		for j, o := range s {
			if j != i {
				others.joined = others.joined || o.joined
				others.requestMark = others.requestMark || o.requestMark
				others.blanketMark = others.blanketMark || o.blanketMark
				others.inKernel = others.inKernel || o.inKernel
			}
		}
		if m.inKernel && others.inKernel {
			return meeting
		}
		for _, step := range []func(*member, member) string{r.request, r.changeBlanket, exit} {
			after := s
			action := step(&after[i], others)
			visit(after, event{"process", i, action})
		}
	}
	return ""
}

func (r markRules) request(m *member, others member) (action string) {
	switch {
	case !m.joined:
		m.joined = true
		return "joins"
	case !m.admitted:
		m.admitted = !others.blanketMark || r.noAdmission
		return "looks for blanket marks"
	case m.inKernel:
		m.inKernel, m.requestMark = false, false
		return "ends its request"
	case m.testing:
		m.inKernel = m.blanket || !others.requestMark || r.noRequestTest
		m.testing, m.requestMark = false, m.inKernel
		return "looks for request marks"
	case m.blanket:
		m.inKernel = true
		return "requests under its blanket mark"
	}
	m.requestMark, m.testing = true, true
	return "sets its request mark"
}

func (r markRules) changeBlanket(m *member, others member) (action string) {
	switch {
	case !m.blanketMark:
		m.blanketMark = m.joined
		return "sets its blanket mark"
	case !m.blanket:
		m.blanket = !others.joined || r.noMemberTest
		m.blanketMark = m.blanket
		return "looks for members"
	case m.inKernel && !m.requestMark && !r.noCoveredMarks:
		m.requestMark = true
		return "sets the covered mark"
	}
	m.blanket, m.blanketMark = false, false
	return "clears its blanket mark"
}

func exit(m *member, _ member) (action string) {
	if !m.inKernel {
		*m = member{}
	}
	return "exits"
}

func TestMarks(t *testing.T) {
	expect(t, search(markRules{}.next), "")
	for _, broken := range []markRules{{noAdmission: true}, {noMemberTest: true}, {noCoveredMarks: true}, {noRequestTest: true}} {
		expect(t, search(broken.next), meeting)
	}
}
