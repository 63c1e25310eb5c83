// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/libo2cb/fencefile"
)

// Files are the table and the fence files that a machine should have. Empty fields are not compared.
type Files struct {
	Node   string // the name of the machine, for the headings of differences
	Clinit Clinit
	Power  Power
}

// Comparison is the answer of CompareFiles. It contains no secrets.
type Comparison struct {
	Table, Power []build.Difference // Table includes the NFS packages
	Stopped      bool               // clinit does not run, or does not start at boot
	Notes        []Note             // what the check of the table has found
	PowerError   string             // why the fence files cannot be used
}

// CompareFiles checks files, and compares them with those of the machine.
func (m *Machine) CompareFiles(ctx context.Context, f Files) (c Comparison, err error) {
	now, err := build.Read(m.root)
	if err == nil {
		err = now.ReadPackages(m.root)
	}
	if err != nil {
		return c, err
	}
	if f.Clinit.Table != "" {
		c.Table = f.Clinit.addTo(now).Differences(now, f.Node)
		if len(c.Table) > 0 && c.Table[0].Name == build.TableFile && (f.Clinit.Access == build.Private || now.TableAccess == build.Private) {
			c.Table[0].Diff = fmt.Sprintf("%s:%s changes; it is private, so its lines are not shown\n", f.Node, build.TableFile)
		}
		c.Stopped = m.askClinit(ctx) != nil || !m.isEnabled(ctx, "clinit")
		c.Notes = m.publicNotes(ctx, f.Clinit)
	}
	if now.Fence, err = fencefile.Read(m.root); err != nil {
		return c, err
	}
	want := now
	want.FenceAfter, want.FenceRestart = f.Power.After, f.Power.Restart
	want.Fence = &fencefile.Folder{Exists: true, Files: f.Power.Files}
	maps.DeleteFunc(now.Fence.Files, func(name string, _ []byte) bool { return f.Power.Files[name] == nil }) // SetPower keeps them
	c.Power = want.Differences(now, f.Node)
	if err := checkFenceFiles(f.Power.Files); err != nil {
		c.PowerError = err.Error()
	}
	return c, nil
}

// checkFenceFiles checks files in a private folder, where the service does not see them.
func checkFenceFiles(files map[string][]byte) error {
	if len(files) == 0 {
		return nil
	}
	root, err := os.MkdirTemp("", "o2cb.")
	if err != nil {
		return err
	}
	defer os.RemoveAll(root)
	for name, text := range files {
		if err := fencefile.Write(root, name, text); err != nil {
			return err
		}
	}
	if err := fencefile.Check(root, slices.Sorted(maps.Keys(files))); err != nil {
		return errors.New(strings.ReplaceAll(err.Error(), root, ""))
	}
	return nil
}

// publicNotes returns the notes about a table for a log. Those about a private table do not quote it.
func (m *Machine) publicNotes(ctx context.Context, c Clinit) []Note {
	check, err := m.CheckTable(ctx, c)
	if err != nil {
		return []Note{{What: err.Error(), Error: true, Blocks: true}}
	}
	notes := check.Notes
	for i, note := range notes {
		if c.Access == build.Private {
			notes[i].What = "the check of the private cltab has a finding"
			notes[i].Fix = "to see it, save the table in a file there and type: clinit check FILE"
			if place, _, _ := strings.Cut(note.What, " "); strings.HasPrefix(place, build.TableFile+":") {
				notes[i].What = place + " " + notes[i].What
			}
		}
	}
	return notes
}

// SetTable checks the table, writes it, and makes clinit use it, now and at each boot. It returns the warnings.
func (m *Machine) SetTable(ctx context.Context, c Clinit) ([]Note, error) {
	notes := m.publicNotes(ctx, c)
	if at := slices.IndexFunc(notes, func(n Note) bool { return n.Blocks }); at >= 0 {
		return nil, fmt.Errorf("%s was not written: %s", build.TableFile, notes[at])
	}
	if err := m.writeTable(ctx, c); err != nil {
		return nil, err
	}
	return notes, m.UseTable(ctx, Clinit{Enabled: true, Running: true})
}
