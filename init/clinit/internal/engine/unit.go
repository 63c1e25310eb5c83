// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/process"
)

// Restarting is called by package unit when systemd or a package restarts a unit.
func (e events) Restarting(id process.ID, crashed bool) {
	e.deliver(id, func(g *group.Group, now time.Time) {
		delete(e.pids, id.Number)
		g.Restarting(id.Number, crashed, now)
		e.Changed()
	})
}

// Populated implements unit.Observer.
func (e events) Populated(id process.ID, populated bool) {
	e.deliver(id, func(g *group.Group, _ time.Time) { g.Populated(id.Number, populated) })
}
