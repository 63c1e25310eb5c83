// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"slices"

	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
)

// Some services run only when a timer, a path or a socket starts them. Such a service is inactive most of the time,
// and that is no failure. Its line works as long as the unit that starts it is active.

// schedulers returns the timers and paths of a scheduled service, which runs only when they start it. That is a
// service that never stays active, or that cannot be enabled on its own. For any other unit it returns nil.
func (s state) schedulers() []string {
	otherType := func(unit string) bool { return !hasType(unit, "timer", "path") }
	triggers := slices.DeleteFunc(s.units("TriggeredBy"), otherType)
	if len(triggers) > 0 && (s.endsByItself() || unitfile.Read("/", s.name).Static()) {
		return triggers
	}
	return nil
}

// lineState returns the state that decides whether the line of a unit works:
//
//   - For a scheduled service, it is the state of its first scheduler that is not up, or else of its first scheduler.
//   - For a service that has ended, it is the state of an active socket that starts it again, if there is one.
//   - Otherwise it is the result of health, which also explains ran.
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
