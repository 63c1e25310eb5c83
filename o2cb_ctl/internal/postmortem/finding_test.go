// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

// logOf returns lines of the kernel, or of the program in front of "|", one in each second.
func logOf(lines ...string) (log []testLine) {
	for i, l := range lines {
		program, text, found := strings.Cut(l, "|")
		if !found {
			program, text = "kernel", l
		}
		log = append(log, testLine{float64(500 + i), program, text})
	}
	return log
}

// TestSubjects: the answer is about what the log shows, and blames neither the power nor the kernel without a sign.
func TestSubjects(t *testing.T) {
	const (
		ioError = "I/O error, dev dm-3, sector 4320 op 0x1:(WRITE) flags 0x9800"
		damage  = "OCFS2: ERROR (device sdb1): ocfs2_validate_inode_block: Invalid dinode #77: signature = x"
		null    = "BUG: kernel NULL pointer dereference, address: 0000000000000028"
		rip     = "RIP: 0010:o2net_shutdown_sc+0x66/0x120 [ocfs2_nodemanager]"
		evicts  = "o2cb: o2dlm has evicted node 0 from domain AB12"
		gone    = "o2net: No longer connected to node alpha (num 0) at 192.0.2.1:7777"
		noMount = "(mount.ocfs2,9,0):ocfs2_fill_super:1177 ERROR: status = -22"
		expired = "watchdog-mux|client watchdog expired - disable watchdog updates"
		lockup  = "watchdog: BUG: soft lockup - CPU#1 stuck for 23s! [dd:9]"
	)
	for name, c := range map[string]struct {
		log          []testLine
		boots        bool // afterwards
		cause        Cause
		summary, fix string
	}{
		"disk, panic":        {logOf(ioError, damage, aborts), true, Panic, "a disk had returned errors", "multipath"},
		"damage, panic":      {logOf(damage, aborts), true, Panic, "found damage", "fsck.ocfs2"},
		"panic alone":        {logOf(aborts), true, Panic, "panic forced", "Read the lines before"},
		"unknown panic":      {logOf(logline.PanicPrefix + "out of coffee"), true, Panic, "coffee", "not known"},
		"hung task":          {logOf(logline.PanicPrefix + "hung_task: blocked tasks"), true, Panic, "hung_task", "hung_task_panic"},
		"lockup, panic":      {logOf(lockup, logline.PanicPrefix+"softlockup: hung tasks"), true, Panic, "softlockup", "processor was stuck"},
		"machine check":      {logOf(logline.PanicPrefix + "Fatal machine check"), true, Panic, "machine check", "hardware"},
		"old sysrq":          {logOf("SysRq : Trigger a crash", null, logline.PanicPrefix+"Fatal exception"), true, Panic, "Fatal", "SysRq"},
		"oops, panic":        {logOf(null, rip, logline.PanicPrefix+"Fatal exception"), true, Panic, "in o2net_shutdown_sc", "Update the kernel"},
		"oops":               {logOf(null, rip), true, Oops, "probably ended by a kernel fault in o2net_shutdown_sc", "Update the kernel"},
		"oops, excerpt":      {logOf("kernel BUG at fs/ocfs2/dlmglue.c:9!", "RIP  [<ffffffffa03c>] ocfs2_x+0x1/0x2"), false, Oops, "fault in ocfs2_x", "Update the kernel"},
		"oops in quorum":     {logOf(null, " o2quo_make_decision+0x10/0x20"), true, Oops, "kernel fault", "Update the kernel"},
		"oops, survived":     {append(logOf(null), testLine{900, "sshd", "x"}), false, Silent, "and ran on", "Update the kernel"},
		"warning":            {logOf(rip), true, Silent, "without logging a reason: ", "ipmitool"},
		"stall, survived":    {logOf(hangs, "o2hbmonitor|Ping is back on /dev/dm-0"), true, Silent, "without logging a reason: ", "ipmitool"},
		"after a recovery":   {logOf(evicts, "ocfs2: End replay journal (node 0, slot 1) on device (8,1)"), true, Silent, "without logging a reason: ", "ipmitool"},
		"lockup":             {logOf(lockup), true, Silent, "processor was stuck", "call trace"},
		"Proxmox":            {logOf(expired, "watchdog: watchdog0: watchdog did not stop!"), true, External, "watchdog of Proxmox", "corosync"},
		"Proxmox, survived":  {append(logOf(expired), testLine{900, "sshd", "x"}), true, Silent, "without logging a reason: ", ""},
		"watchdog, closed":   {logOf("watchdog: watchdog0: watchdog did not stop!"), true, Silent, "without logging a reason: ", ""},
		"sbd":                {logOf("sbd|emerg: do_exit: Rebooting system: reboot", "sysrq: Resetting"), true, External, "sbd", "sbd"},
		"softdog":            {logOf("softdog: Initiating system reboot"), false, External, "softdog", "/dev/watchdog"},
		"Pacemaker":          {logOf("pacemaker-controld|crit: We were allegedly just fenced by alpha for alpha!"), true, External, "Pacemaker", "stonith_admin"},
		"Oracle":             {logOf("logger|Oracle CRS failure.  Rebooting for cluster integrity."), true, External, "Oracle", "ocssd.log"},
		"heat":               {logOf("thermal thermal_zone0: critical temperature reached (101 C), shutting down", "systemd-journald|Journal stopped"), true, External, "overheating", "fans"},
		"stayed":             {append(logOf(isIdle, gone, evicts), testLine{900, "sshd", "x"}), false, Silent, "stayed up, and saw alpha die", "why on alpha"},
		"death, lockup":      {logOf(evicts, lockup), false, Silent, "trouble too. A processor was stuck", "call trace"},
		"death, disk":        {logOf(evicts, ioError), false, Silent, "trouble too. A disk", "multipath"},
		"death, silence":     {logOf(strings.Replace(evicts, "node 0", "node 7", 1), isIdle), false, Silent, "trouble too. Node alpha", "log of alpha"},
		"disk, oops":         {logOf(ioError, null, rip), true, Oops, "a disk had returned errors", "multipath"},
		"oops, disk":         {logOf(null, rip, ioError), true, Oops, "kernel fault", "Update the kernel"},
		"damage, oops":       {logOf(damage, null), false, Oops, "found damage", "fsck.ocfs2"},
		"disk, oops, panic":  {logOf(ioError, null, logline.PanicPrefix+"Fatal exception"), true, Panic, "a disk had returned errors", "multipath"},
		"disk, oops, ran on": {append(logOf(ioError, null), testLine{900, "sshd", "x"}), false, Silent, "a disk had returned errors", "multipath"},
		"old softdog":        {logOf("SOFTDOG: Initiating system reboot."), false, External, "softdog", "/dev/watchdog"},
		"stayed, no name":    {logOf(strings.Replace(evicts, "node 0", "node 7", 1)), false, Silent, "saw node number 7 die", ""},
		"floppy":             {logOf("blk_update_request: I/O error, dev fd0, sector 0"), false, Silent, "does not show that any node ended", ""},
		"fence, cut off":     {logOf(isIdle, half, "sshd|x", "sshd|x"), false, Network, "lost the network to alpha", ""},
		"stayed, old":        {logOf(gone, "(9,0):ocfs2_replay_journal:1 Recovering node 0 from slot 1 on device (8,1)"), false, Silent, "saw alpha die", ""},
		"stayed, Pacemaker":  {logOf("crmd|notice: Peer alpha was terminated (reboot) by beta for beta: OK"), false, Silent, "saw Pacemaker fence alpha", ""},
		"replay at a mount":  {logOf("ocfs2: Begin replay journal (node 0, slot 1) on device (8,1)"), false, Silent, "does not show that any node ended", ""},
		"mount":              {logOf("(mount.ocfs2,9,0):ocfs2_find_slot:4 ERROR: no free slots available!", noMount), false, Silent, "A mount failed", "slots"},
		"mount, no reason":   {logOf(noMount), false, Silent, "not known", "doctor"},
		"mount, repeated":    {logOf(noMount, "ocfs2: Mounting device (8,1) on (node 1, slot 0) with ordered data mode."), false, Silent, "shows no reset", ""},
		"damage":             {logOf(damage), false, Silent, "found damage", "fsck.ocfs2"},
		"disk":               {logOf(ioError), false, Silent, "disk returned errors", "multipath"},
		"unknown message":    {logOf("(dd,9,0):ocfs2_new_thing:1 ERROR: the frobnicator failed"), false, Silent, "not known", ""},
		"nothing":            {logOf("sshd|x"), false, Silent, "does not show that any node ended", "next boot"},
	} {
		for _, write := range []func([]testLine) string{console, stamped(time.Stamp)} {
			log := slices.Concat(before, c.log)
			if c.boots {
				log = append(log, kernelMessage(log[len(log)-1].at+60, before[0].text))
			}
			v := verdict(t, write(log))
			if v.Cause != c.cause || !strings.Contains(v.Summary, c.summary) || !strings.Contains(v.Fix, c.fix) ||
				strings.Contains(v.Fix, "Update the kernel") != (c.fix == "Update the kernel") {
				t.Errorf("%s: %s: %s\n%s", name, v.Cause, v.Summary, v.Fix)
			}
			if strings.Contains(v.Summary, "power") != (c.summary == "without logging a reason: ") {
				t.Errorf("%s: the summary of a silent end, and no other, must suggest a loss of power: %s", name, v.Summary)
			}
			if len(v.Evidence) == 0 && name != "nothing" && name != "floppy" && c.summary != "without logging a reason: " {
				t.Errorf("%s: no evidence", name)
			}
		}
	}
}

const blocked = "INFO: task dd:77 blocked for more than 120 seconds."

// later returns a log with all its lines delayed.
func later(log []testLine, seconds float64) []testLine {
	log = slices.Clone(log)
	for i := range log {
		log[i].at += seconds
	}
	return log
}

func quoted(v Verdict, text string) bool {
	return slices.ContainsFunc(v.Evidence, func(e Evidence) bool { return strings.Contains(text, e.Text) })
}

// TestEarlierTrouble puts each kind of trouble ten minutes before each kind of end. The answer quotes both, and
// the cause stays the same.
func TestEarlierTrouble(t *testing.T) {
	troubles := []string{
		hangs, strings.ReplaceAll(isIdle, "alpha (num 0)", "omega (num 9)"), "o2cb: o2dlm has evicted node 9 from domain AB12",
		"I/O error, dev dm-3, sector 4320 op 0x1:(WRITE) flags 0x9800", "(o2hb-AB12,916,0):o2hb_bio_end_io:543 ERROR: IO Error 7",
		"sd 2:0:0:1: reservation conflict", "Aborting journal on device sdb1-25.",
		"OCFS2: ERROR (device sdb1): ocfs2_validate_inode_block: Invalid dinode #77: signature = x",
		"(mount.ocfs2,9,0):ocfs2_find_slot:4 ERROR: no free slots available!",
		"BUG: kernel NULL pointer dereference, address: 0000000000000028",
	}
	for _, s := range symptoms {
		troubles = append(troubles, "x: "+s.phrases[0]+" 1")
	}
	logs := map[string][]testLine{
		"another node dies": logOf(isIdle, "o2cb: o2dlm has evicted node 0 from domain AB12"),
		"oops":              logOf("kernel BUG at fs/ocfs2/dlmglue.c:9!"),
		"watchdog":          logOf("softdog: Initiating system reboot"),
		"silence":           logOf("sshd|x"),
	}
	for name, end := range ends {
		logs[name] = end.log
	}
	for _, name := range slices.Sorted(maps.Keys(logs)) {
		end := later(logs[name], 600)
		for _, boots := range [][]testLine{nil, {kernelMessage(1200, before[0].text)}} {
			alone := verdict(t, stamped(time.Stamp)(slices.Concat(before, end, boots)))
			for _, trouble := range troubles {
				at := end[len(end)-1].at - 600
				v := verdict(t, stamped(time.Stamp)(slices.Concat(before[:4], []testLine{kernelMessage(at, trouble)}, end, boots)))
				if !slices.ContainsFunc(v.Evidence, func(e Evidence) bool {
					return strings.HasSuffix(trouble, strings.TrimPrefix(e.Text, "o2hb_bio_end_io: "))
				}) {
					t.Errorf("%s: %q is not quoted: %s\n%v", name, trouble, v.Summary, v.Evidence)
				}
				if v.Cause != alone.Cause || strings.Contains(v.Summary, "Nothing failed") {
					t.Errorf("%s after %q: %s: %s", name, trouble, v.Cause, v.Summary)
				}
				for _, e := range alone.Evidence {
					if !slices.Contains(v.Evidence, e) {
						t.Errorf("%s: %q has displaced %q: %s", name, trouble, e.Text, v.Summary)
					}
				}
			}
		}
	}
}

// TestHangBeforeDeaths: a process hangs, and minutes later other nodes die. The answer names the first hang.
func TestHangBeforeDeaths(t *testing.T) {
	gamma := strings.ReplaceAll(isIdle, "alpha (num 0)", "gamma (num 2)")
	deaths := []testLine{kernelMessage(900, gamma), kernelMessage(900, "o2net: No longer connected to node gamma (num 2) at 192.0.2.1:7777"), kernelMessage(910, blocked),
		kernelMessage(935, "o2cb: o2dlm has evicted node 2 from domain AB12")}
	for _, first := range []float64{600, 880} {
		log := slices.Concat(before, []testLine{kernelMessage(400, isIdle), kernelMessage(401, connects), kernelMessage(first, blocked)}, deaths)
		for _, boots := range []bool{false, true} {
			if boots {
				log = append(log, kernelMessage(9000, before[0].text))
			}
			v := verdict(t, stamped(time.DateTime)(log))
			began := start.Add(time.Duration(first) * time.Second).Format(time.DateTime)
			if !strings.Contains(v.Summary, began+". A process hung") || !strings.HasPrefix(v.Fix, checkHung) || !quoted(v, isIdle) || !quoted(v, gamma) ||
				boots && strings.Contains(v.Summary+v.Fix, "gamma") {
				t.Errorf("%s\n%v\n%s", v.Summary, v.Evidence, v.Fix)
			}
		}
	}
	if v := verdict(t, stamped(time.DateTime)(slices.Concat(before, deaths))); strings.Contains(v.Summary, "hung") {
		t.Errorf("a hang that follows the silence of another node is its effect: %s", v.Summary)
	}
}

// A day later a hang is still quoted, also from pstore, but trouble that ends by itself is not.
func TestOldTrouble(t *testing.T) {
	const day = 86400
	log := slices.Concat(before, logOf(blocked, isIdle, connects), later(ends["panic"].log, day))
	kept := Machine{Name: "beta", Records: []Record{{start.Add(day * time.Second), console(log)}}}.Explain()
	for _, v := range []Verdict{verdict(t, console(log)), kept[0]} {
		if !quoted(v, blocked) || quoted(v, isIdle) || strings.Contains(v.Summary, "hung") {
			t.Errorf("%s\n%v", v.Summary, v.Evidence)
		}
	}
}
