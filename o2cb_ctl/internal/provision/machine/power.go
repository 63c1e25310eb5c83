// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"context"
	"errors"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/libo2cb/fencefile"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// Power is what a machine needs to switch other nodes off. The files contain passwords.
type Power struct {
	Files   map[string][]byte // by name
	After   string            // O2CB_FENCE_AFTER
	Restart string            `json:",omitempty"` // O2CB_FENCE_RESTART; "" leaves it alone
}

// LookAtPower returns the fence files and the settings. It fails if the file of one of the nodes has an error.
func (m *Machine) LookAtPower(_ context.Context, nodes []string) (Power, error) {
	config, err := build.Read(m.root)
	if err != nil {
		return Power{}, err
	}
	folder, err := fencefile.Read(m.root)
	if err != nil {
		return Power{}, err
	}
	return Power{folder.Files, config.FenceAfter, config.FenceRestart}, fencefile.Check(m.root, nodes)
}

// SetPower writes the settings and the files, and keeps files with other names. The settings come first: with the
// default, the machine would switch nodes off while the others do a dry run.
func (m *Machine) SetPower(ctx context.Context, p Power) error {
	changes := []settings.Change{{Variable: settings.FenceAfter, Value: p.After}}
	if p.Restart != "" {
		changes = append(changes, settings.Change{Variable: settings.FenceRestart, Value: p.Restart})
	}
	path, err := settings.Path(m.root)
	if err == nil {
		_, err = settings.Edit(ctx, path, changes...)
	}
	if err != nil {
		return err
	}
	for name, text := range p.Files {
		err = errors.Join(err, fencefile.Write(m.root, name, text))
	}
	return err
}
