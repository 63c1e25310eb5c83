// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// This file writes the text of messages. send.go sends them.

// notice returns a message that is not about the cluster's health, such as a test message. The %s in subject is
// replaced by the name of this node.
func notice(ctx context.Context, word verdict.Word, subject, text string) message {
	m := message{Time: time.Now(), Verdict: word, Events: []string{}, Problems: []verdict.Problem{}}
	m.Sender, _ = os.Hostname()
	if st, err := verdict.Status(ctx, verdict.Options{}); err == nil && st.Online {
		m.Cluster, m.Sender = st.Cluster.Name, localNode(st).Name
	}
	m.Subject = oneLine(fmt.Sprintf(subject, m.Sender), 120)
	m.Text = m.Subject + "\n\n" + text + "\n"
	return m
}

// message is what a recipient gets. Its JSON form is the body of a webhook's request: fields are added, not renamed.
type message struct {
	Text     string            `json:"text"`
	Subject  string            `json:"subject"`
	Cluster  string            `json:"cluster"`
	Sender   string            `json:"sender"`
	Time     time.Time         `json:"time"`
	Verdict  verdict.Word      `json:"verdict"` // test in a test message
	Events   []string          `json:"events"`
	Problems []verdict.Problem `json:"problems"`
}

// maxLines limits the events and the problems in the text.
const maxLines = 20

// compose returns the message about the pending changes of s.
func compose(c verdict.Cluster, s *state, now time.Time) message {
	m := message{
		Cluster:  c.Cluster.Name,
		Sender:   localNode(c.Status).Name,
		Time:     now,
		Verdict:  c.Verdict,
		Events:   []string{},
		Problems: c.Problems,
	}
	subjects := slices.Sorted(maps.Keys(s.Events))
	// The loss of a node causes the moves of its groups, so the subjects from "node" on are listed first. groups is
	// the number of subjects that sort before them.
	groups, _ := slices.BinarySearch(subjects, "node")
	for _, subject := range slices.Concat(subjects[groups:], subjects[:groups]) { // the nodes, then the groups
		if text := oneLine(s.Events[subject], 500); !slices.Contains(m.Events, text) {
			// A problem of several groups has several subjects.
			m.Events = append(m.Events, text)
		}
	}
	var problems, reasons []string
	for _, p := range c.Problems {
		if p.Own {
			p.Found = "on " + m.Sender + ": " + p.Found
		}
		text := oneLine(p.Found, 500)
		reasons = append(reasons, text)
		if p.Fix != "" {
			text += "\n    fix: " + oneLine(p.Fix, 500)
		}
		problems = append(problems, text)
	}
	headline := fmt.Sprintf("cluster %s is %s", m.Cluster, c.Verdict)
	if c.Verdict == verdict.Healthy {
		headline += " again"
	}
	// The subject is the headline and the first event or problem.
	parts := slices.Concat([]string{headline}, m.Events, reasons)
	if c.Verdict.Compare(verdict.Down) >= 0 { // a move is not the headline while the group runs nowhere
		parts = append([]string{headline}, reasons...)
	}
	m.Subject = oneLine(strings.Join(parts[:min(2, len(parts))], ": "), 120)
	m.Text = headline + "\n" + section("What happened", m.Events) + section("Problems", problems)
	if !s.HasNewProblem && s.Count+1 >= unthrottledMessages {
		m.Text += "\nThe state keeps changing, so further messages about these problems come less often.\n"
	}
	m.Text += fmt.Sprintf("\nSent by %s at %s.\nFor the present state, type there: o2cb_ctl status\nFor what led to it: o2cb_ctl history\n",
		m.Sender, now.Format(time.DateTime+" MST"))
	return m
}

// section returns a title with at most maxLines indented lines, or "" if there are no lines.
func section(title string, lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	if len(lines) > maxLines {
		lines = append(slices.Clip(lines[:maxLines]), fmt.Sprintf("and %d more", len(lines)-maxLines))
	}
	return "\n" + title + ":\n  " + strings.Join(lines, "\n  ") + "\n"
}

// oneLine returns text without control characters, and with at most limit characters. It may be a service's output.
func oneLine(text string, limit int) string {
	runes := []rune(strings.Join(strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }), " "))
	if len(runes) > limit {
		return string(runes[:limit-3]) + "..."
	}
	return string(runes)
}
