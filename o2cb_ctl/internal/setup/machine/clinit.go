// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

const mostTable = 1 << 20

// Clinit is how a machine runs clinit(8).
type Clinit struct {
	Table   string      // the text of cltab; "": there is none
	Mode    fs.FileMode // for a copy of that file, which may hold passwords
	Running bool
	Enabled bool // it starts at boot
}

// LookAtClinit returns the table and the state of the service.
func (m *Machine) LookAtClinit(ctx context.Context, _ struct{}) (c Clinit, err error) {
	info, err := os.Stat(m.path(build.TableFile))
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	} else if err != nil {
		return c, err
	}
	config, err := build.Read(m.root)
	if err != nil {
		return c, err
	}
	c.Table, c.Mode = config.Table, info.Mode().Perm()
	if info.Sys().(*syscall.Stat_t).Gid != 0 { // the copy has the group root, which must not gain access
		c.Mode = c.Mode&^0o070 | c.Mode&0o007<<3
	}
	if config.TableAccess == build.Private && c.Mode&0o004 != 0 { // only its folder protects it
		c.Mode &^= 0o077
	}
	c.Running = m.askClinit(ctx) == nil
	if m.hasSystemd() {
		c.Enabled = m.run(ctx, "systemctl", "--quiet", "is-enabled", "clinit.service") == nil
	} else {
		links, _ := filepath.Glob(m.path("/etc/rc[2-5].d/S*clinit"))
		c.Enabled = len(links) > 0
	}
	return c, nil
}

// askClinit returns nil if the daemon answers.
func (m *Machine) askClinit(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	client := clinit.Client{Config: clinit.Config{Table: m.path(build.TableFile), Dir: m.path("/run/clinit")}}
	_, err := client.Report(ctx)
	return err
}

// SetUpClinit writes the table, and enables and starts the service as on another machine.
func (m *Machine) SetUpClinit(ctx context.Context, c Clinit) error {
	if err := m.writeTable(ctx, c); err != nil {
		return err
	}
	if c.Enabled {
		if err := m.enableClinit(ctx); err != nil {
			return err
		}
	}
	if !c.Running {
		return nil
	}
	command, err := m.service("clinit", "start")
	if err == nil {
		err = m.run(ctx, command...)
	}
	if err != nil {
		return err
	}
	// An init script may return before the daemon listens.
	for deadline := time.Now().Add(10 * time.Second); ; {
		err := m.askClinit(ctx)
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) || patience.Sleep(ctx, 200*time.Millisecond) != nil {
			return fmt.Errorf("the service clinit has started, but it does not answer: %w", err)
		}
	}
}

// writeTable sets the mode before it writes the text.
func (m *Machine) writeTable(ctx context.Context, c Clinit) error {
	path := m.path(build.TableFile)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Chmod(c.Mode.Perm()), f.Close()); err != nil {
		return err
	}
	_, err = textfile.Edit(ctx, path, mostTable, func(textfile.Snapshot) (string, error) { return c.Table, nil })
	return err
}

func (m *Machine) enableClinit(ctx context.Context) error {
	if m.hasSystemd() {
		return m.run(ctx, "systemctl", "--quiet", "enable", "clinit.service")
	}
	command, err := m.service("clinit", "start")
	if err != nil {
		return err
	}
	// The package keeps the script outside /etc/init.d.
	if !m.has("/etc/init.d/clinit") {
		if err := os.Symlink(command[0], m.path("/etc/init.d/clinit")); err != nil {
			return err
		}
	}
	err = m.run(ctx, "update-rc.d", "clinit", "defaults")
	if errors.Is(err, exec.ErrNotFound) {
		return m.run(ctx, "chkconfig", "--add", "clinit")
	}
	return err
}
