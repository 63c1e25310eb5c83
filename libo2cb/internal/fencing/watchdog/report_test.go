// SPDX-License-Identifier: Apache-2.0

package watchdog

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

func (p *pair) Errorf(format string, args ...any) { p.Warnf(format, args...) }

func (p *pair) Warnf(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.log = append(p.log, fmt.Sprintf(format, args...))
}

// says reports whether a problem contains a text, or is absent if the text is empty.
func says(problem *Problem, text string) bool {
	if problem == nil {
		return text == ""
	}
	return text != "" && strings.Contains(problem.Found+" / "+problem.Fix, text)
}

// The faults begin in second 10. The report is from second 30, and then the service ends.
func TestLogAndReport(t *testing.T) {
	const (
		fault = 10 * time.Second
		on    = "is active"
		off   = "the service ends"
	)
	for name, tt := range map[string]struct {
		change       func(*pair)
		own, other   string // the problems of the two nodes
		covered      bool   // the other node's promise holds
		nearResetWhy string
		log          []string
	}{
		"all works":          {change: func(*pair) {}, covered: true, log: []string{on, off}},
		"a short split":      {change: func(p *pair) { p.answersEnd = 2 * fault }, log: []string{on, off}},
		"a long split":       {change: func(p *pair) { p.answersEnd = fault }, other: "no message", log: []string{on, off}},
		"an unknown disk":    {change: func(p *pair) { p.otherKey++ }, other: "does not use", log: []string{on, off}},
		"another heartbeat":  {change: func(p *pair) { p.otherGeneration++ }, other: "makes no promise", log: []string{on, off}},
		"an unreserved disk": {change: func(p *pair) { p.unreserved = true }, own: "sda is not protected"},
		"a served disk":      {change: func(p *pair) { p.servesDisk = true }, own: "serves sda"},
		"softdog fails":      {change: func(p *pair) { p.openErr = unix.EIO }, own: "retries", covered: true},
		"softdog is in use": {
			change:  func(p *pair) { p.openErr = &host.WatchdogError{Found: "in use", Fix: "stop it"} },
			own:     "in use / stop it",
			covered: true,
		},
		"the other node dies": {
			change: func(p *pair) { p.answersEnd, p.otherBeatsEnd = fault, fault },
			log:    []string{on, "cannot be declared dead", off},
		},
		"this node is cut off": {
			change: func(p *pair) {
				p.answersEnd, p.ownBeatsEnd, p.readsEnd = 24*time.Second, 24*time.Second, 24*time.Second
			},
			covered:      true,
			nearResetWhy: "neither its disks nor node",
			log:          []string{on, "came within", "came within", off},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair()
				tt.change(p)
				s := p.start(t)
				time.Sleep(3*fault + tick)
				r := s.Report()
				p.leave(s)
				if !says(r.Problem, tt.own) || len(r.Promises) != 1 {
					t.Fatalf("the problem is %+v, and the promises are %+v", r.Problem, r.Promises)
				}
				if other := r.Promises[0]; !says(other.Problem, tt.other) || (other.FenceAfter > 0) != tt.covered {
					t.Errorf("the other node is fenced after %v s, and its problem is %+v", other.FenceAfter, other.Problem)
				}
				if near := r.NearReset; (near != nil) != (tt.nearResetWhy != "") || near != nil && !strings.Contains(near.Cause, tt.nearResetWhy) {
					t.Errorf("the near reset is %+v", near)
				}
				p.mu.Lock()
				defer p.mu.Unlock()
				if !slices.EqualFunc(p.log, tt.log, strings.Contains) {
					t.Errorf("the log is %q, want %q", p.log, tt.log)
				}
			})
		})
	}
}
