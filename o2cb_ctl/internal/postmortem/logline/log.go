// SPDX-License-Identifier: Apache-2.0

package logline

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// This file repairs what cannot be seen in a single line. It joins wrapped lines, decides which words are host names,
// puts the lines in the order of time, and gives each machine one name.

// ParseAll parses a whole log, and returns its lines, oldest first, and the hosts that wrote them. It joins lines
// that a mail program has wrapped. For isKnown, see [Parse].
func ParseAll(text string, isKnown func(Line) bool) (lines []Line, hosts map[string]bool) {
	hosts = map[string]bool{}
	daemons := map[string]bool{} // the hosts that have a log daemon
	before := ""                 // the previous line as it was written; "" after an empty line
	for raw := range strings.Lines(text) {
		l := Parse(raw, isKnown)
		switch {
		case l.Raw == "":
			raw = ""
		case before != "" && lines[len(lines)-1].isWrapped(before, l):
			lines[len(lines)-1].Text = strings.TrimSpace(lines[len(lines)-1].Text + " " + l.Raw)
		default:
			lines = append(lines, l)
			if l.Host != "" && (l.FromDaemon || l.Program == "") {
				hosts[l.Host], daemons[l.Host] = true, daemons[l.Host] || l.FromDaemon
			}
		}
		before = raw
	}
	for i := range lines {
		lines[i].resolveHost(daemons)
	}
	lines = sortByTime(lines)
	unifyHostNames(lines, hosts)
	return lines, hosts
}

// resolveHost decides whether the first word of a line without a certain sender is a host name.
// daemons has each host of the log, and whether it has a log daemon. The other hosts write through netconsole.
func (l *Line) resolveHost(daemons map[string]bool) {
	hasDaemon, isListed := daemons[l.Host]
	hostIsPlausible := isListed && (l.Program == "" || hasDaemon)
	onlyProgram := l.Host == "" && l.Program != ""
	if l.FromDaemon || hostIsPlausible || onlyProgram {
		return
	}
	// Parse could not be sure. The first word is a host only if other lines of the log have that host.
	first, rest := firstWord(l.Raw)
	daemon, known := daemons[first]
	switch tag, text := firstWord(rest); {
	case known && daemon && strings.HasSuffix(tag, ":"):
		l.Host = first
		l.Program = strings.TrimSuffix(tag, ":")
		l.Text = text
	case known:
		l.Host = first
		l.Program = ""
		l.Text = rest
	case l.Host != "": // it was a message of the kernel
		l.Host = ""
		l.Program = ""
		l.Text = l.Raw
	}
}

// isWrapped reports whether a mail program has moved the end of l, a message of OCFS2, to the next line. raw is the
// line before next as it was written, whose width shows whether it reached the margin.
func (l Line) isWrapped(raw string, next Line) bool {
	nextHasPrefix := next.At.Known() || next.FromDaemon || next.Program != ""
	if l.Program != "" || nextHasPrefix || len(l.Text) > 300 { // 300 stops the joining after about four lines
		return false
	}
	// Without time stamps, only the words tell the rest of a sentence from a new message.
	function, message := CutSource(l.Text)
	looksComplete := function == "" ||
		strings.HasPrefix(message, "status = -") ||
		strings.HasPrefix(message, "IO Error ")
	if !l.At.Known() && (looksComplete || strings.Contains(next.Raw, ": ")) {
		return false
	}
	word, _ := firstWord(next.Raw)
	width := len(strings.TrimSpace(raw))
	// A line was wrapped only if the next word did not fit. The margin is assumed to be between columns 58 and 80.
	if width > 80 || width+len(word) < 58 {
		return false
	}
	sentenceContinues := IsKernelMessage(l.Text) && !strings.HasSuffix(l.Text, ".") && !IsKernelMessage(next.Raw)
	return l.Text == "" || sentenceContinues || strings.HasSuffix(l.Text, "ERROR:")
}

// bootMarkers are lines that appear only at the start of a boot. Which of them comes first depends on the
// processor and the kernel's version, and a log may lack any of them.
var bootMarkers = []string{
	"-- Boot ", "-- Reboot --", "Linux version ", "Command line: ", "Kernel command line: ", "Booting Linux on physical CPU ",
	"Initializing cgroup subsys cpuset", "BIOS-provided physical RAM map",
	"microcode: microcode updated early", "microcode: updated early",
}

// BootMarker returns 0 unless the line marks the start of a boot. Each marker has its own bit, and later
// markers usually have higher bits.
func (l Line) BootMarker() uint {
	if l.Program != "" {
		return 0
	}
	for i, sign := range bootMarkers {
		if strings.HasPrefix(l.Text, sign) {
			// Newer kernels report the microcode late, so it can only confirm a start.
			if strings.HasPrefix(sign, "microcode") && l.At.Uptime != 0 {
				return 0
			}
			return 1 << i
		}
	}
	return 0
}

// JournalStopped and JournalStarted are messages of systemd-journald.
const JournalStopped, JournalStarted = "Journal stopped", "Journal started"

// unifyHostNames gives each machine one name. A machine logs with and without its domain, and under another
// name until its initrd ends.
func unifyHostNames(lines []Line, hosts map[string]bool) {
	if len(hosts) < 2 {
		return
	}
	// First remove the domain from a name that also appears without it.
	for i, l := range lines {
		if short, _, found := strings.Cut(l.Host, "."); found && hosts[short] {
			if _, err := netip.ParseAddr(l.Host); err != nil {
				lines[i].Host = short
			}
		}
	}
	// Then examine each run of lines with the same host, lines[from:to], and rename it if that name was temporary.
	previous := ""
	for from := 0; from < len(lines); {
		host, to := lines[from].Host, from+1
		continuesRun := func(l *Line) bool { return l.Host == host || (l.Host == "" && l.BootMarker() == 0) }
		for host != "" && to < len(lines) && continuesRun(&lines[to]) {
			to++
		}
		if name := permanentName(lines[from:to], lines[to:], previous, len(hosts)); name != "" {
			for i := from; i < to; i++ {
				if lines[i].Host != "" {
					lines[i].Host = name
				}
			}
		}
		if host != "" {
			previous = lines[from].Host
		}
		from = to
	}
	clear(hosts)
	for _, l := range lines {
		if l.Host != "" {
			hosts[l.Host] = true
		}
	}
}

// These limits keep the search for a machine's permanent name near the end of its initrd.
const (
	switchRootLines = 8               // "Switching root" is among the last lines of an initrd
	renameLines     = 3               // systemd's report of a new name is next to the first line that has it
	restartLines    = 200             // in a central log, other machines write until the journal restarts
	maxSwitchTime   = time.Minute     // between the initrd's last line and the first line of the real system
	maxInitrdTime   = 5 * time.Minute // a longer run of lines does not count as an initrd
)

// permanentName returns the name of the machine that wrote a run of lines under a temporary name, or "".
// after has the lines that follow the run, previous is the host before it, and hosts is the number of names in
// the log. If that is 2, the other name is the only candidate.
func permanentName(run, after []Line, previous string, hosts int) string {
	host := run[0].Host
	if host == "" {
		return ""
	}
	nameless := host == "localhost" || host == "localhost.localdomain" || host == "(none)"
	starts := slices.ContainsFunc(run, func(l Line) bool { return l.BootMarker() != 0 })
	switches := slices.ContainsFunc(run[max(0, len(run)-switchRootLines):], func(l Line) bool {
		return l.Text == JournalStopped || strings.HasPrefix(l.Text, "Switching root")
	})
	if len(after) == 0 || after[0].BootMarker() != 0 { // this boot never got its name
		if nameless && starts && hosts == 2 {
			return previous
		}
		return ""
	}
	// systemd reports a new name, and the journal uses it from about that line on.
	for _, l := range slices.Concat(run[max(0, len(run)-renameLines):], after[:min(len(after), renameLines)]) {
		if strings.Contains(l.Text, "ostname set to <"+after[0].Host+">") && hosts == 2 && previous != after[0].Host {
			return after[0].Host
		}
	}
	elapsed, known := after[0].At.Since(run[len(run)-1].At)
	age, _ := run[len(run)-1].At.Since(run[0].At)
	looksLikeInitrd := starts && switches && age < maxInitrdTime
	continuesSoon := known && elapsed >= 0 && elapsed < maxSwitchTime
	initrd := looksLikeInitrd && continuesSoon
	namelessBoot := nameless && (starts || switches)
	if !initrd && !namelessBoot {
		return ""
	}
	// In a central log the next line may be of any machine.
	for _, l := range after[:min(len(after), restartLines)] {
		keepsName := l.Host == host && !nameless && l.At.Within(maxSwitchTime, after[0].At)
		if l.Text == JournalStarted || keepsName {
			return l.Host
		}
	}
	if hosts == 2 || after[0].Host == previous {
		return after[0].Host
	}
	return ""
}

// sortByTime returns the lines with the oldest first. It undoes journalctl -r, shuffled lines, and rotated
// files in the wrong order.
func sortByTime(lines []Line) []Line {
	backward, forward := 0, 0
	before := NoTime
	for _, l := range lines {
		if !l.At.Known() {
			continue
		}
		if elapsed, known := l.At.Since(before); known && elapsed < 0 {
			backward++
		} else if known && elapsed > 0 {
			forward++
		}
		before = l.At
	}
	// One or two steps backward, or few among many, are reboots or corrections of the clock. If more than
	// four fifths of the steps go backward, the log is reversed. Anything between is shuffled.
	if backward < 3 || backward*4 < forward {
		return joinRotated(lines)
	}
	if backward > 4*forward {
		slices.Reverse(lines)
	}
	// Sort by the clock if any line has one, and otherwise by the uptime. A line without a time stays after the line
	// before it.
	first := slices.IndexFunc(lines, hasClock)
	clocks := first >= 0
	type dated struct {
		Line
		at time.Duration
	}
	all := make([]dated, len(lines))
	var last time.Duration
	for i, l := range lines {
		if clocks && !l.At.Clock.IsZero() {
			last, _ = ClockTime(l.At.Clock).Since(lines[first].At)
		} else if !clocks && l.At.Uptime >= 0 {
			last = l.At.Uptime
		}
		all[i] = dated{l, last}
	}
	slices.SortStableFunc(all, func(a, b dated) int { return cmp.Compare(a.at, b.at) })
	for i, d := range all {
		lines[i] = d.Line
	}
	return lines
}

func hasClock(l Line) bool { return !l.At.Clock.IsZero() }

// clockSince returns the time between two lines by the clock, which does not begin again with each boot.
func clockSince(l, earlier Line) time.Duration {
	elapsed, _ := ClockTime(l.At.Clock).Since(earlier.At)
	// Without years, December after January is a step back into the previous year.
	if l.At.Clock.Year() == 0 && l.At.Clock.Month() == time.December && earlier.At.Clock.Month() == time.January {
		elapsed -= 366 * 24 * time.Hour
	}
	return elapsed
}

// RotationGap is the least step back in time that is taken for the start of an older file.
const RotationGap = 2 * time.Hour

// startupTime is how far from a step of the clock a boot marker may be to count as its cause.
const startupTime = 15 * time.Second

// joinRotated sorts the files of "cat messages messages.1", which has the newest first. It leaves a log
// alone if its parts overlap, or if the clock was wrong from the start of a boot.
func joinRotated(lines []Line) []Line {
	// A part is the lines of one file, lines[from:to]. A step back by more than RotationGap begins a new part.
	type part struct{ from, last, to int } // last is its last line with a time
	var parts []part
	for i, l := range lines {
		n := len(parts) - 1
		switch {
		case !hasClock(l):
			// The line stays in the present part.
		case n >= 0 && (l.At.Clock.Year() == 0) != (lines[parts[n].last].At.Clock.Year() == 0):
			return lines // a time without a year cannot be compared with the others
		case n < 0 || clockSince(l, lines[parts[n].last]) < -RotationGap:
			starts := func(near Line) bool {
				return near.BootMarker() != 0 && (!hasClock(near) || clockSince(near, l).Abs() <= startupTime)
			}
			// A log daemon can write some lines of its own before the kernel's first, so search 32 lines.
			if n >= 0 && slices.ContainsFunc(lines[i-1:min(len(lines), i+32)], starts) {
				return lines
			}
			parts = append(parts, part{i, i, i + 1})
			continue
		default:
			parts[n].last = i
		}
		if n >= 0 {
			parts[n].to = i + 1
		}
	}
	if len(parts) < 2 {
		return lines
	}
	sorted := slices.Clone(lines[:parts[0].from])
	slices.SortStableFunc(parts, func(a, b part) int {
		return cmp.Compare(clockSince(lines[a.from], lines[b.from]), 0)
	})
	for i, p := range parts {
		if i > 0 && clockSince(lines[p.from], lines[parts[i-1].last]) < 0 {
			return lines
		}
		sorted = append(sorted, lines[p.from:p.to]...)
	}
	return sorted
}
