// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/internal/lastmessage"
)

// This file reads the state of one unit from systemd, and from the unit's cgroup.

// state holds the properties of a unit. See org.freedesktop.systemd1(5) for their names.
type state struct {
	name            string // not an alias
	missing         bool   // it has no file; it can still run
	masked          bool
	active          string // ActiveState
	sub             string // SubState
	invocation      string // identifies its last start
	conditionsMet   bool   // its conditions and assertions held at its last start
	initScript      bool   // it was generated from a script in /etc/init.d
	result          string // Result, such as "success" or "exit-code"
	cgroup          string // ControlGroup; empty if it has none
	populated       bool   // its cgroup has processes, which an inactive unit can have too
	kind            string // Type of a service
	pid             int    // MainPID; 0 if there is none
	remainAfterExit bool
	noMainPID       bool // it forks, and systemd neither reads nor guesses its main process
	hasJob          bool // a job for it is queued or running
	allowed         bool // its condition file exists, so clinit has started it for a line

	changed          time.Duration // when its state last changed, on the monotonic clock
	began            time.Duration // when it was last started, likewise
	ended            time.Duration // when it last ceased to be active, likewise
	restartDelay     time.Duration // RestartSec
	timeout          time.Duration // TimeoutStopSec; 0: none
	signal           unix.Signal   // KillSignal
	mainOnly         bool          // KillMode sends that signal to the main process only
	refuseManualStop bool
	stopWhenUnneeded bool
	system           bool // it is a part of the operating system

	files        []string            // the programs that it starts, and the paths that it asserts
	sharedStamps []string            // those that it updates before it starts
	related      map[string][]string // its dependencies, by property
}

// running reports whether systemd counts the unit as started, starting or stopping.
func (s state) running() bool { return s.active != "inactive" && s.active != "failed" }

// up reports whether the unit has started and is not stopping.
func (s state) up() bool {
	return s.active == "active" || s.active == "reloading" || s.active == "refreshing"
}

// awaitsRestart reports whether the unit has ended, and systemd will start it again.
func (s state) awaitsRestart() bool { return strings.HasPrefix(s.sub, "auto-restart") }

// crashed reports whether the unit awaits its restart after a failure.
func (s state) crashed() bool { return s.awaitsRestart() && s.result != "success" }

// endsByItself reports whether the unit is a service that never stays active.
func (s state) endsByItself() bool { return s.kind == "oneshot" && !s.remainAfterExit }

// guarded reports whether Generate has given the unit a condition.
func (s state) guarded() bool {
	isOurs := func(path string) bool { return filepath.Base(path) == dropInName }
	return slices.ContainsFunc(s.related["DropInPaths"], isOurs)
}

// alive reports whether anything of the unit runs.
func (s state) alive() bool { return s.running() || s.populated }

// units returns the units that the properties name, each once.
func (s state) units(properties ...string) []string {
	var units []string
	for _, property := range properties {
		units = append(units, s.related[property]...)
	}
	slices.Sort(units)
	return slices.Compact(units)
}

// hasType reports whether a unit has one of the types.
func hasType(name string, types ...string) bool {
	return slices.Contains(types, strings.TrimPrefix(filepath.Ext(name), "."))
}

var errNoUnit = errors.New("there is no unit")

// resultUnknown replaces the result of a failure that systemd has already forgotten.
const resultUnknown = "systemd has restarted it"

// failure describes why a unit has failed. That is its last message if it exited with an error. Otherwise, as after a
// timeout or a signal, systemd's result says more.
func (s state) failure() string {
	see := "see journalctl -u " + s.name
	if s.result != "exit-code" && s.result != resultUnknown {
		return fmt.Sprintf("%s has failed (%s); %s", s.name, s.result, see)
	}
	return cmp.Or(lastmessage.Journal("_SYSTEMD_UNIT="+s.name, s.began, see), see)
}

// exists returns an error if the unit has no file.
func (s state) exists() error {
	if s.missing {
		return fmt.Errorf("%w %s", errNoUnit, s.name)
	}
	return nil
}

// fetchState asks systemd for the state of a unit.
func (m *Manager) fetchState(ctx context.Context, name string) (state, error) {
	if strings.HasSuffix(name, "@"+filepath.Ext(name)) {
		return state{name: name, missing: true, active: "inactive"}, nil // systemd refuses questions about a template
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	conn, err := m.connect(ctx)
	if err != nil {
		return state{}, err
	}
	all, err := conn.GetAllPropertiesContext(ctx, name)
	if err != nil {
		return state{}, err
	}
	s := stateOf(all)
	s.populated = populated(s.cgroup)
	s.allowed = slices.ContainsFunc(s.units("Names"), allowed)
	return s, nil
}

// stateOf reads the properties of a unit.
func stateOf(all map[string]any) state {
	text := func(key string) string { s, _ := all[key].(string); return s }
	flag := func(key string) bool { b, _ := all[key].(bool); return b }
	duration := func(key string) time.Duration {
		micro, _ := all[key].(uint64)
		// Systemd reports infinity as the largest number. The factor 4 leaves room to add durations without an
		// overflow.
		if micro > math.MaxInt64/uint64(4*time.Microsecond) {
			return 0 // infinity
		}
		return time.Duration(micro) * time.Microsecond
	}
	pid, _ := all["MainPID"].(uint32)
	signal, _ := all["KillSignal"].(int32)
	s := state{
		name:             text("Id"),
		missing:          text("LoadState") == "not-found",
		masked:           text("LoadState") == "masked",
		active:           text("ActiveState"),
		result:           text("Result"),
		cgroup:           text("ControlGroup"),
		kind:             text("Type"),
		pid:              int(pid),
		remainAfterExit:  flag("RemainAfterExit"),
		changed:          duration("StateChangeTimestampMonotonic"),
		timeout:          max(duration("TimeoutStopUSec"), duration("TimeoutUSec")),
		signal:           unix.Signal(signal),
		mainOnly:         text("KillMode") != "control-group",
		refuseManualStop: flag("RefuseManualStop"),
		began:            duration("InactiveExitTimestampMonotonic"),
		stopWhenUnneeded: flag("StopWhenUnneeded"),
		related:          make(map[string][]string),
	}
	invocation, _ := all["InvocationID"].([]byte)
	s.sub, s.invocation = text("SubState"), string(invocation)
	s.conditionsMet = flag("ConditionResult") && flag("AssertResult")
	s.ended = duration("ActiveExitTimestampMonotonic")
	s.restartDelay = duration("RestartUSec")
	s.initScript = strings.HasPrefix(text("SourcePath"), "/etc/init.d/")
	s.noMainPID = s.kind == "forking" && text("PIDFile") == "" && !flag("GuessMainPID")
	if job, ok := all["Job"].([]any); ok && len(job) > 0 {
		number, _ := job[0].(uint32) // the ID of the job; 0 if there is none
		s.hasJob = number != 0
	}
	for key, value := range all {
		if list, ok := value.([]string); ok {
			s.related[key] = list
		}
	}
	s.files = filesOf(all)
	commands, _ := all["ExecStartPre"].([][]any)
	s.sharedStamps = sharedStampsOf(commands)
	specialUnit := slices.Contains(s.related["Documentation"], "man:systemd.special(7)") // such as systemd's targets
	earlyBoot := !hasType(s.name, "target") && !flag("DefaultDependencies")
	busActivated := text("BusName") != "" // the message bus starts it on demand
	s.system = specialUnit || earlyBoot || busActivated
	return s
}

// filesOf returns the files without which a unit cannot start. See org.freedesktop.systemd1(5) for the tuples.
func filesOf(all map[string]any) (files []string) {
	for _, key := range []string{"ExecStartPre", "ExecStart", "Asserts", "Conditions"} {
		tuples, _ := all[key].([][]any)
		for _, t := range tuples {
			if len(t) < 4 {
				continue
			}
			// A command begins with its program, its arguments, and whether a failure is ignored. A condition or
			// assertion begins with its type, whether it is an alternative, whether it is negated, and its path.
			first, _ := t[0].(string)
			switch path, _ := t[3].(string); {
			case strings.HasPrefix(key, "Exec") && (t[2] == false || key == "ExecStart"):
				files = append(files, first)
			case strings.HasSuffix(first, "PathExists") && t[1] == false && t[2] == false:
				files = append(files, path)
			}
		}
	}
	// A unit with its own root directory does not see this machine's paths.
	if root, _ := all["RootDirectory"].(string); root != "" || all["RootImage"] != nil && all["RootImage"] != "" {
		return nil
	}
	// Debian's template comes with postgresql-common, which does not include the server.
	id, _ := all["Id"].(string)
	if instance, is := strings.CutPrefix(id, "postgresql@"); is && slices.Contains(files, "/usr/bin/pg_ctlcluster") {
		version, _, _ := strings.Cut(instance, "-")
		files = slices.Insert(files, 0, "/usr/lib/postgresql/"+version+"/bin/postgres")
	}
	// Another line may create a file below /run.
	return slices.DeleteFunc(files, func(path string) bool {
		return !filepath.IsAbs(path) || strings.HasPrefix(path, "/run/")
	})
}

// cgroupMounts returns where systemd has its cgroups: with version 2, with both versions, and with version 1.
func cgroupMounts() []string {
	return []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified", "/sys/fs/cgroup/systemd"}
}

// populated reports whether a cgroup below systemd's root has processes.
func populated(cgroup string) bool {
	return cgroup != "" &&
		slices.ContainsFunc(cgroupMounts(), func(mount string) bool { return hasProcesses(filepath.Join(mount, cgroup)) })
}

// hasProcesses reports whether the cgroup in a directory, or one of its descendants, has processes.
func hasProcesses(dir string) bool {
	if text, err := os.ReadFile(filepath.Join(dir, "cgroup.events")); err == nil {
		return strings.Contains(string(text), "populated 1")
	}
	// Version 1 has no such summary.
	if tasks, _ := os.ReadFile(filepath.Join(dir, "tasks")); len(tasks) > 0 {
		return true
	}
	entries, _ := os.ReadDir(dir) // it may be gone, or not mounted here
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		return e.IsDir() && hasProcesses(filepath.Join(dir, e.Name()))
	})
}
