// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
)

// foreign are lines of other programs, which quote the kernel.
var foreign = []testLine{
	{0, "app", timeout}, {0, "app", fences}, {0, "app", "Kernel panic - not syncing: not at all"}, {0, "app", "reboot: Restarting system"},
	{0, "logger", "o2cb: this node resets itself: a joke"}, {0, "kernel", "usb 2-1: USB disconnect, device number 3"}, {0, "sudo", "root : COMMAND=/usr/bin/grep fencing"},
	{0, "kernel", "audit: type=1400 Kernel panic - not syncing: quoted"}, {0, "systemd", "Started o2hbmonitor.service."}, {0, "app", ""},
}

// TestForeignLines: what other programs say about resets changes nothing.
func TestForeignLines(t *testing.T) {
	for name, end := range ends {
		for format, write := range formats {
			var log []testLine
			for _, s := range slices.Concat(before, end.log) {
				log = append(log, s)
				for _, f := range foreign {
					f.at = s.at
					log = append(log, f)
				}
			}
			if v := verdict(t, write(log)); v.Cause != end.cause || !strings.Contains(v.Summary, end.want) {
				t.Errorf("%s, %s: %s: %s", name, format, v.Cause, v.Summary)
			}
		}
	}
}

// TestDoubledLines: some receivers write each line twice.
func TestDoubledLines(t *testing.T) {
	for name, end := range ends {
		for format, write := range formats {
			double := each(write, func(line string) string { return line + line })
			if v := verdict(t, double(slices.Concat(before, end.log))); v.Cause != end.cause || !strings.Contains(v.Summary, end.want) {
				t.Errorf("%s, %s: %s: %s", name, format, v.Cause, v.Summary)
			}
		}
	}
}

// weakerCauses are the causes that may be named where a part of the log is missing. None of them is false: the
// summary of Forced says that the log lacks the shutdown, and sends people to clinit's reasons.
var weakerCauses = map[Cause][]Cause{
	Disk: {Disk, Fence, Silent}, Network: {Network, Fence, Silent}, Paused: {Paused, Fence, Silent}, Panic: {Panic, Silent},
	Clinit: {Clinit, Forced, Silent}, Watchdog: {Watchdog, Forced, Silent}, Reboot: {Reboot, Forced, Silent}, Forced: {Forced, Silent}, Silent: {Silent},
}

// isTrue reports whether a verdict on a damaged log says nothing false.
func isTrue(v Verdict, cause Cause) bool {
	if cause == Paused && v.Cause == Disk {
		return strings.Contains(v.Summary, "or the whole machine was paused")
	}
	return slices.Contains(weakerCauses[cause], v.Cause)
}

// TestCutLogs: a part of a log leads to the same cause or to a weaker word, never to another cause.
func TestCutLogs(t *testing.T) {
	for name, end := range ends {
		for format, write := range formats {
			log := slices.Concat(before, end.log)
			for from := range log {
				for to := from + 1; to <= len(log); to++ {
					text := write(log[from:to])
					all := Explain(text)
					if main, found := MainVerdict(all); found && !isTrue(all[main], end.cause) {
						t.Errorf("%s, %s: %s is not in weakerCauses[%s]: %s\n%s", name, format, all[main].Cause, end.cause, all[main].Summary, text)
					}
				}
			}
		}
	}
}

// TestShuffledLogs: nor does a log whose lines are in any order.
func TestShuffledLogs(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for name, end := range ends {
		for format, write := range formats {
			for range seeds.Count(5, 50) {
				log := slices.Concat(before, end.log)
				random.Shuffle(len(log), func(i, j int) { log[i], log[j] = log[j], log[i] })
				text := write(log)
				if v := verdict(t, text); !isTrue(v, end.cause) {
					t.Errorf("%s, %s: %s is not in weakerCauses[%s]: %s\n%s", name, format, v.Cause, end.cause, v.Summary, text)
				}
			}
		}
	}
}

// requiredPhrases are what a log must have before a cause can be named.
var requiredPhrases = map[Cause][]string{
	Disk: {"Heartbeat write timeout", "hb write hung", "Last ping", "IO Error", "status = -5", "o2quo_disk_timeout", "shutdown, state 8"}, Network: {"idle for", "fencing this node because", "o2quo_make_decision"},
	Watchdog: {"watchdog fencing", "Initiating system reboot"},
	Panic:    {"Kernel panic", "Panic", "Oops"}, Clinit: {own, "reset itself at", "reset this node at"}, Paused: {"hb write hung"}, Fence: {"ocfs2", "all active regions", "fencing this node because", "o2quo_make_decision"},
}

func FuzzExplain(f *testing.F) {
	for _, end := range ends {
		for _, write := range formats {
			f.Add([]byte(write(slices.Concat(before, end.log))))
		}
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		text, _, err := ReadLog(strings.NewReader(string(raw)))
		if err != nil {
			return
		}
		for _, v := range Explain(text) {
			if v.Summary == "" || strings.ContainsFunc(v.Summary, func(r rune) bool { return r == '\n' }) {
				t.Errorf("%q", v.Summary)
			}
			has := func(word string) bool { return strings.Contains(text, word) }
			if evidence := requiredPhrases[v.Cause]; evidence != nil && !slices.ContainsFunc(evidence, has) {
				t.Errorf("%s without a word of it: %s", v.Cause, v.Summary)
			}
		}
	})
}
