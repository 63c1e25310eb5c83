// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

// This file explains the ends in which the other nodes had a part: they declared the node dead while it still ran, or
// they fenced it. To fence a node is to make sure that it no longer writes, for example by switching it off. The
// fencing node leaves a record of that in the fenced node's heartbeat block.

// fenceService is the name of the service o2cb-fence in a log.
const fenceService = "o2cb-fence"

// conflictWindow is how long before its end a fenced node has last tried to write. Its heartbeat tries every 2 s.
const conflictWindow = 30 * time.Second

// setResetReason sets the cause from the reason that clinit or o2cb-fence gave for a reset.
func (v *Verdict) setResetReason(reason string) {
	if logtext.DeclaredDead.Matches(reason) {
		v.Cause, v.declaredDead = Fence, reason
		return
	}
	if logtext.ShutdownHung.Matches(reason) {
		v.Cause, v.clusterBusy = Reboot, true
		return
	}
	v.Cause, v.reason = Clinit, reason
	if logtext.WatchdogExpired.Matches(reason) {
		v.Cause = Watchdog
	}
}

// checkDeclaredDead revises the verdict on a node that its kernel ended after the other nodes had declared it
// dead. The kernel can be faster than o2cb-fence, and that service may not run at all.
func (b *boot) checkDeclaredDead(v *Verdict, end logline.Time) {
	if !slices.Contains([]Cause{Paused, Disk, Fence, Network, Panic}, v.Cause) {
		return
	}
	reset := latest(b.events, end, selfResetWindow, selfReset)
	if reset != nil && logtext.DeclaredDead.Matches(reset.detail) {
		v.declaredDead = reset.detail
	}
	// A reservation conflict shows that the node had lost its key to the disk. It does not explain an end that has a
	// clear cause of its own.
	isLocalCrash := v.Cause == Panic && (strings.HasPrefix(v.reason, outOfMemory) || v.reason == sysrqCrashMessage)
	unrelated := v.Cause == Network || isLocalCrash
	v.writesRefused = !unrelated && latest(b.events, end, conflictWindow, reservationConflict) != nil
	if v.Cause != Paused && (v.declaredDead != "" || v.writesRefused) {
		v.panicked, v.Cause = v.Cause == Panic, Fence
	}
}

// isConflict reports whether a message of the kernel says that a reserved disk has refused a request. The block
// layer calls that a "critical nexus" error or a "reservation conflict" error, depending on its version. -52 is EBADE.
// The server of clnbd answers with the error 1, EPERM.
func isConflict(text string) bool {
	fromBlockLayer := strings.Contains(text, "critical nexus error") || strings.Contains(text, "reservation conflict")
	fromClnbd := strings.HasSuffix(text, ": Other side returned error (1)")
	return strings.HasPrefix(text, "Write error -52 ") || fromBlockLayer || fromClnbd
}

const (
	checkPause  = "Was the virtual machine paused, moved or saved? Keep that shorter than %s, or take the node offline before."
	checkVolume = "Unmount the volume on all nodes, run tunefs.ocfs2 --fs-features=noindexed-dirs on it, and check it with fsck.ocfs2 -f. Also check the data of your programs: fsck does not find every loss. "
	useFencing  = " Storage fencing prevents the damage. On every node, type: o2cb_ctl configure --storage-fencing"
)

// describeDeclaredDead writes the summary and the fix for a node that may have continued to run after the
// others had declared it dead. byKernel begins the summary if the kernel reset the node.
func (v *Verdict) describeDeclaredDead(name, at, byKernel string) {
	paused := "the whole machine was paused"
	if v.silence > 0 {
		paused += " for about " + inSeconds(v.silence)
	}
	switch {
	case v.declaredDead != "" && v.Cause == Paused:
		v.Summary = name + " reset itself" + at + ": " + paused + ", and " + v.declaredDead
	case v.declaredDead != "":
		v.Summary = name + " reset itself" + at + ": " + v.declaredDead
	case v.Cause == Paused:
		v.Summary = byKernel + paused + ", so its heartbeat was late. The disk was not the cause"
	case v.panicked:
		v.Summary = name + " was ended by a kernel panic" + at + ", after a reservation conflict: " + v.panicMessage()
	default:
		v.Summary = byKernel + "it had no key for a reserved disk"
	}
	v.Fix = fmt.Sprintf(checkPause, "the dead time")
	if v.watchdogActive || v.fencedByWatchdog() {
		v.Fix = fmt.Sprintf(checkPause, "O2CB_WATCHDOG_FENCING")
	}
	if v.Cause != Paused {
		v.Fix += " If it was not paused, its disk may have stalled. " + checkDisk
	}
	// Another disk may have refused a write, so a replayed journal outweighs a conflict.
	evidence := logtext.DeclaredDead.Parse(v.declaredDead)
	lostKey := evidence != nil && logtext.KeyRemoved.Matches(evidence[0])
	hasOnlyConflict := v.declaredDead == "" && v.writesRefused
	if lostKey || hasOnlyConflict || v.fencedByWatchdog() {
		v.Summary += ". The disk refused its writes"
		return
	}
	// A fenced node can notice its replayed journal before it misses its key.
	v.Summary += ". Acknowledged writes may be lost on any node, unless storage fencing protected the disk"
	v.Fix = checkVolume + v.Fix + useFencing
}

// The values of fence.Event.Cause.
const (
	bySilence      = "silence"   // another node has switched it off because it was silent
	byCommand      = "command"   // an administrator's command has switched it off
	byConfirmation = "confirmed" // an administrator has confirmed that it was off
	byWatchdog     = "watchdog"  // another node has waited for its watchdog
)

// heartbeatBlock is the source of the fence record that a node finds after its next boot.
const heartbeatBlock = "its heartbeat block"

// readFence reads the lines of fence.Event and fence.PastEvent, which are also written to the kernel's log,
// and those about watchdog fencing.
func (e *event) readFence(l logline.Line) {
	text := l.Text
	switch l.Program {
	case "":
		text = strings.TrimPrefix(strings.TrimPrefix(text, fenceService+": "), "o2cb: ")
	case fenceService, "o2cb":
		// Their lines need no trimming.
	default:
		return
	}
	ofOther, ofThis := logtext.Fenced.Parse(text), logtext.WasFenced.Parse(text)
	if ofOther == nil && ofThis == nil {
		e.readWatchdog(text)
		return
	}
	// One of the two has matched. values[0] is the fenced node (ofOther) or the time of the fence (ofThis), and
	// values[1] says how it was fenced.
	values := slices.Concat(ofOther, ofThis)
	for cause, how := range logtext.HowFenced() {
		by := how.Parse(values[1])
		if by == nil {
			continue
		}
		if ofOther != nil {
			e.kind = peerFenced
			e.text = text
			e.node = values[0]
			e.fence = &fence.Event{Node: e.node, By: by[0], Time: l.At.Clock, Cause: cause}
		} else if at, err := time.Parse(time.RFC3339, values[0]); err == nil {
			e.kind = ownFenceFound
			e.text = text
			e.fence = &fence.Event{By: by[0], Time: at, Cause: cause}
		}
	}
}

// howFenced returns words like "alpha switched it off because it was silent".
func howFenced(f fence.Event) string {
	_, how, _ := strings.Cut(f.String(), ": ")
	return how
}

// ownFence returns the record of a fence that ended this boot. The node finds it later in its heartbeat block.
func (b *boot) ownFence() *event {
	isFenceNote := func(e event) bool { return e.kind == ownFenceFound && e.source == heartbeatBlock }
	if i := slices.IndexFunc(b.events, isFenceNote); i >= 0 {
		return &b.events[i]
	}
	if b.next == nil {
		return nil
	}
	for i, e := range b.next.events {
		if e.kind != ownFenceFound || e.source != "" {
			continue
		}
		// A volume that is mounted rarely can have the record of a much earlier boot.
		if local, _ := time.Parse(time.DateTime, e.fence.Time.Format(time.DateTime)); b.canHaveEndedAt(local) {
			return &b.next.events[i]
		}
	}
	return nil
}

// addOwnFence adds the record of ownFence to the verdict.
func (b *boot) addOwnFence(v *Verdict) {
	e := b.ownFence()
	if e == nil {
		return
	}
	v.endLocated = e.source == heartbeatBlock
	if v.endLocated { // the event has the time of the last heartbeat
		v.Evidence = append(v.Evidence, Evidence{e.at.Stamp(), "last heartbeat", heartbeatBlock})
	}
	f := *e.fence
	f.Node = b.host
	v.Evidence = append(v.Evidence, Evidence{logline.ClockTime(f.Time).Stamp(), howFenced(f), heartbeatBlock})
	if !b.last.Clock.IsZero() && b.last.Clock.Year() > 1 {
		slices.SortStableFunc(v.Evidence, func(a, b Evidence) int { return strings.Compare(a.Time, b.Time) })
	}
	v.setFenced(f)
}

// canBeFencedAt reports whether a fence that another node saw belongs to this run, and not to the one before or after.
func (v *Verdict) canBeFencedAt(at time.Time) bool {
	const clockError = 10 * time.Second // between the two nodes
	knowsNextBoot := v.boot != nil && v.boot.next != nil && !v.boot.next.first.Clock.IsZero()
	if knowsNextBoot && at.Sub(v.boot.next.first.Clock) > clockError {
		return false
	}
	return v.Cause != Reboot && v.at.Clock.Sub(at) <= clockError
}

// setFenced records a fence in the verdict. The fence becomes the cause of the end only if it was a command against a
// running node. A node that was fenced for its silence may have been dead already.
func (v *Verdict) setFenced(f fence.Event) {
	v.Fenced = &f
	if f.Cause == byWatchdog && v.Cause == External && v.resetter.name == softdog { // the log lacks the start of watchdog fencing
		v.Cause = Watchdog
	}
	// A node whose last sign of life is a minute old may have been dead before the command.
	endedSilently := v.Cause == Silent && (v.endLocated || v.unreachable)
	if f.Cause == byCommand && endedSilently && f.Time.Sub(v.at.Clock) < time.Minute {
		v.Cause, v.Certain = Forced, true
	}
}

// describeFenced adds the fence to the summary and the fix, or replaces them if nothing else is known.
func (v *Verdict) describeFenced(name, at string) {
	f := *v.Fenced
	fenced := "was fenced" + atTime(logline.ClockTime(f.Time)) + ": " + howFenced(f)
	switch {
	case f.Cause == byCommand && v.Cause == Forced && v.boot.endIndex() < 0:
		v.Summary, v.Fix = name+" "+fenced, ""
	case f.Cause == byWatchdog && v.Cause == Silent && v.lastWarning == nil:
		v.Summary = name + " " + fenced + ". Its last sign of life was" + at +
			". No log shows whether it had lost its power, crashed, or was reset by watchdog fencing after an outage, a pause or a hang of o2cb-fence." +
			" The disks refused its writes after the fence"
		v.Fix = checkPower + " " + checkService
		if v.unreachable {
			v.Fix = checkPower + " When the node runs again, type o2cb_ctl why " + name + ": it may have kept the reason."
		}
	case f.Cause != byConfirmation && v.Cause == Silent && v.lastWarning == nil:
		v.Summary = name + " " + fenced + ". Its last sign of life was" + at +
			". It may have been dead already: no log shows whether it had crashed, lost its power, been paused, or lost both its network and its disk"
		v.Fix = checkPower
		if f.Cause == bySilence {
			v.Fix += " If it was only paused, raise O2CB_FENCE_AFTER on all nodes."
		}
	default:
		v.Summary += ". It " + fenced
	}
	if v.unreachable {
		v.Fix = strings.TrimSpace(v.Fix + howToStart(f.Cause, name))
	}
}

// howToStart returns the advice for a fenced node that has not come back.
func howToStart(cause, node string) string {
	switch cause {
	case byConfirmation:
		return ""
	case byWatchdog:
		return " If it does not start by itself, check its power."
	}
	return " If it is still off, type: o2cb_ctl fence --on " + node
}

// isAboutFence reports whether a line of o2cb-fence says that it suspects a node, has fenced it, has failed to,
// or has decided whether to switch it on again.
func isAboutFence(l logline.Line, node, number string) bool {
	return slices.ContainsFunc([]logtext.Sentence{logtext.Fenced, logtext.Suspects,
		logtext.DryRun, logtext.PowerOffFailed, logtext.DeclaringFailed, logtext.StillWrites,
		logtext.Restarted, logtext.LeftOff, logtext.WatchdogFailed}, func(s logtext.Sentence) bool {
		return s.About(l.Text, node, number)
	})
}

// fenceOf returns the fence of one of the nodes within a minute of at. The eviction follows a fence closely.
func (b *boot) fenceOf(nodes []string, at logline.Time) *event {
	for i, e := range slices.Backward(b.events) {
		elapsed, known := at.Since(e.at)
		mayBeNear := !known || elapsed.Abs() < time.Minute
		if e.kind == peerFenced && slices.Contains(nodes, e.node) && mayBeNear {
			return &b.events[i]
		}
	}
	return nil
}

// peerFenceFinding describes the fence of another node.
func (b *boot) peerFenceFinding(e event) *finding {
	f := &finding{e.at, e.node + " was fenced" + atTime(e.at) + ": " + howFenced(*e.fence),
		"When it runs again, type o2cb_ctl why there.", true}
	if e.fence.Cause != byCommand {
		f.summary += ". This log does not show what had happened to it"
	}
	f.fix += howToStart(e.fence.Cause, e.node)
	return f
}
