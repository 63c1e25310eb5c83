// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"context"
	"slices"
)

// This file follows the dependencies between units. It finds the members of a unit, the order in which they stop, and
// whether they work. Stopping too little would leave a part of a group running after it has moved. Stopping too much
// would take a shared service away from the rest of the system.
//
// Strings such as "ConsistsOf" are systemd's names of dependencies. ConsistsOf is the reverse of PartOf=, and BoundBy
// the reverse of BindsTo=.

// graph is a cached snapshot of systemd's units, for use by one goroutine. It fetches each unit once, on demand,
// so the states of two units can be from different moments. Once err is set, all results are invalid.
type graph struct {
	fetch func(name string) (state, error)
	cache map[string]state
	err   error
}

func (m *Manager) graph(ctx context.Context) *graph {
	fetch := func(name string) (state, error) { return m.fetchState(ctx, name) }
	return &graph{fetch: fetch, cache: make(map[string]state)}
}

// unit returns the state of a unit. After an error it returns the zero state, and g.err is set.
func (g *graph) unit(name string) state {
	s, seen := g.cache[name]
	if !seen && g.err == nil {
		s, g.err = g.fetch(name)
		g.cache[name] = s
	}
	return s
}

// pulledIn returns the units that start when a unit starts.
func (s state) pulledIn() []string { return s.units("Wants", "Requires", "BindsTo", "Upholds") }

// after reports whether the unit starts after another, and so has to stop before it.
func (s state) after(other string) bool { return slices.Contains(s.related["After"], other) }

// members returns a unit, and after it the units that belong to it:
//   - those that are PartOf it or BindsTo it,
//   - what a timer, a path or a socket starts,
//   - what a target pulls in, unless the rest of the system needs it.
//
// The result depends only on what systemd knows, so a new daemon finds the same units.
func (g *graph) members(name string) []string {
	shared := make(map[string]bool) // units that the rest of the system needs, and that are therefore no members
	for {
		members, pulled := g.reach(name, shared)
		// A shared unit needs what it pulls in, so each one that is found can reveal more.
		at := slices.IndexFunc(pulled, func(unit string) bool { return g.neededBy(unit, members) != "" })
		if at < 0 {
			return members
		}
		shared[pulled[at]] = true
	}
}

// reach returns the members of a unit, excluding the shared units. pulled lists those that are members only
// because a target pulls them in.
func (g *graph) reach(name string, shared map[string]bool) (members, pulled []string) {
	members = []string{g.unit(name).name}
	declared := map[string]bool{members[0]: true} // members that belong to the unit whether or not others need them
	add := func(unit string) {
		if !slices.Contains(members, unit) {
			members = append(members, unit)
		}
	}
	for i := 0; i < len(members); i++ {
		s := g.unit(members[i])
		for _, unit := range s.units("ConsistsOf", "BoundBy", "Triggers") {
			// A mount stops only with a unit that it names itself.
			canStop := stoppable(unit) || hasType(unit, "mount") && slices.Contains(s.units("ConsistsOf"), unit)
			if canStop && !shared[unit] {
				// A unit that is only triggered by a member, and not by the first unit, may be shared. For example, a
				// timer of a target can start a service that the rest of the system needs too.
				declared[unit] = declared[unit] || i == 0 || slices.Contains(s.units("ConsistsOf", "BoundBy"), unit)
				add(unit)
			}
		}
		if !hasType(s.name, "target") {
			continue
		}
		for _, unit := range s.pulledIn() {
			if !shared[unit] && g.groupCandidate(unit) {
				add(unit)
			}
		}
	}
	return members, slices.DeleteFunc(slices.Clone(members), func(unit string) bool { return declared[unit] })
}

// stoppable reports whether clinit may stop a unit that the table does not name.
func stoppable(name string) bool {
	return hasType(name, "service", "target", "timer", "path", "socket") && !isClinitUnit(name)
}

// isClinitUnit reports whether a unit belongs to clinit itself.
func isClinitUnit(name string) bool { return name == daemonUnit || name == endUnit }

// groupCandidate reports whether a unit that is pulled in could belong to a group.
func (g *graph) groupCandidate(name string) bool {
	if !stoppable(name) {
		return false
	}
	s := g.unit(name)
	return !s.system && (!s.missing || s.alive())
}

// neededBy returns a unit outside members that needs the named one, or "".
func (g *graph) neededBy(name string, members []string) string {
	s := g.unit(name)
	if s.allowed {
		return daemonUnit // it has a line of its own
	}
	for _, unit := range s.units("WantedBy", "RequiredBy", "BoundBy", "UpheldBy", "TriggeredBy") {
		if slices.Contains(members, unit) {
			continue
		}
		other := g.unit(unit)
		// While the machine boots, systemd's targets are inactive and need their services all the same.
		systemTarget := other.system && hasType(unit, "target")
		if other.running() || other.hasJob || systemTarget {
			return unit
		}
	}
	// At shutdown systemd forgets these targets, and their services then do not name them.
	for _, target := range []string{"multi-user.target", "default.target"} {
		if other := g.unit(target); !slices.Contains(members, other.name) && slices.Contains(other.pulledIn(), name) {
			return other.name
		}
	}
	return ""
}

// runs reports whether any member of a unit is running. A member that has its own line does not count.
func (g *graph) runs(name string) bool {
	for i, unit := range g.members(name) {
		if s := g.unit(unit); s.alive() && (i == 0 || !s.allowed) {
			return true
		}
	}
	return false
}

// stopOrder returns the units that must stop together with a unit, in the order in which to stop them. They are
// its members, the services that require it, and the sockets and timers that would start it again.
func (g *graph) stopOrder(name string) []state {
	s := g.unit(name)
	units := g.members(name)
	for _, unit := range s.units("TriggeredBy", "RequiredBy") {
		mustStop := hasType(unit, "service") || slices.Contains(s.units("TriggeredBy"), unit)
		if mustStop && !isClinitUnit(unit) && !slices.Contains(units, unit) {
			units = append(units, unit)
		}
	}

	// Sort depth first: visit appends a unit after all units that have to stop before it.
	var ordered []state
	visited := make(map[string]bool)
	var visit func(unit string)
	visit = func(unit string) {
		if visited[unit] {
			return
		}
		visited[unit] = true
		for _, other := range units {
			// Timers, sockets and targets come first, because they could start a service again.
			later := hasType(unit, "service", "mount")
			earlier := !hasType(other, "service", "mount")
			if later && (earlier || g.unit(other).after(unit)) {
				visit(other)
			}
		}
		ordered = append(ordered, g.unit(unit))
	}
	for _, unit := range slices.Backward(units) {
		visit(unit)
	}
	return ordered
}

// services returns the services among a target's members that should run for as long as the target does.
func (g *graph) services(name string) []state {
	if !hasType(name, "target") {
		return nil
	}
	var services []state
	var pulled []string
	for _, unit := range g.members(name) {
		s := g.unit(unit)
		if hasType(unit, "target") {
			pulled = append(pulled, s.pulledIn()...)
		} else if hasType(unit, "service") && !s.allowed {
			services = append(services, s)
		}
	}
	return slices.DeleteFunc(services, func(s state) bool { return !slices.Contains(pulled, s.name) })
}

// health returns the state of a unit. An active target has no processes that could fail. For such a target, the
// result is the state of one of its services that has failed or was stopped, if there is one.
//
// A target may want a service that is optional. So a failure counts only for a service that was seen running. health
// records these services in ran, which the caller keeps between calls. Any other failed service is reported like a
// stopped one, and restarts nothing.
func (g *graph) health(name string, ran map[string]bool) state {
	unit := g.unit(name)
	if unit.active != "active" {
		return unit
	}
	worst := unit
	for _, s := range g.services(name) {
		stoppedLater := s.active == "inactive" && s.changed > unit.changed
		switch {
		case s.active == "active":
			ran[s.name] = s.kind != "oneshot"
		case s.hasJob || s.missing:
			// The service is about to change or is not installed, so its state proves nothing.
		case s.active == "failed" && ran[s.name]:
			return s
		case s.active == "failed":
			worst = s
			worst.active = "inactive"
		case stoppedLater && s.kind != "oneshot" && len(s.units("TriggeredBy")) == 0:
			worst = s
		}
	}
	return worst
}

// remaining returns the units that keep the stop of a unit from being complete. That includes one that
// waits to be started.
func (g *graph) remaining(name string) []state {
	return slices.DeleteFunc(g.stopOrder(name), func(s state) bool { return !s.alive() && !s.hasJob })
}
