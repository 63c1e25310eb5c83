// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"fmt"
	"time"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/allow"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/supervision"
)

// This file applies a changed line to a running server, above all its list of clients. server.go explains the names line
// and served.

// reconcile applies the parts of the line that need no restart: the allow list and the key. It only reports
// other differences, and does not restart the server. Clients other than clnbd do not survive a restart,
// and a mounted disk would hang if its server came back read-only or with TLS.
func (s *server) reconcile() {
	s.reconciledPID = 0
	s.outdated = ""
	s.excess = ""
	s.stopped = s.stopped && s.line.Group == "" // only the group starts and stops a server that has one
	if !s.exists() {
		s.enforceErr = nil
		if s.line.Group != "" {
			s.failure = "" // a failed start from before the line had --group
		}
		return
	}
	served, _ := s.currentSettings() // enforceAllowList reports a process that does not answer
	if s.removed {
		s.line = served
	}
	if s.line.Group != "" && served.Group == "" {
		// The group may start the server on another node at any time, and two servers must not serve one disk.
		s.evict()
		return
	}
	s.reconciledPID = s.files.pid()
	s.recordDifferences(served)
	// Apply the two settings that can change while the server runs.
	s.enforceAllowList(s.config.Timing.Exit)
	keepsTLS := s.line.TLS != "" && served.TLS != ""
	if s.reconciledPID == 0 || s.removed || !keepsTLS {
		return
	}
	if err := s.renewKey(); err != nil {
		s.outdated = supervision.JoinLines(s.outdated, err.Error()+"; this server keeps its old key")
	}
}

// recordDifferences sets outdated and excess, which describe the differences between the running server and its
// line that remain until it is stopped or restarted. It logs any excess access.
func (s *server) recordDifferences(served config.Server) {
	switch {
	case s.removed:
		stop := "to stop the server, type clnbd stop server " + s.line.ID
		if s.line.Group != "" {
			stop = "remove it from the group " + s.line.Group + " of clinit too"
		}
		s.outdated = fmt.Sprintf("%s has no line for this server any more: %s", s.config.File, stop)
		// The file may have been saved empty by mistake, and a node resets itself without its heartbeat disk.
		s.excess = "this server still accepts the clients that its removed line allowed"
	case served.Group != "" && s.line.Group == "":
		s.outdated = fmt.Sprintf("the group %s still runs this server: remove its line from the group, or add --group %[1]s again",
			served.Group)
	case !sameSettings(served, s.line):
		s.outdated = fmt.Sprintf("this server still runs with older settings, and serves %s: to apply the line in %s, type %s; its clients wait during the restart",
			served.Resource, s.config.File, s.restartCommand())
		s.excess = excessAccess(served, s.line)
	}
	if s.excess != "" {
		s.config.Log.Warnf("server %s: %s", s.line.ID, s.excess)
	}
}

// renewKey makes the server use the key file for its next connections.
func (s *server) renewKey() error {
	if err := copyServerKey(s.line.TLS, s.files.path(".key")); err != nil || s.files.pid() == 0 {
		return err
	}
	_, err := s.files.ask(serverRequest{Do: "key"}, s.config.Timing.Response)
	return err
}

// allowList returns the clients that may use a server that runs with these settings.
func (s *server) allowList(served config.Server) allow.List {
	switch {
	case s.removed:
		return allow.New(served.Allow)
	case excessAccess(served, s.line) != "":
		// A line with --tls and a wider list must not admit the new clients without TLS.
		return allow.New(s.line.Allow).Intersect(allow.New(served.Allow))
	}
	return allow.New(s.line.Allow)
}

// enforceAllowList sends the allow list to the server, which disconnects all other clients. It waits for
// their last writes until the timeout, and records a failure in enforceErr.
func (s *server) enforceAllowList(timeout time.Duration) {
	previousError := s.enforceErr
	s.enforceErr = nil
	if !s.exists() {
		return
	}
	if s.files.pid() != s.reconciledPID {
		return // the new process has read the list from its line
	}
	served, err := s.currentSettings()
	list := s.allowList(served)
	if err == nil && s.files.pid() != 0 {
		_, err = s.files.ask(serverRequest{Do: "allow", Allow: list, Timeout: timeout}, s.config.Timing.Response)
	}
	if err != nil {
		s.enforceErr = fmt.Errorf("server %s may still serve clients that are not allowed: %w", s.line.ID, err)
		if previousError == nil {
			s.config.Log.Error(s.enforceErr)
		}
	}
}

// evict stops a server that runs outside of the group that its line names. The group may be on another node.
func (s *server) evict() {
	s.config.Log.Warnf("stopping server %s: its line has --group %s, and only that group may run it", s.line.ID, s.line.Group)
	s.enforceErr = nil
	if err := s.stop(); err != nil {
		s.enforceErr = fmt.Errorf("server %s still runs outside of its group %s: %w", s.line.ID, s.line.Group, err)
	}
}
