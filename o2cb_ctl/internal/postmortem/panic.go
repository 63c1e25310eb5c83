// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"cmp"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/catalog"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

// This file explains panics and oopses. An oops is a fault in the kernel's code, which the kernel may survive. The
// advice depends on what failed before it: a disk, a volume, or only the kernel.

// The messages of two panics that have nothing to do with a disk.
const (
	outOfMemory       = "Out of memory"
	sysrqCrashMessage = "sysrq triggered crash"
)

const (
	updateKernel  = "Update the kernel. The page kernel-versions.md of the manual lists known faults of OCFS2, by version."
	checkDamage   = "Unmount the volume on all nodes, run tunefs.ocfs2 --fs-features=noindexed-dirs on it, and check it with fsck.ocfs2 -f."
	checkMemory   = "Find out which program used the memory: the kernel lists the processes in its log."
	checkLockup   = "The call trace in the log shows where. In a virtual machine, check first whether the host was overloaded."
	checkHung     = "The call trace in the log shows what the process waited for: often a disk, or a lock that another node holds."
	sysrqCrashFix = "Someone pressed Alt+SysRq+C or wrote c to /proc/sysrq-trigger."
)

// panicFixes are the advice for panics, by their message.
var panicFixes = []struct {
	phrases []string
	fix     string
}{
	{[]string{outOfMemory, "deadlocked on memory"}, checkMemory},
	{[]string{sysrqCrashMessage}, sysrqCrashFix},
	{[]string{"hung_task"}, "A process hung, and kernel.hung_task_panic is set. " + checkHung},
	{[]string{"softlockup", "Hard LOCKUP", "hard LOCKUP", "RCU Stall"}, "A processor was stuck. " + checkLockup},
	{[]string{"achine check", "Machine Check", "MCE", "hardware error", "NMI", "broadcast exception handler", "SError"},
		"The hardware or the hypervisor reported an error. " + checkPower},
	{[]string{"Software Watchdog Timer expired", "watchdog pretimeout"}, checkWatchdog},
	{[]string{"Unable to mount root", "No working init", "No init found", "Attempted to kill init"},
		"The system could not start, or its init ended. Check the root file system and the initrd."},
	{[]string{"Fatal exception", "Oops", "stack-protector", "stack is corrupted", "panic_on_warn"}, updateKernel},
}

// lastOops returns the last fault of the kernel, with the function in which it happened.
func (b *boot) lastOops() (oops *event, function string) {
	for i, e := range b.events {
		partOfOops := oops != nil && (!e.at.Known() || e.at.Within(endGrace, oops.at))
		switch {
		case e.kind == kernelOops && !partOfOops:
			oops, function = &b.events[i], "" // later lines of one oops, and faults that follow from it, do not count
		case e.kind == instructionPointer && partOfOops && function == "":
			function = e.detail
		}
	}
	return oops, function
}

// explainOops explains a log that stops soon after a fault of the kernel. It reports false, and leaves v unchanged,
// if there is no such fault.
func (b *boot) explainOops(v *Verdict) bool {
	if latest(b.events, b.last, causeWindow, kernelOops) == nil {
		return false
	}
	v.Cause, v.Certain = Oops, false
	oops, function := b.lastOops()
	v.function = function
	v.bySysrq = latest(b.events, b.last, causeWindow, sysrqCrash) != nil
	if v.bySysrq {
		v.Cause, v.reason = Panic, sysrqCrashMessage
	} else {
		v.priorProblem = b.problemBeforeOops(oops)
	}
	return true
}

// explainPanic finds what led to a panic.
func (b *boot) explainPanic(v *Verdict, last event) {
	v.Cause, v.reason = Panic, last.detail
	v.bySysrq = latest(b.events, last.at, endGrace, sysrqCrash) != nil // old kernels cause an oops for it
	if latest(b.events, last.at, causeWindow, kernelOops) != nil && !v.bySysrq {
		_, v.function = b.lastOops()
		v.afterOops = true
	}
	v.afterOops = v.afterOops || isOops(v.reason) // as the crash utility reports it
	switch oops, _ := b.lastOops(); {
	case strings.Contains(v.reason, "panic forced after error"):
		v.priorProblem = problemBefore(b.events, last.at)
	case v.afterOops && oops != nil:
		v.priorProblem = b.problemBeforeOops(oops)
	}
}

// problemBefore returns what failed shortly before at: a disk, a volume, or an internal check of OCFS2.
func problemBefore(events []event, at logline.Time) (problem catalog.Kind) {
	// A read that fails can look like damage, so the disk comes first.
	failed := slices.ContainsFunc(events, func(e event) bool {
		elapsed, known := at.Since(e.at)
		recent := !known || elapsed <= causeWindow
		reportsEIO := e.kind == otherProblem && strings.HasSuffix(e.text, "status = -5")
		isIOError := e.kind == diskError || e.kind == heartbeatIOError || reportsEIO
		return recent && isIOError
	})
	switch {
	case failed:
		return catalog.Disk
	case latest(events, at, causeWindow, volumeDamaged) != nil:
		return catalog.Damage
	case slices.ContainsFunc(events, func(e event) bool {
		elapsed, known := at.Since(e.at)
		return (!known || elapsed <= endGrace) && strings.HasPrefix(e.text, "bug expression: ")
	}):
		return catalog.Bug
	}
	return problem
}

// problemBeforeOops returns the kind of problem that led to an oops, or "". oops must point into b.events. Errors
// after it are ignored, because they can be its effects.
func (b *boot) problemBeforeOops(oops *event) catalog.Kind {
	i := 0
	for &b.events[i] != oops {
		i++
	}
	problem := problemBefore(b.events[:i], oops.at)
	learnedOfEviction := func(e event) bool {
		elapsed, known := oops.at.Since(e.at)
		return (!known || elapsed <= endGrace) && strings.Contains(e.text, "it thinks this node is dead")
	}
	if slices.ContainsFunc(b.events[:i], learnedOfEviction) {
		return catalog.Peer
	}
	// For catalog.Bug the advice includes a check of the volume. That would not help with a fault in the cluster
	// stack.
	if _, function := b.lastOops(); problem == catalog.Bug && isInClusterStack(oops.text, function) {
		return ""
	}
	return problem
}

// isInClusterStack reports whether a fault is in the lock manager or the node manager. They read no metadata, so a
// damaged volume cannot make their checks fail.
func isInClusterStack(message, function string) bool {
	return containsAny(message, "ocfs2/dlm/", "ocfs2/dlmfs/", "ocfs2/cluster/", "ocfs2/stack") ||
		startsWithAny(strings.TrimLeft(function, "_"), "dlm", "user_dlm_", "o2")
}

// priorProblemText returns a further sentence for a summary, or "".
func priorProblemText(problem catalog.Kind) string {
	switch problem {
	case catalog.Disk:
		return ". Before that, a disk had returned errors"
	case catalog.Damage:
		return ". Before that, OCFS2 had found damage on the volume"
	case catalog.Peer:
		return ". Before that, another node had declared this one dead"
	}
	return ""
}

// oopsFix is the advice for a fault of the kernel. A new kernel does not repair a disk or a volume.
func oopsFix(problem catalog.Kind) string {
	const then = " Then update the kernel: it should survive such errors."
	switch problem {
	case catalog.Disk:
		return checkDisk + then
	case catalog.Damage:
		return checkDamage + then
	case catalog.Peer:
		return "The kernel stops on purpose then. Find out why this node wrote no heartbeat: a stalled disk, a paused machine, or a heartbeat that was stopped by force."
	case catalog.Bug:
		return updateKernel + " A damaged volume can also make this internal check fail. " + checkDamage
	}
	return updateKernel
}

func (v *Verdict) panicMessage() string {
	message := cmp.Or(v.reason, "the log lacks its message")
	if v.function != "" {
		message += ", after a kernel fault in " + v.function
	}
	return message + priorProblemText(v.priorProblem)
}

// panicFix returns the advice for a panic. What preceded the panic says more than its message, so that is tested
// first.
func (v *Verdict) panicFix() string {
	switch {
	case v.bySysrq:
		return sysrqCrashFix
	case v.afterOops && v.priorProblem != "":
		return oopsFix(v.priorProblem)
	case v.priorProblem == catalog.Disk:
		return checkDisk
	case v.priorProblem == catalog.Damage:
		return checkDamage
	case strings.Contains(v.reason, "panic forced after error"):
		return "A file system met an error. Read the lines before the panic: I/O errors point to the disk, and other errors to a damaged volume."
	}
	for _, p := range panicFixes {
		if containsAny(v.reason, p.phrases...) && !(v.afterOops && strings.Contains(v.reason, "Attempted to kill")) {
			return p.fix
		}
	}
	if v.afterOops {
		return updateKernel
	}
	return "The cause of this panic is not known. Read the lines before it, and search for its message."
}

func (v *Verdict) describeOops(name, at string) {
	v.Summary = name + " was probably ended by a kernel fault" + inFunction(v.function) + at + priorProblemText(v.priorProblem)
	v.Fix = oopsFix(v.priorProblem)
	if v.Open {
		v.Summary = "The log" + ofNode(v.Node) + " ends" + at + ", after a kernel fault" + inFunction(v.function) +
			priorProblemText(v.priorProblem) + ". The log does not show whether the node ran on"
	}
}
