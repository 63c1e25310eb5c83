// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

const (
	// idleTime is the time between two checks of a disk that takes no part in storage fencing.
	idleTime = time.Minute
	// checkTime is how long the result of checkSuitable is cached.
	checkTime = 15 * time.Second
	// retryTime is the pause after a failure of a disk on which this node has never had a key.
	retryTime = 5 * time.Second
	// expiryPoll is how often a guard asks whether a key has expired. That reads no disk.
	expiryPoll = 200 * time.Millisecond
)

// Service guards the disks that this node uses. Each has its own goroutine, because it may hang.
type Service struct {
	*watch.Watcher
	log host.Log
	// OnLostKey is called when another node has removed this node's key from a disk. Set it before Follow.
	OnLostKey func(disk string)

	// mu guards the fields below. It is never held during disk I/O, and is locked before the Watcher's mutex.
	//
	//   - guards has one goroutine for each disk in storage.devices.
	//   - states has only disks that have a guard. Follow cancels a guard under mu, and save then stores nothing.
	//   - settings and storage are replaced, never modified, so a guard can use them after it has unlocked mu.
	mu       sync.Mutex
	guards   host.Workers[string]
	settings *settings.Settings
	storage  storage
	states   map[string]diskState // by the disk's ID
}

type diskState struct {
	report   Report
	reserved bool
	own      key
	keys     []key
	fenced   map[int][]uint64 // see [Service.Fenced]
}

// New returns a service that guards no disk yet.
func New(w *watch.Watcher, log host.Log) *Service {
	return &Service{Watcher: w, log: log, guards: host.Workers[string]{}, states: map[string]diskState{}}
}

// Follow takes the settings, and finds the disks that this node uses now. Their guards run until ctx ends.
func (s *Service) Follow(ctx context.Context, set *settings.Settings) {
	found := disksOf(s.Machine, append(UsedDevices(s.Machine, s.Online()), PendingMounts(s.Machine)...))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.settings, s.storage = set, found
	for _, gone := range s.guards.Match(ctx, slices.Collect(maps.Keys(found.devices)), s.guard) {
		delete(s.states, gone)
		s.Include(gone, nil)
	}
}

// Reports returns the state of each disk, by name.
func (s *Service) Reports() (all []Report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, state := range s.states {
		all = append(all, state.report)
	}
	for device, why := range s.storage.others {
		all = append(all, unusable(device, why))
	}
	slices.SortFunc(all, func(a, b Report) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// AllProtected reports whether this node uses some disks, and all of them refuse the writes of a dead node.
// With orFailed, a disk also counts if it was protected before it failed.
func (s *Service) AllProtected(orFailed bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, disk := range s.storage.disks {
		state := s.states[disk.ID]
		protected := state.report.State == Protected || (orFailed && state.reserved)
		if !protected {
			return false
		}
	}
	return len(s.guards) > 0 && len(s.storage.others) == 0
}

// Fenced returns the heartbeat generations of each node that is dead, and has no key on a protected disk.
func (s *Service) Fenced() map[int][]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[int][]uint64{}
	for _, state := range s.states {
		for node, generations := range state.fenced {
			all[node] = append(all[node], generations...)
		}
	}
	return all
}

// LockedOut returns the name of a disk below a device if all of them have lost this node's key, or else "".
func LockedOut(m host.Machine, device string) (name string) {
	for _, disk := range disksOf(m, []string{device}).disks {
		r, _ := recordOf(m, disk).load()
		if r.Key == 0 {
			return ""
		}
		if state, err := disk.Read(); err != nil || !state.Reserved || slices.Contains(state.Keys, uint64(r.Key)) {
			return ""
		}
		name = disk.Name
	}
	return name
}

// guard runs the steps of a disk's guard until ctx ends: regularly, and at once when a key expires or the setup changes.
func (s *Service) guard(ctx context.Context, id string) {
	g := &guard{Machine: s.Machine, tell: func(event string) { s.log.Warnf("%s", event) }}
	var silent *silences
	var last Report
	var wasEnabled, wasDue bool
	var next, checked time.Time
	var suitable func() error
	for range s.Every(ctx, expiryPoll) {
		s.mu.Lock()
		set, devices, disks := s.settings, s.storage.devices[id], s.storage.disks
		s.mu.Unlock()
		i := slices.IndexFunc(disks, func(d host.Disk) bool { return d.ID == id })
		if i < 0 {
			return
		}
		if silent == nil {
			g.disk, silent = disks[i], newSilences(s.Watcher, disks[i])
		}
		due := watch.Ask(s.Watcher, silent.due) && last.State == Protected
		justExpired := due && !wasDue
		enabled := set.StorageFencing
		changed := enabled != wasEnabled || !slices.Equal(devices, last.Devices)
		if !changed && !justExpired && s.Now().Before(next) {
			continue
		}
		if !slices.Equal(disks[i].Paths(), g.disk.Paths()) { // otherwise keep the old value, which knows a working path
			g.disk = disks[i]
		}
		c, losses := s.Online(), g.losses
		if changed || due || s.Since(checked) >= checkTime {
			suitable = sync.OnceValue(func() error { return checkSuitable(s.Machine, g.disk, c.Name, "") })
			checked = s.Now()
			silent.volumes = append(g.disk.Contents(), devices...)
		}
		o, err := g.step(ctx, situation{cluster: c, enabled: enabled, suitable: suitable,
			dead:  func(keys []key) []key { return silent.dead(keys, !g.lostSince.IsZero()) },
			users: func() ([]int, bool) { return s.users(ctx, g.disk, silent) }})
		if o.fenced && ctx.Err() == nil {
			s.OnLostKey(g.disk.Name)
		}
		if !enabled && !o.reserved && err == nil {
			o.refusal = suitable() // doctor says whether the disk could be protected
		}
		d := describe(o, err, c, enabled || last.State == Protected, enabled)
		if !enabled {
			g.losses = losses // the administrator has cleared the disk
		}
		d.Name, d.Devices, d.Losses = g.disk.Name, devices, g.losses
		s.logChange(last, d, set)
		if d.State == Protected && last.State != Protected {
			s.enableRebootOnPanic(set)
		}
		s.save(ctx, id, d, o.facts, silent)
		last, wasEnabled, wasDue = d, enabled, due
		next = s.Now().Add(g.pauseAfter(d.State, enabled || o.hasKey()))
	}
}

// pauseAfter returns the time until the next regular step. active says that the setting is on, or this node has a key.
func (g *guard) pauseAfter(state string, active bool) time.Duration {
	switch {
	case !active && (state == Off || state == Unsupported):
		return idleTime
	case !g.hadKey && (state == Failed || state == Unsupported):
		return retryTime
	}
	return watch.CalmPause - expiryPoll/2
}

func (s *Service) save(ctx context.Context, id string, d Report, f facts, silent *silences) {
	state := diskState{report: d, own: f.own, keys: f.keys, fenced: map[int][]uint64{}}
	s.Look(func(v *watch.View) {
		for _, node := range keyless(f.nodes, f.keys) {
			if found, gone := silent.gone(v, node); gone && d.State == Protected {
				state.fenced[node] = found.generations
			}
		}
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	state.reserved = d.State == Protected || d.State == Failed && s.states[id].reserved
	if ctx.Err() == nil {
		s.states[id] = state
	}
}

// users returns the nodes that may still use a volume on a disk.
func (s *Service) users(ctx context.Context, disk host.Disk, silent *silences) (nodes []int, known bool) {
	nodes, err := usersOn(ctx, s.Machine, disk, 0)
	s.Look(func(v *watch.View) {
		silent.slotMap = nodes // this includes the users of volumes on which this node runs no heartbeat
		nodes = slices.DeleteFunc(slices.Clone(nodes), func(node int) bool {
			_, gone := silent.gone(v, node)
			return gone
		})
		silent.slotMap = nil
	})
	return nodes, err == nil
}

func (s *Service) logChange(last, d Report, set *settings.Settings) {
	if d.Losses > last.Losses {
		s.log.Errorf("%s has lost its reservation; until it is reserved again, a dead node can write to it", d.Name)
	}
	newProblem := d.Problem != "" && d.Problem != last.Problem
	if newProblem && (set.StorageFencing || d.State != Unsupported) {
		s.log.Warnf("%s: %s", d.Name, d.Problem)
	}
}

// enableRebootOnPanic sets kernel.panic if it is 0. OCFS2 panics at its first refused write, which is often before the
// service can reset the node, and by default Linux then stays down.
func (s *Service) enableRebootOnPanic(set *settings.Settings) {
	if set.FenceMethod == "panic" || set.IfDeclaredDead == settings.Warn {
		return // the administrator wants to examine such a node
	}
	setting := s.Path("proc/sys/kernel/panic")
	if now, _ := smallfile.Read(setting); now == "0" && smallfile.Set(setting, "10") == nil {
		s.log.Warnf("set kernel.panic to 10, so that this node restarts if a fence makes its kernel panic")
	}
}
