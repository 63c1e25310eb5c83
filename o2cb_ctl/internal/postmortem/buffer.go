// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/catalog"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

// This file recognizes two faults of the kernel from docs/kernel-faults.md, in which a send to another node fails. In
// fault 21, requests to a silent node fill the TCP send buffer. In fault 22, SELinux or AppArmor denies a request.

const enlargeBuffers = "Enlarge the send buffers on each node: o2cb_ctl doctor prints the command. This is fault 21 in kernel-faults.md."

// The results of a failed send, as the kernel prints them.
const (
	sendInterrupted = "-512" // ERESTARTSYS
	sendDenied      = "-13"  // EACCES
)

// suggestsFullBuffer reports whether a full send buffer can have caused an end at that time.
func (b *boot) suggestsFullBuffer(v *Verdict, at logline.Time) bool {
	if v.Cause == Disk {
		return !v.ioErrors && !v.peersClosed && b.heartbeatStoppedAtDeath(at, v.silence)
	}
	// A signal (ERESTARTSYS) can interrupt a send only while it waits for the buffer.
	return b.crashedAfterSend(v, at, sendInterrupted)
}

// crashedAfterSend reports whether the cluster stack crashed right after a send had failed. result is the negative
// error number of that send, as the kernel prints it.
func (b *boot) crashedAfterSend(v *Verdict, at logline.Time, result string) bool {
	switch oops, function := b.lastOops(); {
	case v.Cause == Panic && v.reason == "BUG!":
		// An architecture without a trap for BUG() prints no oops, so the time of the panic is that of the crash.
	case (v.Cause == Oops || v.Cause == Panic && v.afterOops) && oops != nil && isInClusterStack(oops.text, function):
		at = oops.at
	default:
		return false
	}
	return slices.ContainsFunc(b.events, func(e event) bool {
		elapsed, known := at.Since(e.at)
		return (!known || elapsed.Abs() <= endGrace) && strings.HasPrefix(e.text, "sendmsg returned "+result+" ")
	})
}

// heartbeatStoppedAtDeath reports whether a silence of the heartbeat began when the kernel gave up a node.
// The heartbeat thread then evicts that node from the lock domains, unless it is blocked.
func (b *boot) heartbeatStoppedAtDeath(at logline.Time, silence time.Duration) bool {
	const margin = 6 * time.Second // three heartbeats
	last := latest(b.events, at, silence+margin, peerDisconnected, peerEvicted)
	if last == nil || last.kind != peerDisconnected {
		return false
	}
	elapsed, known := at.Since(last.at)
	closedByPeer := latest(b.events, last.at, margin, peerClosed) != nil
	return known && elapsed >= silence-margin && !closedByPeer
}

// describeFullBuffer adds to the summary and the fix.
func (v *Verdict) describeFullBuffer() {
	if v.Cause == Disk {
		v.Summary += ". But the disk may be fine: the heartbeat stopped when another node was declared dead, and a full send buffer to that node can block it"
		v.Fix = enlargeBuffers + " If they are large enough, check the path to the disk: dmesg, multipath -ll."
		return
	}
	v.Summary += ". A program got a signal while its request waited for the full send buffer to a silent node"
	v.Fix = enlargeBuffers
}

// describeDeniedSend adds to the summary, and replaces the fix.
func (v *Verdict) describeDeniedSend() {
	v.Summary += ". A confined program needed a cluster lock, and SELinux or AppArmor denied the request that the kernel sent in its name"
	v.Fix = catalog.AllowSends
}
