// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

// TestOwnSentences reads each sentence twice: as a release logs it, and as logtext has it today.
// Never change a released line here, because such logs still exist.
func TestOwnSentences(t *testing.T) {
	const at, iso = "2026-12-24 04:00:00", "2026-12-24T04:00:06Z"
	resets := func(summary, fix string) func(logline.Line) bool {
		return func(l logline.Line) bool {
			v := verdict(t, stamped(time.RFC3339Nano)([]testLine{{500, l.Program, l.Text}, kernelMessage(500.1, "sysrq: Resetting")}))
			return strings.Contains(v.Summary, summary) && strings.Contains(v.Fix, fix)
		}
	}
	means := func(check func(event) bool) func(logline.Line) bool {
		return func(l logline.Line) bool { e, _ := classify(l); return check(e) }
	}
	shows := func(check func(peerEvidence) bool) func(logline.Line) bool {
		return func(l logline.Line) bool {
			var s peerEvidence
			return !s.add(l, "bet", "7") && s.add(l, "beta", "1") && check(s)
		}
	}
	fenced := func(k eventKind, cause string) func(logline.Line) bool {
		return means(func(e event) bool { return e.kind == k && e.fence.By == "alpha" && e.fence.Cause == cause })
	}
	dead := func(evidence string) string { return logtext.Resets.With(logtext.DeclaredDead.With(evidence)) }
	how := func(cause string) string { return logtext.HowFenced()[cause].With("alpha") }
	isEvidence, hasBeat := shows(func(s peerEvidence) bool { return s.fenced == nil }), shows(func(s peerEvidence) bool { return !s.lastHeartbeat.IsZero() })
	mayHaveLost := resets("Acknowledged writes may be lost", "fsck.ocfs2")
	for _, test := range []struct {
		program, released, today string
		understood               func(logline.Line) bool
	}{
		{"o2cb", "this node resets itself: the cluster has declared it dead: another node has removed its key from sdb",
			dead(logtext.KeyRemoved.With("sdb")), resets("The disk refused its writes", "")},
		{"o2cb", "this node resets itself: the cluster has declared it dead: another node has replayed its journal on sdb",
			dead(logtext.JournalReplayed.With("sdb")), mayHaveLost},
		{"o2cb", "this node resets itself: the cluster has declared it dead: another node has ended its heartbeat on sdb",
			dead(logtext.HeartbeatEnded.With("sdb")), mayHaveLost},
		{"o2cb", "the shutdown cannot stop the heartbeat, and skips the stop of the network so that no other node resets itself: /dev/loop0 uses /srv",
			logtext.ShutdownShortened.With("/dev/loop0 uses /srv"), resets("could not stop its heartbeat", "--dry-run")},
		{"o2cb", "this node resets itself: its shutdown could not stop the heartbeat, and the kernel's poweroff has hung",
			logtext.Resets.With(logtext.ShutdownHung.With("poweroff")), resets("could not stop its heartbeat", "--dry-run")},
		{"o2cb", "this node resets itself: the cluster has declared it dead: node alpha has reported over the network that it has fenced this node",
			dead(logtext.FenceNotice.With("alpha")), mayHaveLost},
		{"o2cb", "this node resets itself: the cluster has declared it dead: its heartbeat on sdb has hung for the dead time, and node alpha has started without it",
			dead(logtext.HeartbeatHung.With("sdb", "alpha")), mayHaveLost},
		{"o2cb", "this node resets itself: group web could not leave it: a process hangs",
			logtext.Resets.With(logtext.GroupStuck.With("web", "a process hangs")), resets("a process hangs", ":::onstuck:GROUP=reset")},
		{"clinit", `level=warning msg="this node has reset itself at 2026-12-24 04:00:00: a: b"`, `level=warning msg="` + logtext.HasReset.With(at, "a: b") + `"`,
			means(func(e event) bool {
				return e.kind == resetReported && e.detail == "a: b" && e.resetTime.Format(time.DateTime) == at
			})},

		{fenceService, "fenced node beta: alpha switched it off because it was silent", logtext.Fenced.With("beta", how(bySilence)), fenced(peerFenced, bySilence)},
		{fenceService, "fenced node beta: alpha switched it off on an administrator's command", logtext.Fenced.With("beta", how(byCommand)), fenced(peerFenced, byCommand)},
		{fenceService, "fenced node beta: an administrator on alpha confirmed that it is off", logtext.Fenced.With("beta", how(byConfirmation)), fenced(peerFenced, byConfirmation)},
		{fenceService, "fenced node beta: alpha declared it dead", logtext.Fenced.With("beta", how("unknown")), fenced(peerFenced, "unknown")},
		{"o2cb", "this node was fenced at 2026-12-24T04:00:06Z: alpha declared it dead", logtext.WasFenced.With(iso, how("unknown")), fenced(ownFenceFound, "unknown")},
		{"o2cb", "", fence.PastEvent{Event: fenceOfBeta(bySilence, 6)}.String(), fenced(ownFenceFound, bySilence)},
		{fenceService, "fenced node beta: it cannot write to sdb any more", logtext.CannotWrite.With("beta", "sdb"), isEvidence},
		{fenceService, "suspects node beta: it has written no heartbeat and answered no ping for 3.2 s", logtext.Suspects.With("beta", "3.2"), isEvidence},
		{fenceService, "dry run: would switch node beta off", logtext.DryRun.With("beta"), isEvidence},
		{fenceService, "cannot switch node beta off: timeout; the kernel's timeout applies", logtext.PowerOffFailed.With("beta", "timeout"), isEvidence},
		{fenceService, "has switched node beta off, but cannot declare it dead: timeout; the kernel's timeout applies", logtext.DeclaringFailed.With("beta", "timeout"), isEvidence},
		{fenceService, "node beta was declared dead, and writes heartbeats again: its fence device has not switched it off", logtext.StillWrites.With("beta"), isEvidence},
		{fenceService, "has switched node beta on again, because O2CB_FENCE_RESTART is set",
			logtext.Restarted.With("beta"), isEvidence},
		{fenceService, "leaves node beta off: it was switched on less than an hour ago; to start it: o2cb_ctl fence --on beta",
			logtext.LeftOff.With("beta", "it was switched on less than an hour ago", "beta"), isEvidence},

		{"o2hbmonitor", "Last ping 30020 msecs ago on /dev/dm-0, AB12", logtext.LastPing.With(30020, "dm-0", "AB12"),
			means(func(e event) bool {
				return e.kind == heartbeatLate && e.duration == 30020*time.Millisecond && e.device == "dm-0" && e.region == "AB12"
			})},
		{"o2hbmonitor", "This node may reset itself after 62 s without a heartbeat on /dev/dm-0", logtext.MayReset.With(62, "dm-0"),
			means(func(e event) bool { return e.kind == deadTimeReported && e.duration == 62*time.Second })},
		{"o2hbmonitor", "Ping is back on /dev/dm-0, AB12, after more than 30020 msecs", logtext.PingIsBack.With("dm-0", "AB12", 30020),
			means(func(e event) bool { return e.kind == heartbeatResumed })},
		{"o2hbmonitor", "Node beta has written no heartbeat to /dev/sdb since 2026-12-24 04:00:00", logtext.NodeSilent.With("beta", "sdb", at), hasBeat},
		{"o2hbmonitor", "Node 1 writes its heartbeat to /dev/sdb again", logtext.NodeResumed.With(1, "sdb"), hasBeat},
		{"o2hbmonitor", "Node beta has left the heartbeat on /dev/sdb in order", logtext.NodeLeft.With("beta", "sdb"), shows(func(s peerEvidence) bool { return s.leftCleanly })},
		{"o2hbmonitor", "Node beta was fenced: another node has ended its heartbeat on /dev/sdb. It wrote the last one at 2026-12-24 04:00:00",
			logtext.NodeFenced.With("beta", "sdb", at), hasBeat},
		{"o2hbmonitor", "Node beta was reset: it starts its heartbeat on /dev/sdb again, and had not left. It wrote the last one at 2026-12-24 04:00:00",
			logtext.NodeReset.With("beta", "sdb", at), shows(func(s peerEvidence) bool { return s.rebooted && !s.lastHeartbeat.IsZero() })},

		{"o2cb_ctl", `root changed the cluster with "o2cb_ctl apply": add node beta`, logtext.Changed.With("root", `"o2cb_ctl apply"`, "add node beta"),
			func(l logline.Line) bool { return historyText(l) == l.Text }},
	} {
		for _, text := range []string{test.released, test.today} {
			if text != "" && !test.understood(logline.Line{At: logline.ClockTime(sinceBeat(30)), Program: test.program, Text: text}) {
				t.Errorf("why misreads %s: %s", test.program, text)
			}
		}
		if test.released != "" && test.today != test.released {
			t.Errorf("an older node cannot read %q; it expects %q", test.today, test.released)
		}
	}
}

func TestFaultingFunctionOnEachProcessor(t *testing.T) {
	for _, line := range []string{
		"RIP: 0010:o2net_shutdown_sc+0x66/0x120 [ocfs2_nodemanager]",
		"pc : o2net_shutdown_sc+0x66/0x120 [ocfs2_nodemanager]",
		"PC is at o2net_shutdown_sc+0x66/0x120 [ocfs2_nodemanager]",
		"Krnl PSW : 0704e00180000000 000003ff7fe692ca (o2net_shutdown_sc+0x66/0x120 [ocfs2_nodemanager])",
		"NIP [c008000001a24c10] o2net_shutdown_sc+0x66/0x120 [ocfs2_nodemanager]",
	} {
		if got := faultingFunction(line); got != "o2net_shutdown_sc" {
			t.Errorf("%s: %q", line, got)
		}
	}
}
