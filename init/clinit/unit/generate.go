// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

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
func Generate(table *cltab.Table, dir string) error {
	var errs []error
	for _, l := range table.Lines {
		name := l.Unit()
		if name == "" {
			continue
		}
		text := fmt.Sprintf("# Of %s, line %d: clinit(8) starts and stops this unit.\n[Unit]\nBefore=%s %s\nConditionPathExists=%s\n",
			l.Pos.File, l.Pos.Line, endUnit, daemonUnit, condition(name))
		if hasType(name, "service") {
			text += "[Service]\nRestart=no\n"
		}
		errs = append(errs, writeDropIn(dir, name, text))
	}
	if len(errs) > 0 {
		errs = append(errs, writeDropIn(dir, daemonUnit, daemonDropIn))
	}
	return errors.Join(errs...)
}

func writeDropIn(dir, name, text string) error {
	at := filepath.Join(dir, name+".d")
	if err := os.MkdirAll(at, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(at, dropInName), []byte(text), 0o644)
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
	return os.WriteFile(condition(name), nil, 0o644)
}

// forbid removes the condition file, so that the unit cannot be started. It also undoes markEnabled.
func forbid(name string) error {
	err := os.Remove(condition(name))
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	return errors.Join(err, os.RemoveAll(enabledDir(name)))
}
