// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"context"
	"slices"
)

// When systemd restarts a unit, it also restarts the units that depend on it. clinit stops a failed unit and
// starts it later, so it has to start those units itself.

// dependents returns the units that stop with a failed unit, and that were running when it failed.
func (g *graph) dependents(name string) []string {
	failed := g.unit(name)
	all := []string{failed.name}
	for i := 0; i < len(all); i++ {
		for _, unit := range g.unit(all[i]).units("RequiredBy", "BoundBy", "ConsistsOf") {
			if !stoppable(unit) || slices.Contains(all, unit) {
				continue
			}
			s := g.unit(unit)
			wasRunning := s.running() || failed.ended != 0 && s.ended >= failed.ended // it runs, or has stopped since the failure
			if wasRunning && !s.endsByItself() && !s.system {
				all = append(all, unit)
			}
		}
	}
	return all[1:] // without the failed unit itself
}

// noteInterrupted remembers the dependents of a failed unit.
func (m *Manager) noteInterrupted(g *graph, name string) {
	units := g.dependents(name)
	m.mu.Lock()
	defer m.mu.Unlock()
	units = append(units, m.interrupted[name]...)
	slices.Sort(units)
	m.interrupted[name] = slices.Compact(units)
}

// resumeInterrupted starts the units that noteInterrupted has found. A unit that has a line in the table is started
// only if its condition file exists.
func (m *Manager) resumeInterrupted(ctx context.Context, name string) {
	m.mu.Lock()
	units := m.interrupted[name]
	delete(m.interrupted, name)
	m.mu.Unlock()
	for _, unit := range units {
		// Do not leave that test to systemd. It would skip the unit, but still start the units that it wants.
		if s, err := m.fetchState(ctx, unit); err == nil && (s.allowed || !s.guarded()) {
			m.startOthers(ctx, unit)
		}
	}
}

// startOthers starts units whose failure does not end a run.
func (m *Manager) startOthers(ctx context.Context, units ...string) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for _, unit := range units {
		conn, err := m.connect(ctx)
		if err == nil {
			_ = conn.ResetFailedUnitContext(ctx, unit) // it need not have failed
			_, err = conn.StartUnitContext(ctx, unit, "replace", nil)
		}
		if err != nil {
			m.log.Warnf("start %s: %v", unit, err)
		}
	}
}
