// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/catalog"
)

// This file recognises the messages that report a problem but no reset, such as a disk error, and finds their meaning.

// symptoms are warnings of the kernel that often come before an end, but do not cause one.
var symptoms = []struct {
	phrases []string
	catalog.Entry
}{
	{[]string{"BUG: soft lockup", "detected hard LOCKUP", "detected stall", "BUG: workqueue lockup"},
		catalog.Entry{Kind: catalog.Bug, Meaning: "A processor was stuck in the kernel.", Fix: checkLockup}},
	{[]string{" blocked for more than "},
		catalog.Entry{Kind: catalog.Resource, Meaning: "A process hung in the kernel.", Fix: checkHung}},
	{[]string{"invoked oom-killer", "Out of memory: Kill"},
		catalog.Entry{Kind: catalog.Resource, Meaning: "Memory ran out.", Fix: checkMemory}},
	{[]string{"[Hardware Error]", "Machine check events logged", "NMI received for unknown reason"},
		catalog.Entry{Kind: catalog.Resource, Meaning: "The hardware reported an error.", Fix: checkPower}},
	{[]string{"NIC Link is Down", "transmit queue 0 timed out"},
		catalog.Entry{Kind: catalog.Network, Meaning: "A network interface failed.", Fix: checkNetwork}},
}

// readProblem reads a kernel message that does not end a node by itself. whole is the message with its
// source location, and function is the name in that location.
func (e *event) readProblem(function, whole string) {
	t := e.text
	switch {
	case strings.Contains(t, "dlm has evicted node "):
		e.kind, e.number = peerEvicted, wordAfter(t, "has evicted node ")
	case strings.HasPrefix(t, "o2dlm: Begin recovery on domain "):
		e.kind, e.number = peerEvicted, wordAfter(t, " for node ")
	case strings.HasPrefix(t, "ocfs2: Begin replay journal (node "):
		e.kind, e.number = journalReplay, wordAfter(t, "(node ")
	case strings.HasPrefix(t, "Recovering node "):
		e.kind, e.number = journalReplay, wordAfter(t, "Recovering node ")
	case strings.HasPrefix(t, "ocfs2: Mounting device "):
		e.kind = volumeMounted
	case startsWithAny(t, "OCFS2: ERROR (device ", "On-disk corruption discovered",
		"File system is now read-only due to the potential of on-disk corruption"):
		e.kind = volumeDamaged
	case isLockFileInUse(function, t):
		// It is harmless, and must not reach the later cases.
	case containsAny(t, "dev fd0", "dev sr0"): // an empty drive
	case containsAny(t, "I/O error, dev ", "I/O error on dev", "critical medium error",
		"critical target error", "rejecting I/O to ", "multipath: Failing path ",
		"Other side returned error", "session recovery timed out", "JBD2: I/O error", "JBD2: Error -5 "):
		e.kind = diskError
	case startsWithAny(t, "OCFS2: abort (device ", "Aborting journal on device "):
		e.setProblem(catalog.Entry{
			Kind:    catalog.Disk,
			Meaning: "A file system has stopped its journal after an error.",
			Fix:     checkDisk,
		})
	case startsWithAny(t, "mount.ocfs2: ", "ocfs2: Unknown parameter", "o2cb: Cluster check failed"),
		slices.Contains([]string{"ocfs2_fill_super", "ocfs2_initialize_super", "ocfs2_mount_volume",
			"ocfs2_parse_options", "ocfs2_verify_heartbeat"}, function) && strings.Contains(whole, " ERROR: "):
		e.kind = mountFailed
		e.entry, _ = catalog.Lookup(whole)
	case function != "" || catalog.Relevant(whole):
		entry, known := catalog.Lookup(whole)
		if known && entry.Kind != catalog.Info {
			e.setProblem(entry)
		} else if containsAny(strings.ToLower(whole), "error", "fail", "unable", "could not", "cannot", "invalid", "corrupt") {
			e.setProblem(catalog.Entry{})
		}
	default:
		e.readSymptom()
	}
	if e.kind != irrelevant && strings.HasPrefix(t, "status = ") {
		e.text = function + ": " + t // the text alone would not say what failed
	}
}

// isLockFileInUse recognizes the harmless errors that dlmfs logs when a program removes a lock that another one has open.
func isLockFileInUse(function, message string) bool {
	return strings.HasSuffix(message, "error -16 from destroy") ||
		function == "dlmfs_evict_inode" && message == "status = -16"
}

// readSymptom marks the event as a problem if it is one of the symptoms, or any other warning of the kernel.
func (e *event) readSymptom() {
	for _, s := range symptoms {
		if containsAny(e.text, s.phrases...) {
			e.setProblem(s.Entry)
			return
		}
	}
	if startsWithAny(e.text, "BUG: ", "WARNING: CPU: ") {
		e.setProblem(catalog.Entry{})
	}
}

// setProblem marks a message as a problem. The entry is empty if its meaning is unknown.
func (e *event) setProblem(entry catalog.Entry) { e.kind, e.entry = otherProblem, entry }

// meaning explains a problem. It returns an empty entry for an unknown one.
func (e *event) meaning() catalog.Entry {
	switch e.kind {
	case volumeDamaged:
		return catalog.Entry{Kind: catalog.Damage, Meaning: "OCFS2 found damage on a volume.", Fix: checkDamage}
	case diskError, heartbeatIOError:
		return catalog.Entry{Kind: catalog.Disk, Meaning: "A disk returned errors.", Fix: checkDisk}
	case heartbeatHung, heartbeatLate, heartbeatTimeout:
		return catalog.Entry{Kind: catalog.Disk, Meaning: "The heartbeat on the shared disk was late.", Fix: checkDisk}
	case reservationConflict:
		return catalog.Entry{
			Kind:    catalog.Disk,
			Meaning: "A reserved disk refused a request.",
			Fix:     "Check the keys on the disk: o2cb_ctl fence.",
		}
	case peerIdle:
		return catalog.Entry{Kind: catalog.Network,
			Meaning: "Node " + e.node + " did not answer on the network: it was down, or the network had failed.",
			Fix:     "Read the log of " + e.node + ". If it ran at that time, check the network between the nodes."}
	}
	return e.entry
}
