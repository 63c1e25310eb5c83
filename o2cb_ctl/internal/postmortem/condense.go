// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
)

// This file shortens the timeline of "o2cb_ctl history". It drops routine steps, drops the messages that merely
// follow from the death of a node, and merges the repeated crashes of a service.

var (
	// routineStep matches the steps of a join, a leave and a recovery, and harmless errors.
	routineStep = lazy.Regexp(`^(?:o2dlm: (?:Joining domain|Leaving domain|Node \d+ (?:joins|leaves) domain|End recovery|Node \d+ \(\w+\) is the Recovery Master)` +
		`|ocfs2: (?:End replay journal|(?:Beginning|Finishing) quota recovery)` +
		`|o2net: Connection to node .* shutdown, state [78]$` +
		`|dlmfs_unlink: .* error -16 from destroy$|dlmfs_evict_inode: status = -16$` +
		`|clinit: nodes of the cluster that are there)`)

	// effectOfDeath matches what a survivor logs because another node has died. The numbers are ENOPROTOOPT,
	// ENOTCONN, EHOSTDOWN and EAGAIN.
	effectOfDeath = lazy.Regexp(`^(?:o2dlm: (?:Begin recovery|Waiting on the)|ocfs2: Begin replay journal` +
		`|link to \d+ went down!|node down! \d+|_*dlm\w+: status = -(?:92|107|112|11)$` +
		`|(?:\S+: res \S+, )?[Ee]rror -(?:92|107|112) (?:when )?send` +
		`|clinit: (?:checks and time limits |the cluster does not answer))`)

	crashLine   = lazy.Regexp(`^clinit: \S+ (?:ended with status \d+|has failed \([a-z-]+\))$`)
	runNumber   = lazy.Regexp(`\.\d+ `)
	runningLine = lazy.Regexp(`^clinit: group \S+ is running$`)

	evictionLine   = lazy.Regexp(`^o2cb: o2dlm has evicted node (\d+) `)
	connectionLine = lazy.Regexp(`^o2net: (Connected to|Accepted connection from|No longer connected to|Connection to) node (\S+) \(num (\d+)\)`)
	requestLine    = lazy.Regexp(`^clinit: group (\S+): the cluster wants level (\S+)$`)
	groupLine      = lazy.Regexp(`^clinit: (?:this node takes )?group ([^\s:]+)`)
	transitionLine = lazy.Regexp(`^clinit: group \S+(?: \S+ (?:STARTING|CHECKING|STOPPING)| test PASSED| has reached level test)$`)
)

// Condense reduces a [Timeline] to what an administrator asks about. It drops only the events that it knows to be
// routine, so every failure, restart and move stays, and so does every unknown message.
func Condense(events []Happening) []Happening {
	c := condenser{
		names:  map[string]string{},
		deaths: map[string][]death{},
		levels: map[string]string{},
		lost:   map[[2]string]bool{},
	}
	// A line can precede the one that explains it, so collect the names and the deaths of the nodes first.
	for _, h := range events {
		if m := connectionLine().FindStringSubmatch(h.Text); m != nil {
			c.names[m[3]] = m[2]
		} else if m := evictionLine().FindStringSubmatch(h.Text); m != nil {
			c.deaths[h.Node] = append(c.deaths[h.Node], death{m[1], h.Time})
		}
	}
	superseded := supersededSteps(events)
	kept := []Happening{}
	for i, h := range events {
		if m := evictionLine().FindStringSubmatch(h.Text); m != nil { // it is logged for each lock domain
			h.Text, h.Times = "node "+cmp.Or(c.names[m[1]], m[1])+" is declared dead", 0
		}
		if !superseded[i] && c.isNews(h) {
			kept = append(kept, h)
		}
	}
	return foldCrashLoops(kept)
}

// loopGap is the longest time between two crashes of one loop.
const loopGap = time.Minute

// foldCrashLoops merges the repeated crashes of a command of clinit into one event with a count. Of the restarts of
// its group in between, it keeps only the last. Any other event of the same node ends a loop. An event is dropped by
// emptying its text.
func foldCrashLoops(events []Happening) []Happening {
	loops := map[string]map[string]int{} // by node and text, the index of the event that is shown
	for i := range events {
		h := &events[i]
		isCrash := crashLine().MatchString(h.Text)
		if !isCrash && !runningLine().MatchString(h.Text) {
			delete(loops, h.Node)
			continue
		}
		if loops[h.Node] == nil {
			if !isCrash {
				continue
			}
			loops[h.Node] = map[string]int{}
		}
		key := runNumber().ReplaceAllString(h.Text, "")
		h.last = cmp.Or(h.last, h.Time)
		shown, repeats := loops[h.Node][key]
		switch earlier := &events[shown]; {
		case !repeats || h.Time.Sub(earlier.last) > loopGap: // the first of a loop
			loops[h.Node][key] = i
		case isCrash: // count it in the earlier event
			earlier.Times, earlier.last = max(earlier.Times, 1)+max(h.Times, 1), h.last
			h.Text = ""
		default: // the group runs again: keep only this latest report
			earlier.Text, loops[h.Node][key] = "", i
		}
	}
	return slices.DeleteFunc(events, func(h Happening) bool { return h.Text == "" })
}

// death says when the node with a number was declared dead.
type death struct {
	number string
	at     time.Time
}

// condenser has what isNews knows about the timeline.
type condenser struct {
	names  map[string]string  // of nodes, by number
	deaths map[string][]death // by the node that has logged them
	levels map[string]string  // the last request for each group
	lost   map[[2]string]bool // by node and peer: the end of their connection was shown
}

// isNews reports whether an event adds something to those before it. It updates c, so it must be called in the order
// of the events.
func (c *condenser) isNews(h Happening) bool {
	near := func(d death) bool { return h.Time.Sub(d.at).Abs() <= causeWindow }
	if routineStep().MatchString(h.Text) || effectOfDeath().MatchString(h.Text) && slices.ContainsFunc(c.deaths[h.Node], near) {
		return false
	}
	if m := requestLine().FindStringSubmatch(h.Text); m != nil { // each node logs it, and again after its boot
		changed := c.levels[m[1]] != m[2]
		c.levels[m[1]] = m[2]
		return changed
	}
	m := connectionLine().FindStringSubmatch(h.Text)
	if m == nil || m[1] == "Connection to" {
		return true
	}
	// Show the end of a connection unless the peer's death explains it. Show a new connection only if the end of the
	// previous one was shown.
	link := [2]string{h.Node, m[2]}
	if m[1] == "No longer connected to" {
		isCause := func(d death) bool { return d.number == m[3] && h.Time.Sub(d.at).Abs() <= endGrace }
		c.lost[link] = !slices.ContainsFunc(c.deaths[h.Node], isCause)
		return c.lost[link]
	}
	wasLost := c.lost[link]
	delete(c.lost, link)
	return wasLost
}

// supersededSteps returns the indexes of the intermediate steps of groups, such as STARTING, that another event of
// the same group follows. A start or a stop that never ended is not among them.
func supersededSteps(events []Happening) map[int]bool {
	type progress struct {
		step  int  // the index of the last event if that was only a step, or -1
		taken bool // the node has just taken the group, so a stop only cleans up
	}
	superseded, nodes := map[int]bool{}, map[string]map[string]progress{}
	for i, h := range events {
		if nodes[h.Node] == nil || strings.HasPrefix(h.Text, bootText) {
			nodes[h.Node] = map[string]progress{}
		}
		m := groupLine().FindStringSubmatch(h.Text)
		if m == nil || requestLine().MatchString(h.Text) {
			continue
		}
		last, known := nodes[h.Node][m[1]]
		if known && last.step >= 0 {
			superseded[last.step] = true
		}
		next := progress{step: -1, taken: strings.HasPrefix(h.Text, takesText)}
		if transitionLine().MatchString(h.Text) {
			next = progress{i, last.taken}
		} else if last.taken && h.Text == m[0]+stoppedText {
			next.step = i
		}
		nodes[h.Node][m[1]] = next
	}
	return superseded
}
