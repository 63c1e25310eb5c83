// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// state is how systemd sees a unit.
type state struct {
	active string // ActiveState of org.freedesktop.systemd1(5)
	sub    string
	result string
	cgroup string
	kind   string // Type of a service
	pid    int
	stays  bool // RemainAfterExit
	queued bool // a start or a stop waits for its turn
}

// errNoUnit comes with a valid state: a unit whose file was removed can still run.
var errNoUnit = errors.New("there is no unit")

// look asks systemd for the state of a unit.
func (m *Manager) look(ctx context.Context, name string) (state, error) {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	conn, err := m.systemd(ctx)
	if err != nil {
		return state{}, err
	}
	all, err := conn.GetAllPropertiesContext(ctx, name)
	if err != nil {
		return state{}, err
	}
	text := func(key string) string { s, _ := all[key].(string); return s }
	s := state{active: text("ActiveState"), sub: text("SubState"), result: text("Result"), cgroup: text("ControlGroup"), kind: text("Type")}
	pid, _ := all["MainPID"].(uint32)
	s.pid = int(pid)
	s.stays, _ = all["RemainAfterExit"].(bool)
	if job, ok := all["Job"].([]any); ok && len(job) > 0 {
		number, _ := job[0].(uint32)
		s.queued = number != 0
	}
	if text("LoadState") == "not-found" {
		return s, fmt.Errorf("%w %s", errNoUnit, name)
	}
	return s, nil
}

// list returns a property of a unit that is a list of units.
func (m *Manager) list(ctx context.Context, name, property string) []string {
	conn, err := m.systemd(ctx)
	if err != nil {
		return nil
	}
	p, err := conn.GetUnitPropertyContext(ctx, name, property)
	if err != nil {
		return nil
	}
	units, _ := p.Value.Value().([]string)
	return units
}

// belonging returns the units that stop together with one: those that are PartOf it,
// BindsTo it or require it, and what a timer or a path has started.
func (m *Manager) belonging(ctx context.Context, name string) []string {
	var units []string
	for _, property := range []string{"ConsistsOf", "BoundBy", "RequiredBy", "Triggers"} {
		for _, unit := range m.list(ctx, name, property) {
			if strings.HasSuffix(unit, ".service") && !slices.Contains(units, unit) {
				units = append(units, unit)
			}
		}
	}
	return units
}

// gone reports whether nothing of a unit and of those that belong to it runs. A unit can
// be inactive while its processes live.
func (m *Manager) gone(ctx context.Context, name string) bool {
	runs, _ := m.remains(ctx, name)
	return !runs
}

// remains reports whether something of a unit, or of those that belong to it, runs, and whether
// systemd still stops it.
func (m *Manager) remains(ctx context.Context, name string) (runs, stopping bool) {
	for _, unit := range append(m.belonging(ctx, name), name) {
		s, err := m.look(ctx, unit)
		if err != nil && !errors.Is(err, errNoUnit) {
			return true, true // without an answer from systemd, another node must not start it
		}
		active := s.active != "inactive" && s.active != "failed"
		runs, stopping = runs || active || populated(s.cgroup), stopping || active
	}
	return runs, stopping
}

// populated reports whether a cgroup below systemd's root has processes.
func populated(cgroup string) bool {
	if cgroup == "" {
		return false
	}
	for _, mount := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		text, err := os.ReadFile(filepath.Join(mount, cgroup, "cgroup.events"))
		if err == nil {
			return strings.Contains(string(text), "populated 1")
		}
	}
	return false
}

// Behind returns the units that have the processes of one that has none itself: Debian's
// postgresql.service is /bin/true, and the server is postgresql@15-main.service.
func (m *Manager) Behind(ctx context.Context, name string) ([]string, error) {
	s, err := m.look(ctx, name)
	if err != nil || s.kind != "oneshot" || !s.stays {
		return nil, err
	}
	return m.belonging(ctx, name), nil
}

// hollow says what to write instead of a unit without processes.
func hollow(name string, behind []string) error {
	if len(behind) == 0 {
		return nil
	}
	return fmt.Errorf("%s has no processes of its own; write unit:%s", name, strings.Join(behind, " or unit:"))
}

// Check returns what is wrong with a unit that a line is to run, as this system has it.
func Check(ctx context.Context, name string) error {
	m := New(nil)
	behind, err := m.Behind(ctx, name)
	if m.conn != nil {
		m.conn.Close()
	}
	return errors.Join(err, hollow(name, behind))
}

// HasSystemd reports whether systemd runs this system, as sd_booted(3) does.
func HasSystemd() bool {
	_, err := os.Stat("/run/systemd/system")
	return err == nil
}
