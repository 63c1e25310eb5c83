// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

// TestLongLogs: a log that is too long to keep gets the same verdicts as if it were kept.
func TestLongLogs(t *testing.T) {
	names := []string{"disk lost", "split of three", "paused", "power cut", "reboot in order"}
	for _, name := range names[:seeds.Count(1, len(names))] {
		run := slices.Concat(before, ends[name].log)
		for i := range 5000 {
			at := 11 + float64(i)/11
			run = append(run, testLine{at, "sshd", "Accepted publickey"}, kernelMessage(at, "eth0: dropped a packet"))
		}
		slices.SortStableFunc(run, func(a, b testLine) int { return int(1000 * (a.at - b.at)) })
		for format, log := range map[string]string{
			"dmesg":         console(run) + console(run) + console(before),
			"journalctl":    formats["journalctl"](slices.Concat(run, delayed(600, run), delayed(1200, before))),
			"journalctl -r": formats["journalctl -r"](slices.Concat(run, delayed(600, run), delayed(1200, before))),
		} {
			text, _, err := ReadLog(strings.NewReader(log))
			same := slices.EqualFunc(Explain(text), Explain(log), func(a, b Verdict) bool { return a.Summary == b.Summary })
			if err != nil || len(text) > len(log)/10 || !same {
				t.Errorf("%s, %s: %d of %d bytes, %v, want %v: %v", name, format, len(text), len(log), causes(text), causes(log), err)
			}
		}
	}
}

// TestFloods: no kind of line fills the memory, or hides an end.
func TestFloods(t *testing.T) {
	write := stamped("Jan _2 15:04:05")
	var errors, different []testLine
	for i := range 40_000 {
		errors = append(errors, kernelMessage(float64(i-40_000), ends["disk lost"].log[0].text))
		letters := string([]byte{byte('g' + i%20), byte('g' + i/20%20), byte('g' + i/400%20), byte('g' + i/8000)})
		different = append(different, kernelMessage(600, "BUG: "+letters+strings.Repeat(" ", 200)+"."))
	}
	end := write(slices.Concat(before, ends["disk hangs"].log))
	for name, log := range map[string]string{
		"one letter": strings.Repeat("x\n", 1<<20) + end, "one line": strings.Repeat("x", 8<<20) + "\n" + end, "errors": write(errors) + end,
		"zeros of a crash": "Dec 24 03:00:00 beta cron[1]: x" + strings.Repeat("\x00", 1<<20) + write(ends["disk hangs"].log[1:]),
		"different events": end + write(different),
	} {
		text, _, err := ReadLog(strings.NewReader(log))
		if size := len(text) + lineCost*strings.Count(text, "\n"); err != nil || size > maxFiltered || !slices.Contains(causes(text), Disk) {
			t.Errorf("%s: %d bytes, %v, %v", name, size, causes(text), err)
		}
	}
}

// TestDroppedBoots: the reader says when it has left out the oldest boots, and only then.
func TestDroppedBoots(t *testing.T) {
	boot := "[    0.000000] Linux version 6.1.0\n[  100.000000] " + logline.PanicPrefix + strings.Repeat("x", 2000) + "\n"
	for boots, want := range map[int]int{2500: 0, 8000: 1} {
		text, gaps, err := ReadLog(strings.NewReader(strings.Repeat(boot, boots)))
		if kept := strings.Count(text, logline.PanicPrefix); err != nil || len(gaps) != want || (kept < boots) != (want > 0) {
			t.Errorf("%d of %d boots, gaps %q, %v", kept, boots, gaps, err)
		}
	}
}
