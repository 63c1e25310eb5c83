// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"slices"

	"github.com/o2cb-go/o2cb/internal/unitfile"
)

// schedulers returns the timers and paths of a service that is a job: it runs only when they start it.
func (s state) schedulers() []string {
	otherType := func(unit string) bool { return !hasType(unit, "timer", "path") }
	triggers := slices.DeleteFunc(s.units("TriggeredBy"), otherType)
	if len(triggers) > 0 && (s.endsByItself() || unitfile.Read("/", s.name).Static()) {
		return triggers
	}
	return nil
}

// lineState returns the state that decides whether the line of a unit works. For a job it is that of its timer or
// path, and for a service that has ended that of a socket which starts it again. See health for ran.
func (g *graph) lineState(name string, ran map[string]bool) state {
	s := g.unit(name)
	if schedulers := s.schedulers(); len(schedulers) > 0 {
		firstDown := slices.IndexFunc(schedulers, func(unit string) bool { return !g.unit(unit).up() })
		return g.unit(schedulers[max(firstDown, 0)])
	}
	if hasEnded := s.active == "inactive" && !s.hasJob && s.conditionsMet; hasEnded {
		for _, unit := range s.units("TriggeredBy") {
			if hasType(unit, "socket") && g.unit(unit).up() {
				return g.unit(unit)
			}
		}
	}
	return g.health(name, ran)
}
