// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

func causes(text string) []Cause {
	var all []Cause
	for _, v := range Explain(text) {
		all = append(all, v.Cause)
	}
	return all
}

// TestBoots: each end in a log is explained by its own lines, and the answer is the last one that was
// not wanted.
func TestBoots(t *testing.T) {
	run := func(name string) string { return console(slices.Concat(before, ends[name].log)) }
	dump := strings.Replace(run("reboot by force"), "o2net: Connected", "Kernel command line: root=/dev/sda1 elfcorehdr=0x35000000\n[    9.1] o2net: Connected", 1)
	quiet := strings.Replace(run("disk lost"), "Linux version", "ACPI:", 1)
	for name, c := range map[string]struct {
		text string
		want []Cause
		main int
	}{
		"it runs again":           {run("disk hangs") + console(before), []Cause{Disk, Silent}, 0},
		"a shutdown later":        {run("disk hangs") + run("reboot in order") + console(before), []Cause{Disk, Reboot, Silent}, 0},
		"only shutdowns":          {run("reboot in order") + console(before), []Cause{Reboot, Silent}, 0},
		"power cut, then a panic": {run("power cut") + run("panic") + console(before), []Cause{Silent, Panic, Silent}, 1},
		"panic, then a power cut": {run("panic") + run("power cut") + console(before), []Cause{Panic, Silent, Silent}, 1},
		"a kernel dump":           {run("panic") + dump + console(before), []Cause{Panic, Silent}, 0},
		"a quiet kernel":          {run("split of two") + quiet, []Cause{Network, Disk}, 1},
		"journalctl's own line":   {"-- Boot 1234 --\n" + run("witness") + "-- Boot 5678 --\n" + console(before), []Cause{Clinit, Silent}, 0},
	} {
		got := causes(c.text)
		if main, _ := MainVerdict(Explain(c.text)); !slices.Equal(got, c.want) || main != c.main {
			t.Errorf("%s: %v, the answer is %d; want %v and %d", name, got, main, c.want, c.main)
		}
	}
}

// TestClinitRemembers: after a reset clinit logs the reason that it has kept. This explains the boot before,
// but not one that ended at another time.
func TestClinitRemembers(t *testing.T) {
	const journal = `Dec 24 04:13:13 alpha kernel: Linux version 6.1
Dec 24 04:13:40 alpha kernel: o2net: Connected to node beta (num 1) at 192.0.2.2:7777
Dec 24 04:13:46 alpha systemd[1]: Started clinit.service.
Dec 24 04:14:37 alpha kernel: Linux version 6.1
Dec 24 04:14:47 alpha clinit[874]: level=warning msg="this node has reset itself at 2026-12-24 04:14:15: no known connection has answered"
`
	all := Explain(journal)
	if len(all) != 2 || all[0].Cause != Clinit || all[0].Time != "2026-12-24 04:14:15" || !strings.Contains(all[0].Summary, "no known connection has answered") {
		t.Errorf("%+v", all)
	}
	if got := causes(strings.Replace(journal, "2026-12-24 04:14:15", "2026-12-23 04:14:15", 1)); !slices.Equal(got, []Cause{Silent, Clinit, Silent}) {
		t.Errorf("the reason of another day: %v", got)
	}
}

// TestLostEnd: a journal that lacks its end has the warnings before it. They are named if the node can
// have been reset for them.
func TestLostEnd(t *testing.T) {
	journal := stamped("Jan _2 15:04:05")
	ping := testLine{470, "o2hbmonitor", "Last ping 30020 msecs ago on /dev/dm-0, AB12"}
	for name, c := range map[string]struct {
		log  []testLine
		want Cause
	}{
		"disk hangs":                     {[]testLine{ping, kernelMessage(471, hangs), {490, "sshd", "x"}}, Disk},
		"the warnings of o2hbmonitor":    {[]testLine{ping, {490, "sshd", "x"}}, Disk},
		"a short dead time":              {[]testLine{{484, "o2hbmonitor", "This node may reset itself after 12 s without a heartbeat on /dev/dm-0"}, {484, "o2hbmonitor", "Last ping 4020 msecs ago on /dev/dm-0, AB12"}, {490, "o2hbmonitor", "Last ping 10020 msecs ago on /dev/dm-0, AB12"}}, Disk},
		"a short one, and it lived on":   {[]testLine{{440, "o2hbmonitor", "This node may reset itself after 12 s without a heartbeat on /dev/dm-0"}, {440, "o2hbmonitor", "Last ping 4020 msecs ago on /dev/dm-0, AB12"}, {490, "sshd", "x"}}, Silent},
		"journald was restarted":         {[]testLine{{440, "systemd-journald", "Journal stopped"}, {441, "systemd-journald", "Journal started"}, {455, "sshd", "x"}}, Silent},
		"the disk came back":             {[]testLine{ping, kernelMessage(471, hangs), {480, "o2hbmonitor", "Ping is back on /dev/dm-0, AB12, after more than 32000 msecs"}, {490, "sshd", "x"}}, Silent},
		"all nodes lost it":              {[]testLine{kernelMessage(471, hangs), kernelMessage(472, "o2hb: all nodes hb write hung, maybe region AB12 (dm-0) is down."), {490, "sshd", "x"}}, Silent},
		"and so says the lowest node":    {[]testLine{kernelMessage(471, hangs), kernelMessage(472, "o2hb: negotiate timeout approved by master node on region AB12 (dm-0)."), {490, "sshd", "x"}}, Silent},
		"it lived on":                    {[]testLine{ping, kernelMessage(471, hangs), {530, "sshd", "x"}}, Silent},
		"the network":                    {[]testLine{kernelMessage(470, isIdle), kernelMessage(502, isIdle), {510, "sshd", "x"}}, Network},
		"a silent recovery":              {[]testLine{kernelMessage(470, isIdle), {510, "sshd", "x"}}, Silent},
		"two short splits":               {[]testLine{kernelMessage(450, isIdle), kernelMessage(505, isIdle), {510, "sshd", "x"}}, Silent},
		"the second split lasts":         {[]testLine{kernelMessage(350, isIdle), kernelMessage(470, isIdle), kernelMessage(500, isIdle), {510, "sshd", "x"}}, Network},
		"the network came back":          {[]testLine{kernelMessage(470, isIdle), kernelMessage(500, isIdle), kernelMessage(501, connects), {510, "sshd", "x"}}, Silent},
		"the other node was dead":        {[]testLine{kernelMessage(470, isIdle), kernelMessage(500, isIdle), kernelMessage(501, "o2net: No longer connected to node alpha (num 0) at 192.0.2.1:7777"), {510, "sshd", "x"}}, Silent},
		"this node was to stay":          {[]testLine{kernelMessage(470, isIdle), kernelMessage(500, isIdle), kernelMessage(501, "not fencing this node, heartbeating: 2, connected: 1, lowest: 0 (reachable)"), {510, "sshd", "x"}}, Silent},
		"too early for the network":      {[]testLine{kernelMessage(470, isIdle), {475, "sshd", "x"}}, Silent},
		"a disk that the cluster spared": {[]testLine{kernelMessage(400, timeout), {510, "sshd", "x"}}, Silent}, // one of several, in global mode
	} {
		v := verdict(t, journal(slices.Concat(before, c.log, before)))
		if v.Cause != c.want || v.Certain || v.Node != "beta" {
			t.Errorf("%s: %+v", name, v)
		}
	}
}

// TestCentralLog: a server that collects logs has several nodes in one file.
func TestCentralLog(t *testing.T) {
	write := stamped("Jan _2 15:04:05")
	alpha := strings.ReplaceAll(write(slices.Concat(before, []testLine{{520, "sshd", "x"}})), " beta ", " alpha ")
	lines := strings.SplitAfter(write(slices.Concat(before, ends["disk hangs"].log))+alpha, "\n")
	slices.SortStableFunc(lines, func(a, b string) int { return strings.Compare(a[:min(15, len(a))], b[:min(15, len(b))]) })
	if v := verdict(t, strings.Join(lines, "")); v.Cause != Disk || v.Node != "beta" {
		t.Errorf("%+v", v)
	}
}

// TestFencePanic: with fence_method panic, and in old kernels, O2CB resets a node by a panic. That is not its
// cause.
func TestFencePanic(t *testing.T) {
	for _, words := range []string{"*** ocfs2 is very sorry to be fencing this system by panicing ***", "ocfs2 is very sorry to be fencing this system by panicing"} {
		log := slices.Concat(before, []testLine{kernelMessage(469, hangs), kernelMessage(500, timeout), kernelMessage(500, logline.PanicPrefix+words)})
		if v := verdict(t, console(log)); v.Cause != Disk {
			t.Errorf("%s: %s", words, v.Summary)
		}
	}
}

// TestFailedFunction: a panic of the kernel shows where it was.
func TestFailedFunction(t *testing.T) {
	log := slices.Concat(before, []testLine{
		kernelMessage(500, "BUG: kernel NULL pointer dereference, address: 0000000000000010"),
		kernelMessage(500.1, "RIP: 0010:user_dlm_unblock_lock+0x35/0x90 [ocfs2_dlmfs]"),
		kernelMessage(500.2, "Kernel panic - not syncing: Fatal exception"),
	})
	v := verdict(t, console(log))
	if v.Cause != Panic || len(v.Evidence) != 3 || !strings.Contains(v.Evidence[1].Text, "ocfs2_dlmfs") {
		t.Errorf("%+v", v)
	}
}

func delayed(seconds float64, log []testLine) []testLine {
	log = slices.Clone(log)
	for i := range log {
		log[i].at += seconds
	}
	return log
}

// TestEarlyHostName: an initrd logs under another name, and ends with the stop of its journal.
func TestEarlyHostName(t *testing.T) {
	write := stamped("Jan _2 15:04:05")
	initrd := []testLine{before[0], {2, "systemd", "Switching root."}, {2, "systemd-journald", "Journal stopped"}}
	system := slices.Concat([]testLine{{3, "systemd-journald", "Journal started"}}, before[1:])
	for _, early := range []string{"localhost", "localhost.localdomain", "(none)", "template", "beta.example.com"} {
		for _, marker := range []string{"", "-- Boot 1 --\n"} {
			run := func(at float64, end []testLine) string {
				return marker + strings.ReplaceAll(write(delayed(at, initrd)), " beta ", " "+early+" ") + write(delayed(at, slices.Concat(system, end)))
			}
			text := run(0, ends["disk hangs"].log) + run(600, ends["reboot by force"].log) + run(1200, nil)
			if all := Explain(text); len(all) != 3 || all[0].Cause != Disk || all[0].Node != "beta" || all[1].Cause != Forced || !all[2].IsRunning() {
				t.Errorf("%s, %q: %v", early, marker, causes(text))
			}
		}
	}
}

// TestFirstLines: a boot begins with its first line, which is not always the kernel's version.
func TestFirstLines(t *testing.T) {
	write := stamped("Jan _2 15:04:05")
	for name, first := range map[string][]testLine{
		"no version":   {kernelMessage(0, "Command line: root=/dev/sda1"), kernelMessage(0, "Kernel command line: root=/dev/sda1")},
		"ARM":          {kernelMessage(0, "Booting Linux on physical CPU 0x0"), kernelMessage(0, "a"), kernelMessage(0, "b"), before[0]},
		"old kernel":   {kernelMessage(0, "Initializing cgroup subsys cpuset"), kernelMessage(0, "Initializing cgroup subsys cpu"), kernelMessage(0, "Initializing cgroup subsys cpuacct"), before[0]},
		"POWER":        {kernelMessage(0, "hash-mmu: Page sizes from device-tree:"), kernelMessage(0, "a"), kernelMessage(0, "b"), before[0]},
		"syslog first": {{0, "rsyslogd", "start"}, {0, "cron", "started"}, {1, "sshd", "listening"}, kernelMessage(1, before[0].text)},
	} {
		run := slices.Concat(first, before[1:])
		all := splitBoots(write(slices.Concat(run, delayed(600, run))))
		if len(all) != 2 || all[0].lineCount != len(run) || all[1].first.Clock.Sub(all[0].first.Clock) != 10*time.Minute {
			t.Errorf("%s: %d boots, the first with %d of %d lines", name, len(all), all[0].lineCount, len(run))
		}
	}
}

// TestInitrdInCentralLog: the next line after an initrd can be of another machine.
func TestInitrdInCentralLog(t *testing.T) {
	for _, early := range []string{"localhost", "beta"} {
		all := splitBoots(strings.ReplaceAll(`Dec 24 04:00:00 alpha kernel: x
Dec 24 04:01:00 EARLY kernel: Linux version 6.1
Dec 24 04:01:02 EARLY systemd-journald[1]: Journal stopped
Dec 24 04:01:03 alpha sshd[1]: x
Dec 24 04:01:04 beta systemd-journald[1]: Journal started
`, "EARLY", early))
		if len(all) != 2 || all[0].lineCount != 2 || all[1].host != "beta" {
			t.Errorf("%s: %d boots", early, len(all))
		}
	}
}

// TestRotatedFiles: the answer is the last end, in whatever order the files are, also across New Year.
func TestRotatedFiles(t *testing.T) {
	const day = 86400
	write := stamped("Jan _2 15:04:05")
	older := slices.Concat(before[1:], ends["panic"].log, delayed(600, before))
	newer := delayed(10*day, slices.Concat(before[1:], ends["disk hangs"].log, delayed(600, before)))
	for name, text := range map[string]string{
		"a new format": stamped(time.RFC3339)(older) + write(newer),
		"oldest first": write(older) + write(newer), "newest first": write(newer) + write(older), "reversed": formats["journalctl -r"](slices.Concat(older, newer)),
	} {
		if got := causes(text); !slices.Equal(got, []Cause{Panic, Disk, Silent}) {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// TestRenamedHost: a machine that gets a new name has not ended.
func TestRenamedHost(t *testing.T) {
	const old, renamed = "-- Boot 0 --\nDec 24 04:00:00 debian kernel: Linux version 6.1\n", "Dec 24 05:00:01 beta kernel: x\n"
	if all := (Machine{Name: "beta", Journal: old + renamed}).Explain(); len(all) != 0 {
		t.Errorf("its own journal: %+v", all)
	}
	if all := splitBoots(old + "Dec 24 05:00:00 beta systemd-hostnamed[9]: Hostname set to <beta> (static)\n" + renamed); len(all) != 1 {
		t.Errorf("a saved log has %d boots", len(all))
	}
}
