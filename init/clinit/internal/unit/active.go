// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
)

// The daemon asks periodically which units of its table are running, to find those that must not be on this node.
// Finding the members of a unit takes many calls to systemd, so this file caches them.

// membersTTL is how long the members of a unit are cached if systemd does not reload. A service can become a
// member when the last other unit that needed it stops.
const membersTTL = 5 * time.Minute

// memberCache caches graph.members for Active. mu guards all fields, and is held while Active queries systemd.
// Each list begins with the unit itself, and was computed without an error after the time created.
type memberCache struct {
	mu       sync.Mutex
	members  map[string][]string
	created  time.Time
	reloaded time.Time // when systemd had last read its units
}

// Active returns the named units that are running on this machine, either themselves or through a
// unit that belongs to them. A unit that is starting or stopping counts as running, and one that
// does not exist does not. Without systemd the result is empty.
//
// Unlike Start and Stop, Active waits for systemd. While nothing changes it makes only one call.
func (m *Manager) Active(ctx context.Context, names []string) ([]string, error) {
	if len(names) == 0 || !unitfile.HasSystemd("/") {
		return nil, nil
	}
	running, err := m.running(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the units of systemd: %w", err)
	}
	m.cache.mu.Lock()
	defer m.cache.mu.Unlock()
	m.cache.expire(lastReload())
	g := m.graph(ctx)
	active := m.cache.active(g, names, running)
	if g.err != nil {
		return nil, fmt.Errorf("ask systemd for its units: %w", g.err)
	}
	return active, nil
}

// expire empties the cache if it is too old or systemd has reloaded.
func (f *memberCache) expire(loaded time.Time) {
	if f.members == nil || !loaded.Equal(f.reloaded) || time.Since(f.created) > membersTTL {
		f.members = make(map[string][]string)
		f.created = time.Now()
		f.reloaded = loaded
	}
}

// active returns the named units that have a running member. running contains every unit that may be running.
func (f *memberCache) active(g *graph, names []string, running map[string]bool) []string {
	var active []string
	for _, name := range names {
		// members[0] is the unit's real name, which differs if name is an alias.
		members := f.members[name]
		if running[name] || len(members) > 0 && running[members[0]] {
			active = append(active, name)
			continue
		}
		if members != nil && !slices.ContainsFunc(members, func(unit string) bool { return running[unit] }) {
			continue // none of the cached members runs
		}
		// The members are unknown, or one of them seems to run. The caller may stop the unit because of the answer,
		// so ask systemd instead of relying on the cache.
		if g.runs(name) {
			active = append(active, name)
		}
		members = g.members(name)
		if g.err == nil {
			f.members[name] = members
		}
	}
	return active
}

// lastReload returns when systemd last ran its generators, as it does at each daemon-reload.
func lastReload() time.Time {
	info, err := os.Stat("/run/systemd/generator")
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// running returns the units that systemd counts as running, and the services whose processes have
// outlived their stop.
func (m *Manager) running(ctx context.Context) (map[string]bool, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	conn, err := m.connect(ctx)
	if err != nil {
		return nil, err
	}
	activeStates := []string{"active", "activating", "deactivating", "reloading", "refreshing", "maintenance"}
	units, err := conn.ListUnitsFilteredContext(ctx, activeStates)
	if err != nil {
		return nil, err
	}
	running := make(map[string]bool, len(units))
	for _, u := range units {
		running[u.Name] = true
	}
	for _, mount := range cgroupMounts() {
		walkServices(mount, "", func(cgroup string) {
			if name := filepath.Base(cgroup); !running[name] && populated(cgroup) {
				running[name] = true
			}
		})
	}
	return running, nil
}

// walkServices calls found with the cgroup of each service below a slice, except those of users.
func walkServices(mount, slice string, found func(cgroup string)) {
	entries, _ := os.ReadDir(filepath.Join(mount, slice)) // it may be gone, or not mounted here
	for _, e := range entries {
		switch name := e.Name(); {
		case hasType(name, "service"):
			found(filepath.Join(slice, name))
		case hasType(name, "slice") && !strings.HasPrefix(name, "user."):
			walkServices(mount, filepath.Join(slice, name), found)
		}
	}
}

// IsUp reports whether a unit has started and is not stopping. It waits for systemd, and is false after an error.
func (m *Manager) IsUp(ctx context.Context, name string) bool {
	s, err := m.fetchState(ctx, name)
	return err == nil && s.up()
}
