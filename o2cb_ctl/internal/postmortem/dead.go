// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/logtext"
)

// fenceService is the name of the service o2cb-fence in a log.
const fenceService = "o2cb-fence"

// refusalTime is how long before its end a fenced node has last tried to write. Its heartbeat tries every 2 s.
const refusalTime = 30 * time.Second

// resetFor takes over the reason for which clinit or o2cb-fence has reset the node.
func (v *Verdict) resetFor(reason string) {
	if logtext.DeclaredDead.Matches(reason) {
		v.Cause, v.dead = Fence, reason
		return
	}
	v.Cause, v.reason = Clinit, reason
}

// fencedByOthers revises the verdict on a node that the kernel has ended after the other nodes had given it up.
// The kernel can be faster than o2cb-fence, and that service may not run at all.
func (b *boot) fencedByOthers(v *Verdict, end moment) {
	if v.Cause != Paused && v.Cause != Disk && v.Cause != Fence && v.Cause != Network && v.Cause != Panic {
		return
	}
	if reset := latest(b.events, end, time.Minute, asked); reset != nil && logtext.DeclaredDead.Matches(reset.detail) {
		v.dead = reset.detail
	}
	unrelated := v.Cause == Network || v.Cause == Panic && (strings.HasPrefix(v.reason, outOfMemory) || v.reason == crashedByHand)
	v.refused = !unrelated && latest(b.events, end, refusalTime, conflict) != nil
	if v.Cause != Paused && (v.dead != "" || v.refused) {
		v.panicked, v.Cause = v.Cause == Panic, Fence
	}
}

// isConflict reports whether a message of the kernel says that a reserved disk has refused a request. The block
// layer calls that a "critical nexus" error or a "reservation conflict" error, depending on its version. -52 is EBADE.
// The server of clnbd answers with the error 1, EPERM.
func isConflict(text string) bool {
	return strings.HasPrefix(text, "Write error -52 ") || strings.Contains(text, "critical nexus error") || strings.Contains(text, "reservation conflict") ||
		strings.HasSuffix(text, ": Other side returned error (1)")
}

const (
	askPause    = "Was the virtual machine paused, moved or saved? Keep that shorter than the dead time, or take the node offline before."
	checkVolume = "Unmount the volume on all nodes, and check it with fsck.ocfs2 -f. Also check the data of your programs: fsck does not find every loss. "
	useFencing  = " Storage fencing prevents the damage. On every node, type: o2cb_ctl configure --storage-fencing"
)

// describeDead writes the summary and the fix for a node that ran on after the others had given it up, or may have.
// byKernel is how the summary begins if the kernel has reset the node.
func (v *Verdict) describeDead(name, at, byKernel string) {
	paused := "the whole machine was paused"
	if v.seconds > 0 {
		paused += " for about " + inSeconds(v.seconds)
	}
	switch {
	case v.dead != "" && v.Cause == Paused:
		v.Summary = name + " reset itself" + at + ": " + paused + ", and " + v.dead
	case v.dead != "":
		v.Summary = name + " reset itself" + at + ": " + v.dead
	case v.Cause == Paused:
		v.Summary = byKernel + paused + ", so its heartbeat was late. The disk was not the cause"
	case v.panicked:
		v.Summary = name + " was ended by a kernel panic" + at + ", after a reservation conflict: " + v.panicMessage()
	default:
		v.Summary = byKernel + "it had no key for a reserved disk"
	}
	v.Fix = askPause
	if v.Cause != Paused {
		v.Fix += " If it was not paused, its disk may have stalled. " + checkDisk
	}
	// Another disk may have refused a write, so a replayed journal outweighs a conflict.
	if evidence := logtext.DeclaredDead.Parse(v.dead); evidence != nil && logtext.KeyRemoved.Matches(evidence[0]) || v.dead == "" && v.refused {
		v.Summary += ". The disk refused its writes"
		return
	}
	// A fenced node can notice its replayed journal before it misses its key.
	v.Summary += ". Acknowledged writes may be lost on any node, unless storage fencing protected the disk"
	v.Fix = checkVolume + v.Fix + useFencing
}
