// SPDX-License-Identifier: Apache-2.0

package power

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// logbook collects the messages of a service.
type logbook struct {
	mu    sync.Mutex
	lines []string
}

func (l *logbook) Errorf(format string, args ...any) { l.Warnf(format, args...) }

func (l *logbook) Warnf(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, fmt.Sprintf(format, args...))
}

// expect fails unless each message contains the corresponding text.
func (l *logbook) expect(t *testing.T, want []string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.EqualFunc(l.lines, want, strings.Contains) {
		t.Errorf("the log is %q, want %q", l.lines, want)
	}
}

// Beta falls silent after second 10, and is suspected in second 14. A failed fence is repeated every five seconds.
func TestLogAndReport(t *testing.T) {
	const suspects, fenced = "suspects node beta", "fenced node beta"
	for name, tt := range map[string]struct {
		change  func(*site)
		setting string
		log     []string
		problem string // of the report
	}{
		"a fence":   {log: []string{suspects, fenced}},
		"a dry run": {setting: settings.DryRun, log: []string{suspects, "dry run"}},
		"never":     {setting: settings.Never},
		"an unusable file": {
			change:  func(s *site) { s.fileErr = errDevice },
			log:     []string{"cannot use the fence device"},
			problem: "broken",
		},
		"a failed check": {
			change:  func(s *site) { s.checkErr = errDevice },
			log:     []string{"cannot use the fence device", suspects, "has not passed the check", "has not passed the check"},
			problem: "broken",
		},
		"a failed call": {
			change:  func(s *site) { s.offErr = errDevice },
			log:     []string{suspects, "cannot switch node beta off", "cannot switch node beta off"},
			problem: "broken",
		},
		"a cancelled call": {
			change: func(s *site) { s.delay = watchLimit; s.beats.resumes = 17 },
			log:    []string{suspects, "it has written a heartbeat in the meantime"},
		},
		"a failed write": {
			change: func(s *site) { s.writeErr = errDevice },
			log:    []string{suspects, "cannot declare it dead", "cannot declare it dead"},
		},
		"an agent that other users can change": {
			change: func(s *site) { s.untrusted = errDevice },
			log:    []string{"is used, but", suspects, fenced},
		},
		"it never answers a ping": {
			change:  func(s *site) { s.pings.until = -1 },
			log:     []string{"answers no ping, so it is not fenced automatically; allow ICMP"},
			problem: "answers no ping",
		},
		"it drops pings for a while": {
			change: func(s *site) { s.diesAfter(never); s.pings = activity{until: 2, resumes: 15} },
			log:    []string{"answers no ping", "has ended"},
		},
		"a fence from before the start": {change: func(s *site) {
			s.diesAfter(-1)
			s.ended = s.block()
			s.ended.Generation = 0
			s.ended.Fence = volume.Fence{Cause: volume.Command, Generation: 8}
		}},
	} {
		onSite(t, name, func(t *testing.T, s *site) {
			s.diesAfter(10)
			if tt.change != nil {
				tt.change(s)
			}
			log := new(logbook)
			service := New(t.Context(), watch.New(t.Context(), s.self, s.cluster), log, nil)
			for _, second := range []int{5, 22} {
				service.Follow(t.Context(), &settings.Settings{FenceAfter: tt.setting})
				s.runUntil(second)
			}
			log.expect(t, tt.log)
			report := service.Reports()[0]
			if !strings.Contains(report.Found, tt.problem) || (report.State == Failed) != (tt.problem != "") {
				t.Errorf("the report is %+v", report)
			}
			if report.DrillPending != (s.fileErr == nil) {
				t.Errorf("a drill is pending: %t", report.DrillPending)
			}
		})
	}
}

// A fenced node that continues its heartbeat was never off. One that has booted has a new generation.
func TestContinuedHeartbeatIsLogged(t *testing.T) {
	for name, reboots := range map[string]bool{"it continues": false, "it has booted": true} {
		onSite(t, name, func(t *testing.T, s *site) {
			s.diesAfter(10)
			s.wrongPlug, s.reboots = true, reboots
			s.beats.resumes, s.pings.resumes, s.data.resumes = 16, 16, 16
			log := new(logbook)
			New(t.Context(), watch.New(t.Context(), s.self, s.cluster), log, nil).Follow(t.Context(), &settings.Settings{})
			s.runUntil(25)
			want := []string{"suspects", "fenced"}
			if !reboots {
				want = append(want, "writes heartbeats again", "but it is running")
			}
			log.expect(t, want)
		})
	}
}

// Node 2 has switched beta off by command. Its note says whether that was a drill, and with which address and plug.
func TestDrillOfAnotherNode(t *testing.T) {
	for drill, pending := range map[uint64]bool{0: true, target + 1: true, target: false} {
		onSite(t, fmt.Sprint(drill), func(t *testing.T, s *site) {
			s.diesAfter(-1)
			s.addRegion(2, volume.Fence{By: 2, Cause: volume.Command, Generation: 5, Drill: drill})
			service := s.serve(t, settings.Settings{}, true)
			s.runUntil(8)
			if got := service.Reports()[0].DrillPending; got != pending {
				t.Errorf("a drill is pending: %t", got)
			}
		})
	}
}
