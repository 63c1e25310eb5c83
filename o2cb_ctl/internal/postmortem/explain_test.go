// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// testLine is a line of a kernel or of a program, so many seconds after the start of the machine.
type testLine struct {
	at      float64
	program string
	text    string
}

const (
	hangs    = "o2hb: node 1 hb write hung for 30s on region AB12 (dm-0), negotiate timeout with node 0."
	timeout  = "(kworker/0:1,12,0):o2hb_write_timeout:307 ERROR: Heartbeat write timeout to device dm-0 after 61920 milliseconds"
	stops    = "(kworker/0:1,12,0):o2hb_stop_all_regions:2697 ERROR: stopping heartbeat on all active regions."
	fences   = "*** ocfs2 is very sorry to be fencing this system by restarting ***"
	isIdle   = "o2net: Connection to node alpha (num 0) at 192.0.2.1:7777 has been idle for 30.0 secs."
	closes   = "o2net: Connection to node alpha (num 0) at 192.0.2.1:7777 shutdown, state 8"
	connects = "o2net: Connected to node alpha (num 0) at 192.0.2.1:7777"
	half     = "(kworker/0:1,12,0):o2quo_make_decision:138 ERROR: fencing this node because it is connected to a half-quorum of 1 out of 2 nodes which doesn't include the lowest active node 0"
	third    = "(kworker/0:2,70,0):o2quo_make_decision:115 ERROR: fencing this node because it is only connected to 1 nodes and 2 is needed to make a quorum out of 3 heartbeating nodes"
)

func kernelMessage(at float64, text string) testLine { return testLine{at, "kernel", text} }

// ends are the ways in which a node can end, with the kernel's messages.
var ends = map[string]struct {
	log   []testLine
	cause Cause
	want  string // what the summary has
}{
	"disk lost": {[]testLine{
		kernelMessage(440, "(o2hb-AB12,916,0):o2hb_bio_end_io:543 ERROR: IO Error 10"),
		kernelMessage(440.1, "(o2hb-AB12,916,0):o2hb_do_disk_heartbeat:1172 ERROR: status = -5"),
		kernelMessage(498, "(o2hb-AB12,916,0):o2hb_bio_end_io:543 ERROR: IO Error 10"),
		kernelMessage(500, timeout), kernelMessage(500, stops), kernelMessage(500, fences),
	}, Disk, "dm-0 had returned errors for 62 s"},
	"disk hangs": {[]testLine{
		kernelMessage(469, hangs), kernelMessage(500, timeout), kernelMessage(500, stops), kernelMessage(500, fences),
	}, Disk, "dm-0 had not answered for 62 s"},
	"disk hangs on the lowest node": {[]testLine{
		kernelMessage(469, "o2hb: node 0 hb write hung for 30s on region AB12 (dm-0)."), kernelMessage(500, timeout), kernelMessage(500, stops), kernelMessage(500, fences),
	}, Disk, "dm-0 had not answered for 62 s"},
	"disk slow": {[]testLine{
		kernelMessage(469, hangs), kernelMessage(500, strings.Replace(timeout, "61920", "64720", 1)), kernelMessage(500, stops), kernelMessage(500, fences),
	}, Disk, "dm-0 had not answered for 65 s"},
	"disk hangs from the start": {[]testLine{
		kernelMessage(420, closes), kernelMessage(420, "o2net: No longer connected to node alpha (num 0) at 192.0.2.1:7777"),
		kernelMessage(424, "o2net: No connection established with node 0 after 30.0 seconds, check network and cluster configuration."),
		kernelMessage(425, closes), kernelMessage(500, half), kernelMessage(500, stops), kernelMessage(500, fences),
	}, Disk, "no heartbeat to the shared disk for so long that the other nodes had declared it dead"},
	"split of two": {[]testLine{
		kernelMessage(399, isIdle), kernelMessage(429, isIdle), kernelMessage(500, half), kernelMessage(500, stops), kernelMessage(500, fences),
	}, Network, "lost the network to alpha for 131 s, and of two halves the one with the lowest node number stays"},
	"split of three": {[]testLine{
		kernelMessage(429, isIdle), kernelMessage(429, strings.NewReplacer("alpha", "gamma", "num 0", "num 2").Replace(isIdle)),
		kernelMessage(500, third), kernelMessage(500, stops), kernelMessage(500, fences),
	}, Network, "lost the network to alpha and gamma for 101 s, and the majority stays"},
	"witness": {[]testLine{
		{499, "o2cb", "this node resets itself: no known connection has answered for 10s"}, kernelMessage(500, "sysrq: Resetting"),
	}, Clinit, "no known connection has answered for 10s"},
	"onstuck": {[]testLine{
		{499, "o2cb", "this node resets itself: group web could not leave it: a process outlives SIGKILL"}, kernelMessage(500, "reboot: Restarting system"),
	}, Clinit, "group web could not leave it"},
	"watchdog fencing": {[]testLine{{499, "o2cb", own + expired}, kernelMessage(500, "sysrq: Resetting")},
		Watchdog, "for 5 s it had reached neither its disks nor node alpha"},
	"panic": {[]testLine{
		kernelMessage(500, "Kernel panic - not syncing: sysrq triggered crash"), kernelMessage(500.1, "Kernel Offset: disabled"),
	}, Panic, "sysrq triggered crash"},
	"out of memory": {[]testLine{
		kernelMessage(499, "dd invoked oom-killer: gfp_mask=0x140cca(GFP_HIGHUSER_MOVABLE|__GFP_COMP), order=0, oom_score_adj=0"),
		kernelMessage(500, "Kernel panic - not syncing: Out of memory: system-wide panic_on_oom is enabled"),
	}, Panic, "Out of memory"},
	"power cut": {[]testLine{kernelMessage(300, isIdle), kernelMessage(301, connects)}, Silent, " without "},
	"paused": {[]testLine{
		kernelMessage(500, hangs), kernelMessage(500.1, strings.Replace(timeout, "61920", "78180", 1)), kernelMessage(500.1, stops), kernelMessage(500.1, fences),
		kernelMessage(500.2, "(kworker/0:2,970,0):o2hb_nego_timeout:477 ERROR: send NEGO_TIMEOUT msg to node 0 fail -112"),
	}, Paused, "paused for about 78 s"},
	"reboot in order": {[]testLine{
		{499, "systemd-shutdown", "Syncing filesystems and block devices."}, {499.5, "systemd-journald", "Journal stopped"}, kernelMessage(500, "reboot: Restarting system"),
	}, Reboot, "cleanly"},
	"reboot by force": {[]testLine{kernelMessage(500, "reboot: Restarting system")}, Forced, "by a person or a program"},
}

// before is what each log begins with.
var before = []testLine{
	kernelMessage(0, "Linux version 6.1.0-59-amd64 (debian-kernel@lists.debian.org)"),
	kernelMessage(9, connects), {10, "sshd", "Server listening on 0.0.0.0 port 22."},
	kernelMessage(20, "usb 1-1: new high-speed USB device number 2"), kernelMessage(310, "o2dlm: Node 0 joins domain AB12"),
}

var start = time.Date(2026, 12, 24, 4, 0, 0, 0, time.UTC)

// console writes a log as a kernel prints it, where programs have their names in the text.
func console(log []testLine) string {
	var b strings.Builder
	for _, s := range log {
		switch s.program {
		case "kernel":
			fmt.Fprintf(&b, "[%12.6f] %s\n", s.at, s.text)
		case "o2cb":
			fmt.Fprintf(&b, "[%12.6f] o2cb: %s\n", s.at, s.text)
		default:
			fmt.Fprintf(&b, "[%12.6f] %s[1]: %s\n", s.at, s.program, s.text)
		}
	}
	return b.String()
}

// stamped returns a format of log daemons: a time, the host, the program.
func stamped(layout string) func([]testLine) string {
	return func(log []testLine) string {
		var b strings.Builder
		for _, s := range log {
			program := s.program
			if program != "kernel" && program != "o2cb" {
				program += "[77]"
			}
			fmt.Fprintf(&b, "%s beta %s: %s\n", start.Add(time.Duration(s.at*float64(time.Second))).Format(layout), program, s.text)
		}
		return b.String()
	}
}

// each changes each line.
func each(write func([]testLine) string, change func(string) string) func([]testLine) string {
	return func(log []testLine) string {
		var b strings.Builder
		for line := range strings.Lines(write(log)) {
			b.WriteString(change(line))
		}
		return b.String()
	}
}

// formats are the ways in which people save a log.
var formats = map[string]func([]testLine) string{
	"dmesg":                  console,
	"dmesg -x":               each(console, func(l string) string { return "kern  :err   : " + l }),
	"pstore":                 each(console, func(l string) string { return "<3>" + l }),
	"console with CRLF":      each(console, func(l string) string { return "\x1b[0;1;31m" + strings.TrimSuffix(l, "\n") + "\x1b[0m\r\r\n" }),
	"console with callers":   each(console, func(l string) string { return strings.Replace(l, "] ", "][  T123] ", 1) }),
	"console through ts":     each(console, func(l string) string { return "Dec 24 04:00:00 " + l }),
	"journalctl":             stamped("Jan _2 15:04:05"),
	"journalctl, precise":    stamped("Jan _2 15:04:05.000000"),
	"journalctl, short-iso":  stamped("2006-01-02T15:04:05-0700"),
	"journalctl, short-full": stamped("Mon 2006-01-02 15:04:05 MST"),
	"syslog":                 stamped(time.RFC3339Nano),
	"busybox":                each(stamped("Jan _2 15:04:05"), func(l string) string { return strings.Replace(l, " beta ", " beta kern.err ", 1) }),
	"journalctl -r": func(log []testLine) string {
		lines := strings.SplitAfter(stamped("Jan _2 15:04:05")(log), "\n")
		slices.Reverse(lines)
		return strings.Join(lines, "")
	},
}

func verdict(t *testing.T, text string) Verdict {
	t.Helper()
	all := Explain(text)
	main, found := MainVerdict(all)
	if !found {
		t.Fatalf("no verdict on\n%s", text)
	}
	return all[main]
}

// TestEnds: each end is distinguished from the others in each format.
func TestEnds(t *testing.T) {
	for name, end := range ends {
		for format, write := range formats {
			text := write(slices.Concat(before, end.log))
			v := verdict(t, text)
			if v.Cause != end.cause || !strings.Contains(v.Summary, end.want) {
				t.Errorf("%s, %s: %s: %s\n%s", name, format, v.Cause, v.Summary, text)
			}
			if strings.Contains(text, " beta ") && v.Node != "beta" {
				t.Errorf("%s, %s: the node is %q", name, format, v.Node)
			}
			if v.Fix == "" && v.Cause != Reboot || len(v.Evidence) == 0 && v.Cause != Silent {
				t.Errorf("%s, %s: %+v", name, format, v)
			}
		}
	}
}
