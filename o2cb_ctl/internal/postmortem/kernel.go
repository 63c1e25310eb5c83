// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

// This file reads the kernel's messages about resets, heartbeats and connections into events.

// normalizePanic rewrites two other forms of a panic in the form of current kernels: that of old kernels, and
// the summary line of the crash utility.
func normalizePanic(text string) string {
	if message, is := strings.CutPrefix(text, "Kernel panic: "); is {
		return logline.PanicPrefix + message
	}
	rest, is := strings.CutPrefix(text, `PANIC: "`)
	message, _, _ := strings.Cut(rest, `"`)
	switch message = strings.TrimSpace(message); {
	case !is:
		// This is no line of the crash utility.
	case strings.HasPrefix(message, logline.PanicPrefix):
		return message
	case strings.Contains(message, "Trigger a crash"):
		return logline.PanicPrefix + sysrqCrashMessage
	case isOops(message):
		return logline.PanicPrefix + message
	}
	return text
}

// readKernel sets the kind and the details of an event from the kernel's message in e.text. The first matching case
// wins. The case for selfFenced must precede that for kernelPanic, because the kernel can fence itself with a panic.
func (e *event) readKernel() {
	t := normalizePanic(e.text)
	switch {
	case strings.HasPrefix(t, "Linux version "), strings.HasPrefix(t, "-- Boot "), t == "-- Reboot --":
		e.kind = bootStarted
	case strings.HasPrefix(t, "Kernel command line: ") && strings.Contains(t, " elfcorehdr="):
		e.kind = kdumpBoot
	case strings.HasPrefix(t, "Heartbeat write timeout to device "):
		e.kind = heartbeatTimeout
		if words := strings.Fields(t); len(words) == 9 { // … device dm-0 after 61920 milliseconds
			e.device, e.duration = words[5], milliseconds(words[7])
		}
	case strings.HasPrefix(t, "fencing this node because it is "):
		e.kind = quorumLost
		e.detail = strings.TrimPrefix(t, "fencing this node because it is ")
	case t == "stopping heartbeat on all active regions.",
		strings.HasPrefix(strings.TrimPrefix(strings.TrimPrefix(t, logline.PanicPrefix), "*** "),
			"ocfs2 is very sorry to be fencing this system"):
		e.kind = selfFenced
	case strings.HasPrefix(t, logline.PanicPrefix):
		e.kind, e.detail = kernelPanic, strings.TrimPrefix(t, logline.PanicPrefix)
	case isOops(t):
		e.kind, e.detail = kernelOops, t
	case faultingFunction(t) != "":
		e.kind, e.detail = instructionPointer, faultingFunction(t)
	case startsWithAny(t, "sysrq: ", "SysRq : ") && strings.Contains(t, "Trigger a crash"):
		e.kind = sysrqCrash
	case strings.HasPrefix(t, "reboot: Restarting system"), t == "Restarting system.":
		e.kind = restarted
	case t == "reboot: Power down", t == "reboot: System halted", t == "Power down.", t == "System halted.":
		e.kind = poweredOff
	case t == "sysrq: Resetting", t == "SysRq : Resetting",
		t == "sysrq: SysRq : Resetting", t == "sysrq: Power Off", t == "SysRq : Power Off":
		e.kind = sysrqReset
	case ("o2cb: " + logtext.Resets).Matches(t), ("clinit: " + logtext.Resets).Matches(t):
		e.kind = selfReset
		e.detail = ("%s: " + logtext.Resets).Parse(t)[1]
	case strings.HasPrefix(t, "o2hb: all nodes hb write hung"), strings.HasPrefix(t, "o2hb: negotiate timeout approved"):
		e.kind = heartbeatResumed // the kernel extends the timeout of all nodes
	case strings.HasPrefix(t, "o2hb: receive negotiate timeout message from node "):
		e.kind, e.number = peerHung, wordAfter(t, " from node ")
	case strings.HasPrefix(t, "o2hb: node "):
		e.readHung()
	case strings.HasPrefix(t, "not fencing this node"):
		e.kind = quorumKept
	case isConflict(t):
		e.kind = reservationConflict
	case strings.HasPrefix(t, "o2net: "):
		e.readNetwork()
	case strings.Contains(t, "o2quo_disk_timeout") && strings.Contains(t, "+0x"): // a call trace
		e.kind = heartbeatTimeout
	case strings.Contains(t, "o2quo_make_decision+0x"):
		e.kind = quorumLost
	default:
		e.readPstoreHeader()
	}
}

// readPstoreHeader reads "Panic#1 Part1", with which a file of pstore begins.
func (e *event) readPstoreHeader() {
	name, rest, found := strings.Cut(e.text, "#")
	count, part, more := strings.Cut(rest, " Part")
	_, err := strconv.Atoi(count + part)
	isNumbered := found && more && err == nil
	if isNumbered && !strings.Contains(name, " ") {
		e.kind, e.detail = pstoreHeader, name
	}
}

// readHung reads "o2hb: node 1 hb write hung for 30s on region 4D8A… (dm-0), negotiate timeout with node 0."
// The node with the lowest number does not negotiate.
func (e *event) readHung() {
	words := strings.Fields(e.text)
	if !strings.Contains(e.text, " hb write hung for ") || len(words) < 12 {
		return
	}
	e.kind = heartbeatHung
	e.duration, _ = time.ParseDuration(words[7])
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
		e.kind = peerIdle
		_, long, _ := strings.Cut(after, " has been idle for ")
		long, _, _ = strings.Cut(long, " ")
		e.duration, _ = time.ParseDuration(long + "s")
		if e.duration == 0 {
			e.duration = defaultIdleTimeout
		}
	case before == "o2net: connection to" && strings.HasSuffix(after, " shutdown, state 8"): // TCP_CLOSE_WAIT
		e.kind = peerClosed
	case before == "o2net: connected to", before == "o2net: accepted connection from":
		e.kind, e.accepted = peerConnected, before != "o2net: connected to"
	case before == "o2net: no longer connected to":
		e.kind = peerDisconnected
	}
}

// isOops reports whether the kernel has killed a task because of a fault in its own code. Other messages that
// begin with "BUG: " are warnings.
func isOops(text string) bool {
	return startsWithAny(text, "BUG: kernel NULL pointer", "BUG: unable to handle",
		"BUG: stack guard page", "kernel BUG at ", "Kernel BUG at ", "Oops: ",
		"general protection fault", "invalid opcode: ", "divide error: ",
		"Unable to handle kernel ", "Internal error: Oops", "Fixing recursive fault")
}

// faultingFunction reads the instruction pointer of an oops or a warning, as x86, ARM, s390 and POWER print it.
func faultingFunction(text string) string {
	if !startsWithAny(text, "RIP", "IP: ", "EIP", "pc : ", "PC is at ", "Krnl PSW ", "NIP [") {
		return ""
	}
	before, _, found := strings.Cut(text, "+0x")
	if !found {
		return ""
	}
	return before[strings.LastIndexAny(before, ": (")+1:]
}
