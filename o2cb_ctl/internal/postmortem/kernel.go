// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/logtext"
)

// panics is how the kernel's last message begins.
const panics = "Kernel panic - not syncing: "

// asPanic returns the other forms of a panic in the kernel's present one: that of old kernels, and
// the line in which the crash utility sums up a dump.
func asPanic(text string) string {
	if message, is := strings.CutPrefix(text, "Kernel panic: "); is {
		return panics + message
	}
	rest, is := strings.CutPrefix(text, `PANIC: "`)
	message, _, _ := strings.Cut(rest, `"`)
	switch message = strings.TrimSpace(message); {
	case !is:
	case strings.HasPrefix(message, panics):
		return message
	case strings.Contains(message, "Trigger a crash"):
		return panics + crashedByHand
	case isOops(message):
		return panics + message
	}
	return text
}

func (e *event) readKernel() {
	t := asPanic(e.text)
	switch {
	case strings.HasPrefix(t, "Linux version "), strings.HasPrefix(t, "-- Boot "), t == "-- Reboot --":
		e.kind = booted
	case strings.HasPrefix(t, "Kernel command line: ") && strings.Contains(t, " elfcorehdr="):
		e.kind = dumping
	case strings.HasPrefix(t, "Heartbeat write timeout to device "):
		e.kind = timedOut
		if words := strings.Fields(t); len(words) == 9 {
			e.device, e.after = words[5], milliseconds(words[7])
		}
	case strings.HasPrefix(t, "fencing this node because it is "):
		e.kind, e.detail = outvoted, strings.TrimPrefix(t, "fencing this node because it is ")
	case t == "stopping heartbeat on all active regions.", strings.HasPrefix(strings.TrimPrefix(strings.TrimPrefix(t, panics), "*** "), "ocfs2 is very sorry to be fencing this system"):
		e.kind = fenced
	case strings.HasPrefix(t, panics):
		e.kind, e.detail = panicked, strings.TrimPrefix(t, panics)
	case isOops(t):
		e.kind, e.detail = oopsed, t
	case faultingFunction(t) != "":
		e.kind, e.detail = pointer, faultingFunction(t)
	case startsWithAny(t, "sysrq: ", "SysRq : ") && strings.Contains(t, "Trigger a crash"):
		e.kind = crashed
	case strings.HasPrefix(t, "reboot: Restarting system"), t == "Restarting system.":
		e.kind = restarted
	case t == "reboot: Power down", t == "reboot: System halted", t == "Power down.", t == "System halted.":
		e.kind = turnedOff
	case t == "sysrq: Resetting", t == "SysRq : Resetting", t == "sysrq: SysRq : Resetting", t == "sysrq: Power Off", t == "SysRq : Power Off":
		e.kind = triggered
	case ("o2cb: " + logtext.Resets).Matches(t), ("clinit: " + logtext.Resets).Matches(t):
		e.kind = asked
		e.detail = ("%s: " + logtext.Resets).Parse(t)[1]
	case strings.HasPrefix(t, "o2hb: all nodes hb write hung"), strings.HasPrefix(t, "o2hb: negotiate timeout approved"):
		e.kind = beating // the kernel spares them all, and waits again
	case strings.HasPrefix(t, "o2hb: receive negotiate timeout message from node "):
		e.kind, e.number = peerHung, wordAfter(t, " from node ")
	case strings.HasPrefix(t, "o2hb: node "):
		e.readHung()
	case strings.HasPrefix(t, "not fencing this node"):
		e.kind = kept
	case isConflict(t):
		e.kind = conflict
	case strings.HasPrefix(t, "o2net: "):
		e.readNetwork()
	case strings.Contains(t, "o2quo_disk_timeout") && strings.Contains(t, "+0x"): // a call trace
		e.kind = timedOut
	case strings.Contains(t, "o2quo_make_decision+0x"):
		e.kind = outvoted
	default:
		e.readRecord()
	}
}

// readRecord reads "Panic#1 Part1", with which a file of pstore begins.
func (e *event) readRecord() {
	name, rest, found := strings.Cut(e.text, "#")
	count, part, more := strings.Cut(rest, " Part")
	if _, err := strconv.Atoi(count + part); found && more && err == nil && !strings.Contains(name, " ") {
		e.kind, e.detail = saved, name
	}
}

// readHung reads "o2hb: node 1 hb write hung for 30s on region 4D8A… (dm-0), negotiate timeout with node 0."
// The node with the lowest number does not negotiate.
func (e *event) readHung() {
	words := strings.Fields(e.text)
	if !strings.Contains(e.text, " hb write hung for ") || len(words) < 12 {
		return
	}
	e.kind = hung
	e.after, _ = time.ParseDuration(words[7])
	e.region, e.device = words[10], strings.Trim(words[11], "(),.")
}

// readNetwork reads what the kernel says about its connection to another node.
func (e *event) readNetwork() {
	before, after, found := strings.Cut(e.text, " node ")
	if !found {
		return
	}
	e.node, after, _ = strings.Cut(after, " ")
	e.number, _, _ = strings.Cut(strings.TrimPrefix(after, "(num "), ")")
	switch before = strings.ToLower(before); {
	case before == "o2net: connection to" && strings.Contains(after, " has been idle for "):
		e.kind = idle
		_, long, _ := strings.Cut(after, " has been idle for ")
		long, _, _ = strings.Cut(long, " ")
		if e.after, _ = time.ParseDuration(long + "s"); e.after == 0 {
			e.after = defaultIdle
		}
	case before == "o2net: connection to" && strings.HasSuffix(after, " shutdown, state 8"): // TCP_CLOSE_WAIT
		e.kind = closed
	case before == "o2net: connected to", before == "o2net: accepted connection from":
		e.kind = connected
	case before == "o2net: no longer connected to":
		e.kind = parted
	}
}
