// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/runfiles"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
)

// Systemd runs clinit as a generator at boot and at each reload. The generator writes a drop-in, a file with
// additional settings, for each unit of the table. A trigger is a socket, timer or path that starts a unit. A
// companion is a unit that its Also= names.

// GeneratorName is the program name under which systemd runs the executable as a generator, to call Generate.
const GeneratorName = "clinit-generator"

// dropInName is the name of the file that each unit gets. It comes after the override.conf
// of "systemctl edit".
const dropInName = "zz-clinit.conf"

// daemonDropIn is the drop-in of clinit.service. It has systemd's default dependencies, except that
// multi-user.target does not wait for clinit. Otherwise a unit with After=multi-user.target would come both
// before and after clinit, and systemd could drop the start of clinit to break that cycle.
const daemonDropIn = `# Units of the table come before clinit(8), even those with After=multi-user.target.
[Unit]
DefaultDependencies=no
Requires=sysinit.target
After=sysinit.target basic.target
Conflicts=shutdown.target
Before=shutdown.target
`

// Generate writes a drop-in for each unit of a table into dir, a directory that systemd reads. The
// drop-in allows only clinit to start the unit, and makes it stop after clinit at shutdown. If the
// table has units, clinit.service gets a drop-in too.
//
// The units are usually disabled. So Generate also provides what "systemctl enable" would: their aliases, their
// sockets, timers and paths, and the units in their Also=.
func Generate(table *cltab.Table, dir string) error { return generate("/", table, dir) }

func generate(root string, table *cltab.Table, dir string) error {
	g := generator{root: root, dir: dir, units: make(map[string]unitfile.Unit), namedBy: make(map[string]int)}
	for _, l := range table.Lines {
		if name := l.Unit(); name != "" {
			g.units[name] = unitfile.Read(root, name)
		}
	}
	if len(g.units) == 0 {
		return nil
	}
	for _, u := range g.units {
		for _, companion := range u.Companions() {
			g.namedBy[companion]++
		}
	}
	daemon := daemonDropIn
	for _, l := range table.Lines {
		if l.Unit() != "" {
			g.writeLine(l, slices.Contains(table.Cluster, l.Group))
			for _, t := range persistentTimers(root, table, l) {
				g.err = errors.Join(g.err, writeFile(filepath.Join(dir, t.dropInPath()), t.dropIn()))
			}
			daemon += "After=" + l.Unit() + "\n" // keeps systemd from forgetting the unit while it is stopped
		}
	}
	return errors.Join(g.err, writeDropIn(dir, daemonUnit, daemon))
}

// generator writes the files of Generate. It continues after an error, so that all other units get their condition.
type generator struct {
	root, dir string
	units     map[string]unitfile.Unit // those of the table
	namedBy   map[string]int           // by companion: how many units of the table name it in Also=
	err       error
}

// writeLine writes the drop-ins for a line. moves says that its group is a cluster group.
func (g *generator) writeLine(l cltab.Line, moves bool) {
	write := func(u unitfile.Unit, dropIn string) {
		if moves && u.HasCalendar() {
			dropIn += timerDropIn
		}
		g.write(u, dropIn)
	}
	u := g.units[l.Unit()]
	guard := fmt.Sprintf("# Of %s, line %d: clinit(8) starts and stops this unit.\n[Unit]\nConditionPathExists=%s\n",
		l.Pos.File, l.Pos.Line, condition(u.Name))
	text := guard + "Before=" + endUnit + " " + daemonUnit + "\n"
	for _, trigger := range slices.DeleteFunc(u.Triggers(), g.hasLine) {
		text += "After=" + trigger + "\n" // loads it, so that it appears in TriggeredBy
		write(unitfile.Read(g.root, trigger), guard)
	}
	for _, name := range slices.DeleteFunc(u.Companions(), g.hasLine) {
		companion := unitfile.Read(g.root, name)
		if companion.Enabled() {
			continue // the administrator wants it on this node
		}
		text += "Wants=" + name + "\n"
		// A companion that several units share must not stop with just one of them.
		if g.namedBy[name] == 1 {
			write(companion, guard+"PartOf="+u.Name+"\n")
		}
	}
	// A unit that refuses a stop is ended with signals, which systemd takes for a crash.
	mayRestart := l.Mode == cltab.Respawn && !u.IsTrue("Unit.RefuseManualStop")
	if hasType(u.Name, "service") && !mayRestart {
		text += "[Service]\nRestart=no\n"
	}
	write(u, text+innoDBDropIn(u))
}

// hasLine reports whether the table has a line for a unit.
func (g *generator) hasLine(name string) bool {
	_, has := g.units[name]
	return has
}

// write writes the drop-in of a unit, and those of its aliases that no other file has taken.
func (g *generator) write(u unitfile.Unit, dropIn string) {
	g.err = errors.Join(g.err, writeDropIn(g.dir, u.Name, dropIn))
	for _, alias := range u.Aliases() {
		if unitfile.Read(g.root, alias).Path == "" {
			g.err = errors.Join(g.err, link(u.Path, filepath.Join(g.dir, alias)))
		}
	}
}

func writeDropIn(dir, name, text string) error {
	return writeFile(filepath.Join(dir, name+".d", dropInName), text)
}

func writeFile(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o644)
}

// execWords quotes arguments for a setting such as ExecStartPre=, so that systemd expands nothing in them.
func execWords(words ...string) string {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "%", "%%", "$", "$$")
	var quoted []string
	for _, word := range words {
		quoted = append(quoted, `"`+escape.Replace(word)+`"`)
	}
	return strings.Join(quoted, " ")
}

// ConditionDir contains a file for each unit that is currently allowed to run.
const ConditionDir = "/run/clinit/units"

// condition returns the path of a unit's condition file.
func condition(name string) string { return filepath.Join(ConditionDir, name) }

// allowed reports whether a unit may start.
func allowed(name string) bool {
	_, err := os.Stat(condition(name))
	return err == nil
}

// allow creates the condition file that lets a unit start.
func allow(name string) error {
	if err := os.MkdirAll(ConditionDir, 0o755); err != nil {
		return err
	}
	return runfiles.SystemSpares().Write(condition(name), nil, 0o644)
}

// forbid removes the condition file, so that the unit cannot be started. It also undoes showAsEnabled.
func forbid(name string) error {
	err := runfiles.SystemSpares().Remove(condition(name))
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	return errors.Join(err, os.RemoveAll(enabledDir(name)))
}
