// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"fmt"
	"os"

	"github.com/o2cb-go/o2cb/init/clnbd/internal/keyfile"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/supervision"
)

// This file describes a server for clnbd status. server.go explains the names line and served.

// report returns the state of the server. It asks the process, so it can take seconds.
func (s *server) report() supervision.Server {
	r := supervision.Server{
		ID:       s.line.ID,
		Port:     s.line.Port,
		Resource: s.line.Resource,
		Group:    s.line.Group,
		State:    supervision.Running,
		PID:      s.files.pid(),
	}
	if s.enforceErr != nil {
		r.Exposed = s.enforceErr.Error()
	}
	// No process listens. That is a failure, unless the server's group may run it on another node.
	if r.PID == 0 {
		r.State = supervision.Failed
		r.Why = s.failure
		if r.Group != "" {
			r.State = supervision.Standby
		}
		// If the key file cannot be loaded, Why of a failed server already says so.
		if expiry := keyfile.ReadOriginalExpiry(&s.keyGuard, s.line.TLS); r.State == supervision.Standby || !expiry.Time.IsZero() {
			r.KeyExpiry, r.KeyValidUntil = expiry.Warning, expiry.Time
			r.Warning = supervision.JoinLines(r.Warning, r.KeyExpiry)
		}
		return r
	}
	if r.PID == s.reconciledPID { // otherwise its group has restarted it, with the new line
		r.Outdated, r.Exposed = s.outdated, supervision.JoinLines(s.excess, r.Exposed)
	}
	served := s.startSettings()
	if s.files.pid() != 0 {
		a, err := s.files.ask(serverRequest{Do: "status", Timeout: s.config.Timing.Retry}, s.config.Timing.Response)
		if err != nil {
			r.State = supervision.Stalled
			r.Why = fmt.Sprintf("%v; check whether it is stopped, or whether %s hangs", err, served.Resource)
		} else {
			served = a.Line
			r.DiskError = a.DiskError
			r.Untrusted = a.Untrusted
			r.Public = a.Public
			r.Warning = a.Refusals
			if served.TLS == "" && !a.ChecksPorts {
				r.OpenUntil = s.restartCommand()
				r.Warning = "all users of the allowed machines can read this disk until the server restarts: type " + r.OpenUntil
			}
		}
		if a.Replaced {
			r.Exposed = supervision.JoinLines(r.Exposed,
				fmt.Sprintf("%s was replaced or removed, and this server still writes to the old disk: move the old disk back, or type %s",
					served.Resource, s.restartCommand()))
		}
	}
	r.Port, r.Resource = served.Port, served.Resource
	r.Warning = supervision.JoinLines(r.Warning, s.programWarning(r.PID))
	if served.TLS != "" && s.line.TLS != "" {
		expiry := keyfile.ReadExpiry(s.line.TLS, s.files.path(".key"))
		r.KeyExpiry, r.KeyValidUntil = expiry.Warning, expiry.Time
		r.Warning = supervision.JoinLines(r.Warning, r.KeyExpiry)
	}
	return r
}

// acknowledgeDiskErrors tells the process to stop reporting the past errors of its disk.
func (s *server) acknowledgeDiskErrors() {
	if s.files.pid() != 0 {
		_, _ = s.files.ask(serverRequest{Do: "acknowledge"}, s.config.Timing.Response) // otherwise the report still shows them
	}
}

// programWarning warns of a process that still runs the program from before an upgrade.
func (s *server) programWarning(pid int) string {
	if s.files.pid() != pid || !programReplaced(s.config.Root, pid) {
		return ""
	}
	advice := s.restartCommand()
	if s.line.Group == "" && programReplaced(s.config.Root, os.Getpid()) { // it would start its own program again
		advice = fmt.Sprintf("kill -USR1 %d, start the supervisor again, and type %s", os.Getpid(), advice)
	}
	return "this server still runs the program from before an upgrade: to use the new one, type " + advice + "; " + restartCost
}

// restartCost describes the effect of a restart on the clients.
const restartCost = "clients with clnbd then wait, and other clients get I/O errors"

// restartCommand returns what an administrator types to restart this server.
func (s *server) restartCommand() string {
	if s.line.Group != "" {
		return "clinit restart " + s.line.Group
	}
	return fmt.Sprintf("clnbd stop server %s and clnbd start server %[1]s", s.line.ID)
}
