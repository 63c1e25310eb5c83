// SPDX-License-Identifier: Apache-2.0

package outside

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// This file checks that why, history and report read the logs of nodes with different versions.

// logEvent is an event of o2cb_ctl history.
type logEvent struct {
	Time       time.Time
	Node, Text string
}

// askJSON runs a command on a node, and decodes its output. It reports whether that has succeeded.
func (s scene) askJSON(n *lab.Node, subject, script string, answer any) bool {
	out, err := s.try(n, 5*time.Minute, script)
	if err == nil {
		err = json.Unmarshal([]byte(out), answer)
	}
	if err != nil {
		s.commandFailed(subject, "%s on %s: %v\n%s", script, n.Name(), err, out)
	}
	return err == nil
}

// checkLogs types the three commands on a node, after the active node has lost its power and returned. It returns the history.
func (s scene) checkLogs(n *lab.Node, cutAt time.Time) []logEvent {
	s.note("%s: why, history and report", n.Name())
	s.checkWhy(n, cutAt)
	s.checkReport(n, cutAt)
	var answer struct {
		Events  []logEvent
		Unasked []string
	}
	if !s.askJSON(n, "history", "o2cb_ctl history --json", &answer) {
		return nil
	}
	if missing := s.missingEvent(answer.Events, cutAt); missing != "" || len(answer.Unasked) > 0 {
		s.commandFailed("history", "history on %s lacks %q, and has not asked %q: %v", n.Name(), missing, answer.Unasked, answer.Events)
	}
	return answer.Events
}

// checkWhy: both survivors have seen the end, and one of them had the last release then.
func (s scene) checkWhy(n *lab.Node, cutAt time.Time) {
	type evidence struct{ From, Text string }
	var answer struct {
		Summary  string
		Evidence []evidence
		Unasked  []string
	}
	if !s.askJSON(n, "why", "o2cb_ctl why --json "+s.active.Name(), &answer) {
		return
	}
	quotes := func(survivor *lab.Node) bool {
		return slices.ContainsFunc(answer.Evidence, func(e evidence) bool { return e.From == "log of "+survivor.Name() })
	}
	if len(answer.Unasked) > 0 || !quotes(s.idle) || !quotes(s.third) {
		s.commandFailed("why", "why on %s lacks a survivor's log of the cut at %v: %+v", n.Name(), cutAt, answer)
	}
}

// checkReport: the archive has the history of each node.
func (s scene) checkReport(n *lab.Node, cutAt time.Time) {
	s.administer(n, "report", "rm -f report.tgz && o2cb_ctl report --yes report.tgz")
	var events []logEvent
	for _, node := range s.nodes {
		var file struct{ Events []logEvent }
		if !s.askJSON(n, "report", "tar -xzOf report.tgz o2cb-report/"+node.Name()+"/history.json", &file) {
			return
		}
		events = append(events, file.Events...)
	}
	if missing := s.missingEvent(events, cutAt); missing != "" {
		s.commandFailed("report", "the report of %s lacks %q: %v", n.Name(), missing, events)
	}
}

// missingEvent describes an event that a history of the cut must have, and lacks. It returns "" if there is none.
func (s scene) missingEvent(events []logEvent, cutAt time.Time) string {
	has := func(prefix string, nodes ...*lab.Node) bool {
		return slices.ContainsFunc(events, func(e logEvent) bool {
			return e.Time.After(cutAt) && strings.HasPrefix(e.Text, prefix) && slices.Contains(names(nodes), e.Node)
		})
	}
	switch {
	case !has("the machine starts", s.active):
		return "the boot of " + s.active.Name()
	case !has("clinit: ", s.idle):
		return "a message of clinit on " + s.idle.Name()
	case !has("clinit: ", s.third):
		return "a message of clinit on " + s.third.Name()
	case !has("clinit: this node takes group web", s.idle, s.third), !has("clinit: group web is running", s.idle, s.third):
		return "the takeover of web"
	}
	return ""
}

// compareHistories: the last release knows best what its own logs mean. After the upgrade, history must still have each
// event that the release has found. The words may differ.
func (s scene) compareHistories(byRelease, byTested []logEvent, cutAt time.Time) {
	for _, old := range byRelease {
		if !slices.ContainsFunc(byTested, func(e logEvent) bool { return e.Node == old.Node && e.Time.Equal(old.Time) }) {
			s.commandFailed("history", "after the upgrade, history lacks %+v; the cut was at %v", old, cutAt)
		}
	}
}
