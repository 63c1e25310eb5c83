// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/catalog"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

// This file writes the two texts of a verdict: the summary, which says what happened, and the fix, which says what to
// check. In all functions here, name is the node as the subject of a sentence, and at is a phrase like " at
// 04:01:35", or "".

// facts are what the analysis has found. describe turns them into the summary and the fix.
type facts struct {
	boot   *boot
	at     logline.Time // of the end
	reason string       // the message of a panic, of clinit, of o2cb-fence, or of the kernel's quorum decision

	// A lost disk or network.
	device      string        // the disk whose heartbeat was late
	region      string        // the UUID of its volume
	label       string        // the label of its volume
	silence     time.Duration // how long the disk or the other nodes did not answer
	silentPeers []string      // the nodes that did not answer
	ioErrors    bool          // the disk returned errors, and did not hang
	maybePaused bool          // the log cannot tell a hung disk from a paused machine
	peersClosed bool          // the other nodes closed their connections to this one

	fullBuffer bool // see suggestsFullBuffer
	deniedSend bool // a send failed with EACCES before the crash

	witness WitnessMode // the present setting of the node

	// A node that ran on after it was declared dead.
	declaredDead  string // why o2cb-fence reset the node
	writesRefused bool   // a reserved disk refused its writes
	panicked      bool   // its kernel panicked after that

	clusterBusy bool // a shutdown could not stop the heartbeat

	lostAfter string // for a boot that the log lacks: the time of the clean shutdown before it

	// Watchdog fencing.
	watchdogActive bool     // the log says that it was active at the end
	restartedPeers []string // the other nodes, if all of them started again too

	// What the other nodes know.
	hasPeerLogs       bool // their logs were read
	unreachable       bool // the node itself cannot be asked
	heartbeatUntilEnd bool // it wrote heartbeats until its end
	leftCleanly       bool // it had left the cluster before its end
	endLocated        bool // their logs or the heartbeat block give the time of the end
	stillRunning      bool // they read its heartbeat now, and have not seen it die

	// A panic, an oops or an external reset.
	resetter     *resetter
	function     string       // where the kernel failed
	afterOops    bool         // an oops preceded the panic
	bySysrq      bool         // sysrq caused the panic
	priorProblem catalog.Kind // what preceded the panic or the oops

	// Other problems in the log.
	lastWarning        *event   // the worst one shortly before a silent end or a shutdown
	precursor          *event   // a persistent one that began before the end
	hasEarlierProblems bool     // the evidence quotes problems from before causeWindow
	finding            *finding // what a log without an end is about
}

const (
	checkDisk       = "Check the path from this node to the disk: dmesg, multipath -ll."
	raiseThreshold  = " If your storage pauses during a failover, raise O2CB_HEARTBEAT_THRESHOLD while all nodes are stopped: see operate.md#change-a-timeout."
	checkNetwork    = "Check the cable, the switch and the firewall of this node."
	checkPower      = "Look at the log of the management board (ipmitool sel list) or of the hypervisor."
	checkOthers     = " Look at the logs of the other nodes at that time."
	enableRecording = " To record the reason next time, follow the advice of o2cb_ctl doctor."
)

// describe sets Summary and Fix from the cause and the facts. It is called again when more is known.
func (v *Verdict) describe() {
	// The year is 0 if the log has none, and 1 if the clock is unknown.
	if v.at.Clock.Year() > 1 {
		v.At = v.at.Clock
	}
	name, at := cmp.Or(v.Node, "The node"), ""
	if !v.at.Clock.IsZero() {
		at = " at " + v.Time
	} else if v.Time != "" {
		at = " " + v.Time
	}
	// byKernel begins the summary for the causes in which the node's own kernel has reset it.
	byKernel := fmt.Sprintf("%s was reset by its own kernel%s: ", name, at)
	switch {
	case !v.Certain && v.Open:
		byKernel = fmt.Sprintf("The log%s ends%s. If the node was reset then, its own kernel has probably done it: ",
			ofNode(v.Node), at)
	case !v.Certain:
		byKernel = fmt.Sprintf("%s was probably reset by its own kernel soon after %s: ", name, v.Time)
	}
	switch v.Cause {
	case Disk:
		v.Summary, v.Fix = byKernel+v.diskText(), checkDisk+raiseThreshold
		if v.ioErrors {
			v.Fix = checkDisk
		}
	case Network:
		v.Summary, v.Fix = byKernel+v.networkText(), checkNetwork+v.witnessAdvice()
	case Fence, Paused:
		if v.Cause == Paused || v.declaredDead != "" || v.writesRefused {
			v.describeDeclaredDead(name, at, byKernel)
			break
		}
		v.Summary = byKernel + "it had lost the shared disk or the other nodes. The log does not say which"
		v.Fix = checkDisk + " " + checkNetwork
	case Clinit:
		v.Summary, v.Fix = fmt.Sprintf("%s was reset by clinit%s: %s", name, at, v.reason), v.clinitFix()
	case Panic:
		v.Summary, v.Fix = fmt.Sprintf("%s was ended by a kernel panic%s: %s", name, at, v.panicMessage()), v.panicFix()
	case Oops:
		v.describeOops(name, at)
	case External:
		v.describeExternal(name, at)
	case Watchdog:
		v.describeWatchdog(name, at)
	case Reboot:
		v.describeReboot(name, at)
	case Forced:
		v.Summary = fmt.Sprintf("%s was restarted or switched off by a person or a program%s. The log does not show a clean shutdown before it", name, at)
		v.Fix = "Look for reboot -f, for Alt+SysRq+B and for clinit at that time: read the end of that boot's log, and /var/lib/clinit/verdict."
	case Silent:
		v.describeSilent(name, at)
	}
	// Add the findings that can accompany several causes.
	if v.fullBuffer && slices.Contains([]Cause{Disk, Oops, Panic}, v.Cause) { // the logs of other nodes can change the cause
		v.describeFullBuffer()
	}
	if v.deniedSend && (v.Cause == Oops || v.Cause == Panic) {
		v.describeDeniedSend()
	}
	if v.Fenced != nil {
		v.describeFenced(name, at)
	}
	if v.precursor != nil {
		v.describePrecursor()
	}
	v.Summary += "."
}

// describeReboot describes a shutdown. If several summaries apply, the last one wins.
func (v *Verdict) describeReboot(name, at string) {
	v.Summary = fmt.Sprintf("%s was shut down cleanly%s. Nothing failed", name, at)
	if v.nextJournalIsUnclean() {
		v.Summary = fmt.Sprintf("%s was shut down cleanly%s. But the next boot found the journal damaged, so the log may lack a short boot and its end", name, at)
	}
	seriousWarning := v.lastWarning != nil && v.lastWarning.severity() > secondary
	// A warning about the network does not count, because a shutdown stops the network.
	if v.hasEarlierProblems || (seriousWarning && v.lastWarning.entry.Kind != catalog.Network) {
		v.Summary = fmt.Sprintf("%s was shut down cleanly%s. It had logged trouble before", name, at)
	}
	if v.clusterBusy {
		v.Summary = fmt.Sprintf("%s was shut down%s. It could not stop its heartbeat, so it shortened the shutdown to protect the other nodes", name, at)
		v.Fix = "Before the next shutdown, release what keeps the volumes busy: o2cb_ctl offline --force --dry-run names it."
	}
	if v.unreachable {
		v.Summary = fmt.Sprintf("%s left the cluster cleanly%s. The other nodes saw nothing fail", name, at)
	}
}

// diskText says how the heartbeat disk failed, as the end of a sentence.
func (v *Verdict) diskText() string {
	disk := "the shared disk"
	if v.device != "" {
		disk = "the disk " + v.device
	}
	if v.label != "" {
		disk = fmt.Sprintf("the disk of volume %s (%s)", v.label, v.device)
	}
	switch {
	case v.peersClosed:
		return "it had written no heartbeat to " + disk + " for so long that the other nodes had declared it dead"
	case v.silence == 0:
		return "it could not write its heartbeat to " + disk
	case v.ioErrors:
		return disk + " had returned errors for " + v.silenceText()
	case v.maybePaused:
		return fmt.Sprintf("its last heartbeat on %s was %s old. Either the disk had not answered, or the whole machine was paused",
			disk, inSeconds(v.silence))
	}
	return disk + " had not answered for " + v.silenceText()
}

// silenceText returns how long the disk or the nodes were silent. For a truncated log that is a lower bound.
func (v *Verdict) silenceText() string {
	if v.Certain {
		return inSeconds(v.silence)
	}
	return "at least " + inSeconds(v.silence)
}

// networkText says which nodes were lost and why this node had to reset, as the end of a sentence.
func (v *Verdict) networkText() string {
	lost := "it had lost the network to "
	if len(v.silentPeers) == 0 {
		lost += "other nodes"
	} else {
		lost += strings.Join(v.silentPeers, " and ")
	}
	if v.silence > 0 {
		lost += " for " + v.silenceText()
	}
	switch {
	case strings.Contains(v.reason, "half-quorum"):
		lost += ", and of two halves the one with the lowest node number stays"
	case v.reason != "":
		lost += ", and the majority stays"
	}
	return lost
}

// witnessAdvice says how the node that still reaches the network can survive the next split.
func (v *Verdict) witnessAdvice() string {
	const goal = " To keep the node that still reaches the network, "
	switch v.witness {
	case WitnessOn:
		return ""
	case WitnessDryRun:
		return goal + "remove dry-run from O2CB_KNOWN_CONNECTIONS on all nodes."
	case WitnessOff:
		return goal + "set O2CB_KNOWN_CONNECTIONS and run clinit on all nodes."
	}
	return " To see which node survives a split, type o2cb_ctl doctor."
}

func (v *Verdict) clinitFix() string {
	if logtext.GroupStuck.Matches(v.reason) {
		return "Find out what the processes of the group waited for. Without :::onstuck:GROUP=reset in cltab the group stays where it is."
	}
	return checkNetwork
}

// describeNoEnd describes a node that may not have ended at all.
func (v *Verdict) describeNoEnd(name, at string) {
	switch {
	case v.stillRunning:
		v.Summary = name + " is running: it writes its heartbeat. The other nodes lost contact with it" +
			at + ", but their logs do not show that it ended"
		v.Fix = "Check the network between the nodes. To see whether it has rebooted, type uptime on " + name + "."
	case v.finding != nil:
		v.Summary, v.Fix = v.finding.summary, v.finding.fix
	default:
		v.Summary = fmt.Sprintf("The log%s ends%s without a sign of a reset. It does not show that any node ended",
			ofNode(v.Node), at)
		v.Fix = "If a node was reset, pass a log that includes its next boot, the output of its console, or the log of another node."
	}
}

// describeSilent describes a boot whose log gives no reason for its end. It lists the causes that the evidence leaves
// possible.
func (v *Verdict) describeSilent(name, at string) {
	if v.Open && v.Fenced == nil {
		v.describeNoEnd(name, at)
		return
	}
	if v.lostAfter != "" {
		v.describeLostBoot(name)
		return
	}
	if v.Uncertainty() > causeWindow {
		at = " between " + v.Time + " and " + v.boot.next.first.String()
	}
	causes := "its power was cut, it was reset by hand, or its hardware failed"
	v.Fix = checkPower
	others := checkOthers
	if v.hasPeerLogs {
		others = ""
	}
	switch b := v.boot; {
	case v.unreachable:
		causes = "a power cut, a reset, or a kernel panic"
		v.Fix += " When the node runs again, type o2cb_ctl why " + v.Node + ": it may have kept the reason."
	case !b.fromDaemon, b.pstoreBackend != "":
		// A console or pstore would have shown a panic, so the default causes apply.
	case b.hasOtherPrograms:
		causes = "a power cut, a reset by hand, or a kernel panic. The last 40 s of its log may be lost"
		v.Fix += others + enableRecording
	default:
		causes = "a power cut, a reset by hand, a kernel panic, or a shutdown, which this log would not show"
		v.Fix += others + enableRecording
	}
	v.Summary = fmt.Sprintf("%s ended%s without logging a reason: %s", name, at, causes)
	if v.precursor != nil {
		v.Summary = fmt.Sprintf("%s ended%s, and its log does not say why", name, at)
	}
	ownTrouble := v.lastWarning != nil && v.lastWarning.entry.Kind != catalog.Peer
	if ownTrouble && !v.leftCleanly && !v.heartbeatUntilEnd {
		entry := v.lastWarning.meaning()
		v.Summary = fmt.Sprintf("%s ended%s, and its log does not say why. Its last lines report trouble", name, at)
		if entry.Meaning != "" {
			v.Summary = v.Summary + ". " + capitalize(entry.Meaning)
			v.Fix = adviceFor(entry) + " " + v.Fix
		}
	}
	switch {
	case v.leftCleanly:
		v.Summary += ". It had left the cluster cleanly before, so the cluster was not the cause"
	case v.heartbeatUntilEnd:
		v.Summary += ". It wrote its heartbeat until then: the shared disk was not the cause"
	}
	if v.watchdogActive && !v.leftCleanly {
		v.Summary += ". Watchdog fencing was active, so softdog may have reset it without a message"
		v.Fix += " " + checkService
	}
}

func ofNode(node string) string {
	if node == "" {
		return ""
	}
	return " of " + node
}

func inSeconds(d time.Duration) string { return fmt.Sprintf("%.0f s", math.Round(d.Seconds())) }

// capitalize returns a text with a capital letter and without a full stop.
func capitalize(text string) string {
	if text == "" || startsWithAny(text, "o2", "fsck", "mount.") {
		return strings.TrimSuffix(text, ".")
	}
	return strings.ToUpper(text[:1]) + strings.TrimSuffix(text[1:], ".")
}

func adviceFor(entry catalog.Entry) string {
	return capitalize(cmp.Or(entry.Fix, "Type o2cb_ctl doctor")) + "."
}

// atTime returns " at TIME", or the uptime, or "".
func atTime(m logline.Time) string {
	switch {
	case !m.Clock.IsZero():
		return " at " + m.String()
	case m.Known():
		return " " + m.String()
	}
	return ""
}

func inFunction(function string) string {
	if function == "" {
		return ""
	}
	return " in " + function
}
