// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/process"
	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
)

// Migrate begins a live migration of a group's guest.
func (e *Engine) Migrate(name, to string) {
	e.apply(name, func(g *group.Group, now time.Time) { g.Migrate(to, now) })
}

// CancelMigration aborts the migration of a group's guest.
func (e *Engine) CancelMigration(name, why string) {
	e.apply(name, func(g *group.Group, now time.Time) { g.CancelMigration(why, now) })
}

// MigrationTarget returns the destination of a migration in progress, or "".
func (e *Engine) MigrationTarget(name string) string {
	if g := e.group(name); g != nil && g.Migration.Busy {
		return g.Migration.To
	}
	return ""
}

// HasGuest reports whether the QEMU of a guest runs on this machine.
func (e *Engine) HasGuest(name string) bool { return e.machine.HasGuest(name) }

// ProtectsGuests reports whether the libvirt hook is enabled on this machine.
func (e *Engine) ProtectsGuests() bool { return e.machine.ProtectsGuests() }

// readTimeout is how long the daemon waits for /proc or /etc.
const readTimeout = time.Second

// ProtectsGuests implements Machine. While the disk with the hook does not answer, it repeats its last result.
func (h *host) ProtectsGuests() bool {
	_, _ = h.hookGuard.Try(readTimeout, func() (any, error) {
		h.hookEnabled.Store(guestlock.New("/").Enabled())
		return nil, nil
	})
	return h.hookEnabled.Load()
}

// HasGuest implements Machine. It looks for the QEMU process, and uses only the PID file if that takes too long.
// Reading a command line blocks while the process has its memory locked, which a hanging volume can cause for all
// guests at once.
func (h *host) HasGuest(name string) bool {
	runs, err := h.procGuard.Try(readTimeout, func() (bool, error) {
		_, runs := guestlock.New("/").Process(name)
		return runs, nil
	})
	if err != nil {
		_, runs = guestlock.ReadPID(filepath.Join(guestlock.RunDir, name+".pid"))
	}
	return runs
}

// resultFile is where a line of a guest leaves its result. Unlike a pipe, it outlives the daemon.
func (h *host) resultFile(id process.ID) string {
	return filepath.Join(filepath.Dir(h.Dir), "guests", strconv.FormatUint(id.Number, 10))
}

// guestEvents wraps the Events of a guest's line. When the line ends, it first delivers the text in the result file.
type guestEvents struct {
	Events
	file string
}

func (e guestEvents) Ended(id process.ID, status int, left bool) {
	text, _ := os.ReadFile(e.file) // a line that was killed has left none
	e.Said(id, string(text))
	e.Events.Ended(id, status, left)
}
