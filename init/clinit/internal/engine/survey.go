// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/container"
	"github.com/o2cb-go/o2cb/init/clinit/internal/process"
)

// Other programs start units and remove addresses, and background processes die. So the engine surveys the machine:
// at its start, periodically, after the removal of an address, and before a wait ends.

// surveyInterval is the time between two periodic surveys.
const surveyInterval = 10 * time.Second

// stragglerTime is how long a process may outlive the line of mode wait that started it. After that time it counts as
// a daemon in the background.
const stragglerTime = 300 * time.Millisecond

// survey is the state of the surveys. At most one runs at a time.
type survey struct {
	next              time.Time             // when the next survey is due
	recheck           time.Time             // a survey is due then, even if another one begins earlier
	busy              bool                  // a survey is waiting for the Machine
	started, finished uint64                // the numbers of the last survey that has started, and of the last that has finished
	acted             map[string]bool       // groups that have acted since the last survey started, so that its results may be stale
	strays            map[string][]Resource // by group: the resources that are present and must not be
	evicting          map[string]bool       // the groups whose strays are being removed
}

// Survey schedules a survey at once. It returns its number, for Surveyed.
func (e *Engine) Survey() uint64 {
	e.scheduleSurvey(e.Now())
	return e.survey.started + 1
}

// Surveyed reports whether a survey has ended.
func (e *Engine) Surveyed(number uint64) bool { return e.survey.finished >= number }

// scheduleSurvey moves the next survey forward to when, unless it is due earlier.
func (e *Engine) scheduleSurvey(when time.Time) {
	if when.Before(e.survey.next) {
		e.survey.next = when
	}
}

// beginSurvey asks the machine about each resource that should be present, and each that must not be.
func (e *Engine) beginSurvey(now time.Time) {
	s := &e.survey
	s.next, s.acted = now.Add(surveyInterval), make(map[string]bool)
	if s.recheck.After(now) {
		e.scheduleSurvey(s.recheck)
	}
	s.started++
	var all []Resource
	for _, g := range e.groups {
		for _, r := range g.Lasting() {
			if now.Sub(r.Since) >= stragglerTime {
				all = append(all, Resource{Line: r.Line, ID: idOf(g.Name, r)})
			} else if r.Line.Own() == nil {
				e.scheduleSurvey(r.Since.Add(stragglerTime))
			}
		}
		all = append(all, e.misplaced(g)...)
		all = append(all, slices.DeleteFunc(e.containersOf(g), isForbidden)...)
		s.acted[g.Name] = s.evicting[g.Name]
	}
	if len(all) == 0 {
		e.endSurvey(nil, nil)
		return
	}
	s.busy = true
	e.machine.Survey(all, func(found []Presence) { e.Post(func() { e.endSurvey(all, found) }) })
}

// misplaced returns the resources of a cluster group that must not be on this machine. Their run ID is 0.
func (e *Engine) misplaced(g *group.Group) []Resource {
	if !e.cluster[g.Name] {
		return nil
	}
	var all []Resource
	for _, l := range g.Misplaced() {
		if r := (Resource{Line: l, ID: process.ID{Group: g.Name, Tag: l.Tag}}); !e.usedByOther(r) {
			all = append(all, r)
		}
	}
	for _, r := range e.containersOf(g) {
		if isForbidden(r) {
			all = append(all, r)
		}
	}
	return all
}

func isForbidden(r Resource) bool { return r.Containers.Role == container.Forbidden }

// usedByOther reports whether another line has the same unit or address, and may run here.
func (e *Engine) usedByOther(r Resource) bool {
	for _, l := range e.resourceLines[r.Name()] {
		g := e.group(l.Group)
		inOtherLocalGroup := l.Group != r.Line.Group && !e.cluster[l.Group]
		atLevel := g != nil && (l.Levels.Has(g.Level) || l.Levels.Has(g.Shown))
		if inOtherLocalGroup || atLevel && !l.Same(r.Line) {
			return true
		}
	}
	return false
}

// endSurvey applies the result of a survey. found has one answer for each resource in all.
func (e *Engine) endSurvey(all []Resource, found []Presence) {
	s := &e.survey
	s.busy, s.finished = false, s.started
	strays := make(map[string][]Resource)
	for i, r := range all {
		g := e.group(r.ID.Group)
		if g == nil || s.acted[g.Name] {
			continue // the group has gone or has acted during the survey, so the answer may be stale
		}
		uncheckedStray := found[i] == Unknown && slices.Contains(s.strays[g.Name], r)
		presentStray := found[i] == Present && r.ID.Number == 0 // only a misplaced resource has the run ID 0
		if uncheckedStray || presentStray {
			strays[g.Name] = append(strays[g.Name], r)
			continue
		}
		if found[i] == Crashed {
			e.restartContainers(g, r)
		}
		if found[i] == Unknown || r.isContainer() {
			continue
		}
		changed := g.Found(r.ID.Number, found[i] == Present)
		if changed {
			e.Changed()
			if g.Missing() != "" {
				e.Log.Warnf("group %s does not work: %s", g.Name, g.Missing())
			}
		}
	}
	for _, g := range e.groups {
		// A group with stale answers keeps the strays of the previous survey.
		if s.acted[g.Name] {
			strays[g.Name] = s.strays[g.Name]
		} else if !slices.Equal(strays[g.Name], s.strays[g.Name]) {
			e.Changed()
		}
	}
	s.strays = strays
}

// Restore adds the addresses again that a group has lost together with their link.
func (e *Engine) Restore(name string) {
	if g := e.group(name); g != nil && g.Restore(e.Now()) {
		e.Log.Infof("group %s: the link has returned, and the address is added again", name)
		e.Changed()
	}
}

// strayNames lists the resources of a group that are present and must not be, or returns "".
func (e *Engine) strayNames(g *group.Group) string {
	var names []string
	for _, r := range e.currentStrays(g) {
		names = append(names, r.Name())
	}
	return strings.Join(names, " and ")
}

// currentStrays returns the strays of the last survey that are still misplaced. The level or the table may have
// changed since.
func (e *Engine) currentStrays(g *group.Group) []Resource {
	if len(e.survey.strays[g.Name]) == 0 {
		return nil
	}
	return slices.DeleteFunc(e.misplaced(g), func(r Resource) bool {
		same := func(was Resource) bool { return was.Line.Same(r.Line) && was.Containers == r.Containers }
		return !slices.ContainsFunc(e.survey.strays[g.Name], same)
	})
}

// Evict removes the strays of a group, and reports whether it has begun. It does not run the stop lines, which could
// affect resources that the group's owner uses. A stray that remains is retried after the next periodic survey.
func (e *Engine) Evict(name string) bool {
	g, s := e.group(name), &e.survey
	if g == nil || s.evicting[name] || e.Now().Before(e.evictedAt[name].Add(surveyInterval)) {
		return false
	}
	all := e.currentStrays(g)
	if len(all) == 0 {
		return false
	}
	for i := range all {
		all[i].ID.Number = e.nextID()
	}
	s.evicting[name], s.acted[name] = true, true
	e.machine.Evict(all, func() {
		e.Post(func() {
			delete(s.evicting, name)
			e.evictedAt[name] = e.Now()
			e.Survey()
			e.Changed()
		})
	})
	return true
}
