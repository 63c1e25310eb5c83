// SPDX-License-Identifier: Apache-2.0

package history

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Violation is a broken rule.
type Violation struct {
	Rule    string
	Subject string // a client, a service, an address or a command; never a node, which the seed chooses
	Text    string
}

// Key names a violation in the list of known failures.
func (v Violation) Key() string { return v.Rule + "/" + v.Subject }

func (v Violation) String() string { return v.Key() + ": " + v.Text }

// Check applies all rules. It returns at most one violation for each rule and subject.
func Check(c *Case) []Violation {
	k := checker{Case: c}
	k.observed()
	k.writes()
	k.fsck()
	k.owners()
	k.locks()
	k.restarts()
	k.resets()
	k.fences()
	k.answers()
	k.plannedWaits()
	k.health()
	k.samples()
	k.messages()
	k.why()
	k.troubles()
	return k.found
}

type checker struct {
	*Case
	found []Violation
}

func (k *checker) report(rule, subject, format string, args ...any) {
	v := Violation{rule, subject, fmt.Sprintf(format, args...)}
	if !slices.ContainsFunc(k.found, func(other Violation) bool { return other.Key() == v.Key() }) {
		k.found = append(k.found, v)
	}
}

// when describes a time for a message.
func (k *checker) when(at time.Duration) string {
	return fmt.Sprintf("%.0f s after the fault", (at - k.Struck).Seconds())
}

func (k *checker) fsck() {
	if k.Fsck != "" {
		first, rest, _ := strings.Cut(k.Fsck, "\n")
		k.report("fsck", "volume", "%s (%d more lines)", first, strings.Count(rest, "\n"))
	}
}

// aftermath is how long after the repair the fault may still reset a node that it has hit. The
// kernel's timeouts run for that long.
const aftermath = 90 * time.Second

func (k *checker) resets() {
	for e := range k.Of(Reset) {
		if !slices.Contains(k.Allowed.Nodes, e.Node) || k.Allowed.Clean || e.At > k.Repaired+aftermath {
			k.report("reset", "node", "%s was healthy, and went down %s: %s", e.Node, k.when(e.At), e.Text)
		}
	}
}

func (k *checker) fences() {
	for e := range k.Of(Fenced) {
		if !k.Allowed.Fenced || !slices.Contains(k.Allowed.Nodes, e.Node) || e.At > k.Repaired {
			k.report("fence", "node", "%s was alive, and its fence device switched it off %s", e.Node, k.when(e.At))
		}
	}
}

// Rejoin is how long a node that went down may take from the repair until it counts again.
const Rejoin = 3 * time.Minute

func (k *checker) answers() {
	for _, client := range k.Clients() {
		for _, o := range k.Outages(client) {
			waited, limit := o.To-o.From, k.Allowed.Outage
			if slices.Contains(k.Allowed.Nodes, client.Node) {
				waited, limit = o.To-max(o.From, k.Repaired), Rejoin
			}
			if o.Open {
				k.report("answer", client.Name, "%s has had no answer for %.0f s at the end", client, (o.To - o.From).Seconds())
			} else if waited > limit {
				k.report("answer", client.Name, "%s waited %.0f s; the limit is %.0f s", client, waited.Seconds(), limit.Seconds())
			}
		}
	}
}

// plannedWaits compares the waits during planned work with those during a move. The margin is for a busy host, and
// for clients that double the time between their retries.
func (k *checker) plannedWaits() {
	for _, name := range slices.Sorted(maps.Keys(k.Allowed.Moves)) {
		move := k.Allowed.Moves[name]
		if waited, limit := k.LongestWait(name), 2*move+Noticeable; waited > limit {
			k.report("answer", name, "%s waited %.1f s, and %.1f s during a move; the limit is %.1f s", name, waited.Seconds(), move.Seconds(), limit.Seconds())
		}
	}
}

// unknown are the answers in which "why" names no cause.
var unknown = []string{"", "silent"}

func (k *checker) why() {
	for _, w := range k.Why {
		// The test does not know why a healthy node went down.
		if slices.Contains(k.Allowed.Nodes, w.Node) && !slices.Contains(unknown, w.Cause) && !slices.Contains(k.Allowed.Causes, w.Cause) {
			k.report("why", "cause", "it names the wrong cause, %s: %s", w.Cause, w.Summary)
		}
	}
	for _, node := range k.Allowed.Nodes {
		if k.Allowed.Explained && !slices.ContainsFunc(k.Why, func(w Why) bool { return w.Node == node && !slices.Contains(unknown, w.Cause) }) {
			k.report("why", "cause", "it names no cause for %s, want %s", node, strings.Join(k.Allowed.Causes, " or "))
		}
	}
}

func (k *checker) troubles() {
	for _, t := range k.Commands {
		k.report("command", t.Subject, "%s", t.Text)
	}
	for _, t := range k.Standby {
		k.report("standby", t.Subject, "%s", t.Text)
	}
	for _, t := range k.Watchdog {
		k.report("watchdog", t.Subject, "%s", t.Text)
	}
	for _, t := range k.Manual {
		k.report("manual", t.Subject, "%s", t.Text)
	}
}
