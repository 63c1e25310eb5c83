// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"path/filepath"
	"strings"

	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
)

// This file finds out whether the init system starts our daemons, and which commands would make it do so.

// service is the state of one of our daemons in the init system.
type service struct {
	name          string
	needed        bool   // its configuration file has entries
	stopped       bool   // it does not run
	disabled      bool   // the init system will not start it at boot
	enableCommand string // enables it for the next boot
	startCommand  string // starts it now, and enables it
}

// findService reads the links of the init system, because systemctl would take longer than the whole verdict.
// With an unknown init system, a service never counts as disabled.
func findService(root, name string) service {
	s := service{name: name, startCommand: "setsid -f " + name + " -d"}
	lacks := func(pattern string) bool {
		links, _ := filepath.Glob(filepath.Join(root, pattern))
		return len(links) == 0
	}
	switch {
	case unitfile.HasSystemd(root):
		s.disabled = lacks("etc/systemd/system/*/"+name+".service") &&
			lacks("usr/lib/systemd/system/*/"+name+".service")
		s.enableCommand = "systemctl enable " + name
		s.startCommand = "systemctl enable --now " + name
	// The machine runs sysvinit.
	case !lacks("run/initctl"):
		s.disabled = lacks("etc/rc[2-5].d/S*" + name)
		s.enableCommand = "update-rc.d NAME defaults && update-rc.d NAME enable"
		if lacks("etc/init.d/" + name) {
			s.enableCommand = "ln -s /usr/lib/o2cb/init/NAME /etc/init.d/ && update-rc.d NAME defaults"
		}
		s.enableCommand = strings.ReplaceAll(s.enableCommand, "NAME", name)
		s.startCommand = "service " + name + " start"
		if s.disabled {
			s.startCommand = s.enableCommand + " && " + s.startCommand
		}
	}
	return s
}

// problems returns a problem if a needed service does not run, or will not run after a reboot. effect says what
// follows from that, and ends the problem's sentence.
func (s service) problems(check, effect string) []Problem {
	switch {
	case s.needed && s.stopped:
		return []Problem{ownProblem(doctor.Result{
			Check:   check,
			State:   doctor.Warning,
			Code:    problemcode.DaemonStopped,
			Subject: s.name,
			Found:   s.name + " does not run on this node, so " + effect,
			Fix:     s.startCommand,
		})}
	case s.needed && s.disabled:
		return []Problem{ownProblem(doctor.Result{
			Check:   check,
			State:   doctor.Warning,
			Code:    "daemon-disabled",
			Subject: s.name,
			Found:   s.name + " is not enabled on this node, so after a reboot " + effect,
			Fix:     s.enableCommand,
		})}
	}
	return nil
}
