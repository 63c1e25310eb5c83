// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
)

// The upgrade of a Debian package stops its unit, and starts it again only if the unit is enabled. The units of the
// table are usually disabled. So this file makes a unit look enabled while clinit runs it on this node.

// enabledDir returns the directory of the links that showAsEnabled makes for a line's unit. It belongs to a unit
// that does not exist, so the links start nothing.
func enabledDir(name string) string { return "/run/systemd/system/clinit-runs-" + name + ".wants" }

// showAsEnabled makes "systemctl is-enabled" print enabled-runtime for a running unit and its triggers. On all other
// nodes the unit stays disabled.
func (m *Manager) showAsEnabled(g *graph, r *run) {
	s := g.unit(r.name)
	units := append(s.units("TriggeredBy"), unitfile.Read("/", s.name).Companions()...)
	if len(s.schedulers()) == 0 {
		units = append(units, s.name)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if r.stopping { // Stop has already removed the links, and would not remove new ones
		return
	}
	for _, unit := range units {
		if err := link("../"+unit, filepath.Join(enabledDir(r.name), unit)); err != nil {
			m.log.Warnf("an upgrade of its package may leave %s stopped: %v", unit, err)
		}
	}
}

// link creates a symbolic link and its directory, unless the path exists.
func link(target, path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.Symlink(target, path); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// dpkgRuns reports whether apt or dpkg is changing packages. It only tests their lock, and does not take it.
func dpkgRuns() bool {
	file, err := os.Open("/var/lib/dpkg/lock-frontend")
	if err != nil {
		return false
	}
	defer file.Close()
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	return unix.FcntlFlock(file.Fd(), unix.F_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK
}
