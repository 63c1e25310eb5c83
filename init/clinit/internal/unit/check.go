// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// This file checks the units of a table against systemd, for "clinit check". In all functions, named is the set of
// the units that have a line in the table.

// Behind returns the units that run the processes for a unit that has none of its own. For example,
// Debian's postgresql.service runs /bin/true, and the server is postgresql@15-main.service.
func (m *Manager) Behind(ctx context.Context, name string) ([]string, error) {
	g := m.graph(ctx)
	backing := g.backingServices(name)
	return backing, cmp.Or(g.err, g.unit(name).exists())
}

// backingServices implements Behind. Only a oneshot service that stays active can be such a wrapper. A service does
// not count as backing it if the table has lines for both.
func (g *graph) backingServices(name string) []string {
	s := g.unit(name)
	if s.kind != "oneshot" || !s.remainAfterExit {
		return nil
	}
	return slices.DeleteFunc(s.units("ConsistsOf", "BoundBy", "RequiredBy", "Triggers"), func(unit string) bool {
		return !hasType(unit, "service") || s.guarded() && g.unit(unit).guarded()
	})
}

// wrapperError returns an error if a unit only wraps the backing services. The error names the units to use
// instead. Debian's packages reload and restart those through the wrapper, but only if it is enabled.
func wrapperError(name string, backing []string) error {
	if len(backing) == 0 {
		return nil
	}
	return fmt.Errorf("%s has no processes of its own; leave it enabled, and write unit:%s",
		name, strings.Join(backing, " or unit:"))
}

// Check returns an error if clinit cannot run the unit as it is installed on this system.
// CheckTable also returns warnings.
func Check(ctx context.Context, name string) error {
	m := New(nil)
	defer m.close()
	g := m.graph(ctx)
	backing := g.backingServices(name)
	if err := cmp.Or(g.err, g.unit(name).exists(), wrapperError(name, backing)); err != nil {
		return err
	}
	if f, found := g.cycle(name); found {
		return errors.New(f.Found + "; " + f.Mend)
	}
	return g.err
}

// CheckTable checks the units of a table against systemd, which needs root. It reports errors for
// units that clinit cannot run. It warns about anything that clinit would leave running, or could
// stop only with signals, and about services whose crash it would not notice.
func CheckTable(ctx context.Context, table *cltab.Table) conf.Findings {
	m := New(nil)
	defer m.close()
	return m.graph(ctx).checkTable(table)
}

func (g *graph) checkTable(table *cltab.Table) conf.Findings {
	named := make(map[string]bool)
	for _, l := range table.Lines {
		named[l.Unit()] = true
	}
	var all conf.Findings
	for _, l := range table.Lines {
		if l.Unit() == "" {
			continue
		}
		findings := g.check(l.Unit(), named)
		if findings.Err() == nil && !slices.ContainsFunc(table.Group(l.Group), isServiceCheck) {
			findings = append(findings, g.unwatched(l, named)...)
		}
		if g.err != nil {
			findings = conf.Findings{errorFinding(fmt.Sprintf("no answer about %s: %v", l.Unit(), g.err),
				"an answer from systemd", "see systemctl status "+l.Unit())}
			g.err, g.cache = nil, make(map[string]state) // start afresh for the next line
		}
		for _, f := range findings {
			f.Pos = l.Pos
			f.File = l.Pos.File
			f.Line = l.Pos.Line
			f.Column = l.Pos.Column
			all = append(all, f)
		}
	}
	return all
}

func errorFinding(found, expected, fix string) conf.Finding {
	return conf.Finding{
		Severity: cluster.SeverityError,
		Code:     cltab.CodeUnit,
		Found:    found,
		Expected: expected,
		Mend:     fix,
	}
}

func warning(found, expected, fix string) conf.Finding {
	f := errorFinding(found, expected, fix)
	f.Severity = cluster.SeverityWarning
	return f
}

// missingFinding returns a finding for a missing file. It is only a warning, because another line may mount or
// create the file.
func missingFinding(what, found, expected, fix string) conf.Finding {
	f := warning(found, expected, fix)
	f.Code, f.Missing = cltab.CodeMissing, what
	return f
}

// check returns the findings of one unit. named has all units of the table.
func (g *graph) check(name string, named map[string]bool) conf.Findings {
	s := g.unit(name)
	if err := s.exists(); err != nil {
		fix := "install it, or write its name as systemctl list-unit-files prints it"
		script := "/etc/init.d/" + strings.TrimSuffix(name, ".service")
		if _, err := os.Stat(script); err == nil {
			fix = "write a unit that replaces " + script + ": systemd 260 and later make none from an init script"
		}
		return conf.Findings{errorFinding(err.Error(), "a unit that this machine has", fix)}
	}
	backing := slices.DeleteFunc(g.backingServices(name), func(unit string) bool { return named[unit] })
	if err := wrapperError(name, backing); err != nil {
		return conf.Findings{errorFinding(err.Error(), "a unit that has processes",
			"write unit:"+strings.Join(backing, " or unit:")+" as the command")}
	}
	var findings conf.Findings
	if s.masked {
		findings = append(findings,
			missingFinding(name, name+" is masked", "a unit that can start", "type systemctl unmask "+name))
	}
	for _, file := range s.files {
		if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
			findings = append(findings,
				missingFinding(file, file+" is missing", "what "+name+" needs", "install what the unit "+name+" needs"))
			break
		}
	}
	if f, found := g.cycle(name); found {
		findings = append(findings, f)
	}
	if s.refuseManualStop {
		findings = append(findings, warning(name+" has RefuseManualStop=yes, so clinit can end it only with signals",
			"a unit that systemctl can stop",
			"add RefuseManualStop=no to its section [Unit] with systemctl edit "+name))
	}
	return append(findings, g.leftRunning(name, named)...)
}

// isServiceCheck reports whether a line is a check, other than the monitor of a resource agent.
func isServiceCheck(l cltab.Line) bool { return l.Mode == cltab.Check && l.Agent() == "" }

// unwatched warns about the services of a line that can stay active after their daemon has died.
func (g *graph) unwatched(l cltab.Line, named map[string]bool) (findings conf.Findings) {
	for _, s := range append([]state{g.unit(l.Unit())}, g.services(l.Unit())...) {
		if l.Mode == cltab.Off || !s.remainAfterExit && !s.noMainPID {
			continue
		}
		hasLine := func(unit string) bool { return named[unit] && hasType(unit, "service") }
		servesOthers := len(g.backingServices(s.name)) > 0 ||
			slices.ContainsFunc(s.units("ConsistsOf", "BoundBy", "RequiredBy"), hasLine)
		if s.kind == "oneshot" && (l.Mode != cltab.Respawn || servesOthers) {
			continue // a oneshot service that only prepares something has no daemon to watch
		}
		findings = append(findings, warning(s.name+" can stay active after its daemon has died, so clinit would not notice a crash",
			"a check, or a unit whose main process systemd watches",
			"add a check, with --check of clinit add or with :::check:"+l.Group+"= in the table"))
	}
	return findings
}

// cycle reports whether a unit starts after clinit, directly or through other units. Generate also orders the unit
// before clinit, and systemd breaks such a cycle by dropping any of its jobs.
func (g *graph) cycle(name string) (conf.Finding, bool) {
	// Search After= breadth first. paths has the chain by which each unit was reached.
	first := g.unit(name).name
	paths := map[string][]string{first: {name}}
	for queue := []string{first}; len(queue) > 0; queue = queue[1:] {
		unit := queue[0]
		for _, before := range g.unit(unit).units("After") {
			// Generate removes the order between this target and clinit.
			orderRemoved := unit == "multi-user.target" && before == daemonUnit
			if paths[before] != nil || orderRemoved || hasType(before, "device", "slice") {
				continue
			}
			path := append(slices.Clone(paths[unit]), before)
			if isClinitUnit(before) {
				chain := strings.Join(path, " after ") + " after " + name
				return errorFinding("an ordering cycle that can keep clinit from starting at boot: "+chain,
					"a unit that can start before "+before,
					fmt.Sprintf("take %s out of After= in the file of %s, or remove another step of the cycle",
						path[1], name)), true
			}
			paths[before], queue = path, append(queue, before)
		}
	}
	return conf.Finding{}, false
}

// leftRunning warns about units that start with a unit but do not stop with it, if they may belong to its group.
func (g *graph) leftRunning(name string, named map[string]bool) conf.Findings {
	var findings conf.Findings
	members := g.members(name)
	seen := slices.Clone(members)
	for _, member := range members {
		for _, unit := range g.unit(member).pulledIn() {
			canStop := stoppable(unit) || hasType(unit, "mount")
			if slices.Contains(seen, unit) || named[unit] || !canStop {
				continue
			}
			s := g.unit(unit)
			needsNoStop := s.missing || s.stopWhenUnneeded || s.endsByItself()
			if needsNoStop || s.system && !hasType(unit, "service") {
				continue
			}
			needed := g.neededBy(unit, members)
			privateService := !s.system && needed == "" && hasType(unit, "service")
			// A service pulls in much of the system, but a target usually lists the parts of one application.
			if !hasType(member, "target") && !privateService {
				continue
			}
			found := fmt.Sprintf("%s starts %s, which clinit leaves running", member, unit)
			if needed != "" {
				found += " because " + needed + " needs it"
			}
			seen = append(seen, unit)
			findings = append(findings, warning(found, "a unit that stops with its group",
				fmt.Sprintf("if it belongs to the group, add PartOf=%s to its section [Unit] with systemctl edit %s",
					name, unit)))
		}
	}
	return findings
}
