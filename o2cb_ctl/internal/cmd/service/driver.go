// SPDX-License-Identifier: Apache-2.0

package service

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// load loads the modules and mounts the file systems. Like the C init script, it prints nothing for
// those that are already present.
func (s *service) load() error {
	s.say("checking debugfs...")
	actions, err := s.Manager(true).Load(s.ctx)
	s.sayActions(actions)
	if err != nil {
		return err
	}
	return s.touchSubsystem()
}

// removeDriver undoes load.
func (s *service) removeDriver() error {
	unloaded, err := s.Manager(true).Unload(s.ctx)
	s.sayActions(unloaded.Actions)
	if err != nil {
		return err
	}
	if err := os.Remove(s.Path(subsystem)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// subsystem is the file that tells Red Hat's rc scripts to stop this service at shutdown.
const subsystem = "/var/lock/subsys/o2cb"

// touchSubsystem creates that file if its directory exists.
func (s *service) touchSubsystem() error {
	if _, err := os.Stat(s.Path(filepath.Dir(subsystem))); err != nil {
		return nil
	}
	f, err := os.OpenFile(s.Path(subsystem), os.O_WRONLY|os.O_CREATE|unix.O_NOFOLLOW, 0o644)
	if err != nil {
		return err
	}
	return f.Close()
}

// sayActions prints a line for each thing that was changed.
func (s *service) sayActions(actions []stack.Action) {
	for _, a := range actions {
		if a.Verb == stack.Skip {
			fmt.Fprintf(s.Std.Err, "o2cb_ctl: warning: skipped %s\n", cli.Visible(a.Object))
		}
		if line := actionLine(a); line != "" && !a.Already {
			s.say("%s: OK", line)
		}
	}
}

// actionLine returns the C init script's line for an action, or "" if the script prints none.
func actionLine(a stack.Action) string {
	switch a.Verb {
	case stack.LoadModule:
		if name := moduleName(a.Object); name != "" {
			return "Loading " + name
		}
	case stack.RemoveModule:
		return `Unloading module "` + a.Object + `"`
	case stack.MakeDir:
		return "Creating directory '" + a.Object + "'"
	case stack.Mounting:
		if fs := fileSystem(a.Object); fs != "" {
			return "Mounting " + fs + " filesystem at " + a.Object
		}
	case stack.Unmounting:
		if fs := fileSystem(a.Object); fs != "" {
			return "Unmounting " + fs + " filesystem"
		}
	}
	return ""
}

// moduleName returns the C init script's description of a module, or "" if the script does not
// mention it.
func moduleName(module string) string {
	switch module {
	case "ocfs2_stack_o2cb":
		return `stack plugin "o2cb"`
	case "ocfs2_stackglue":
		return ""
	}
	return `filesystem "` + module + `"`
}

// fileSystem returns the file system type for one of the stack's mount points. It returns "" for
// debugfs, whose mount the C init script does not report.
func fileSystem(mountPoint string) string {
	switch filepath.Base(mountPoint) {
	case "dlm":
		return "ocfs2_dlmfs"
	case "config":
		return "configfs"
	}
	return ""
}
