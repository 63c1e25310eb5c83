// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	epoch    = 1798000000
	kernel   = "_TRANSPORT=kernel\nSYSLOG_IDENTIFIER=kernel\nMESSAGE="
	firewall = kernel + "[UFW BLOCK] IN=eth0 OUT= SRC=192.0.2.9"
)

func program(uid int, name string) string {
	return fmt.Sprintf("_TRANSPORT=syslog\n_UID=%d\n_PID=7\nSYSLOG_IDENTIFIER=%s\nMESSAGE=", uid, name)
}

// realJournal returns the root of a machine whose journal has one entry a second.
func realJournal(t *testing.T, entries ...string) (root string) {
	t.Helper()
	root = makeRoot(t, map[string]string{"etc/machine-id": machineID + "\n", "var/log/journal/" + machineID + "/.keep": ""})
	writeJournal(t, filepath.Join(root, "var/log/journal", machineID, "system.journal"), machineID, epoch, entries)
	return root
}

const machineID = "0123456789abcdef0123456789abcdef"

func writeJournal(t *testing.T, path, boot string, begin int, entries []string) {
	t.Helper()
	t.Setenv("PATH", os.Getenv("PATH")+":/lib/systemd")
	writer, err := exec.LookPath("systemd-journal-remote")
	if err != nil {
		t.Skip("needs systemd-journal-remote")
	}
	var text strings.Builder
	for i, entry := range entries {
		fmt.Fprintf(&text, "__REALTIME_TIMESTAMP=%d000000\n__MONOTONIC_TIMESTAMP=%d000000\n_BOOT_ID=%s\n_HOSTNAME=beta\n%s\n\n", begin+i, i+1, boot, entry)
	}
	cmd := exec.Command(writer, "--output="+path, "-")
	cmd.Stdin = strings.NewReader(text.String())
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// TestTornEntry: a power cut has left the last entry of the previous boot without its boot ID.
func TestTornEntry(t *testing.T) {
	const fromKernel = "_TRANSPORT=kernel\nSYSLOG_IDENTIFIER=kernel\nMESSAGE="
	root := realJournal(t, fromKernel+"Linux version 6.1")
	path, boot := filepath.Join(root, "var/log/journal", machineID, "earlier.journal"), bytes.Repeat([]byte{0x5a}, 16)
	writeJournal(t, path, hex.EncodeToString(boot), epoch-100, []string{fromKernel + "o2dlm: before the cut", fromKernel + "torn"})
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	clear(data[bytes.LastIndex(data, boot):][:len(boot)])
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	text, err := readBoots(t.Context(), root, new([]string))
	if err != nil || strings.Count(text, "before the cut") != 1 {
		t.Errorf("%v:\n%s", err, text)
	}
}

// TestTornFile: a power cut has interrupted the writing of the previous boot's journal.
func TestTornFile(t *testing.T) {
	root := realJournal(t, kernel+"Linux version 6.1")
	var entries []string
	sources := []string{kernel, program(0, "clinit"), program(0, "systemd")}
	for i := range 60 {
		entries = append(entries, fmt.Sprintf("%sentry %d.", sources[i%len(sources)], i))
	}
	path := filepath.Join(root, "var/log/journal", machineID, "earlier.journal")
	writeJournal(t, path, strings.Repeat("5a", 16), epoch-200, entries)
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	read := func(data []byte) (text string, gaps []string) {
		if err = os.WriteFile(path, data, 0o600); err == nil {
			text, err = readBoots(t.Context(), root, &gaps)
		}
		if err != nil {
			t.Fatal(err)
		}
		return text, gaps
	}
	for lost := 20; lost > 12; lost-- {
		clear(data[bytes.Index(data, fmt.Appendf(nil, "entry %d.", lost)):])
		if text, _ := read(data); strings.Count(text, "entry 1.") != 1 {
			t.Errorf("with zeros from entry %d on, the earlier boot is missing:\n%s", lost, text)
		}
	}
	if _, gaps := read(data[:len(data)/2]); !strings.Contains(strings.Join(gaps, "\n"), "earlier.journal") {
		t.Errorf("the gaps do not name the truncated file: %q", gaps)
	}
}

// TestTornIndex: a power cut has lost the first message of a program, which the index already lists.
// Every reader still returns each message before it once.
func TestTornIndex(t *testing.T) {
	root := realJournal(t, kernel+"Linux version 6.1")
	entries := []string{program(1000, "clinit") + "forged", program(0, "cron") + "unrelated"}
	for i := range 60 {
		entries = append(entries, fmt.Sprintf("%so2net: entry %d.", kernel, i))
	}
	path := filepath.Join(root, "var/log/journal", machineID, "earlier.journal")
	writeJournal(t, path, strings.Repeat("5a", 16), epoch-200, append(entries, program(0, "clinit")+"lost", program(0, "clnbd")+"lost"))
	data, err := os.ReadFile(path)
	if err != nil || isTorn(path) {
		t.Fatalf("the whole file is unreadable or counts as torn: %v", err)
	}
	for kept := 59; kept > 0; kept -= 14 {
		clear(data[bytes.Index(data, fmt.Appendf(nil, "entry %d.", kept)):])
		if err := errors.Join(os.WriteFile(path, data, 0o600), os.Chtimes(path, time.Time{}, time.Unix(epoch, 0))); err != nil {
			t.Fatal(err)
		}
		machine, err1 := Machine(t.Context(), root)
		around, err2 := Around(t.Context(), root, time.Unix(epoch-150, 0))
		since, err3 := Since(t.Context(), root, time.Unix(epoch-200, 0))
		if err := errors.Join(err1, err2, err3); err != nil {
			t.Fatal(err)
		}
		for reader, text := range map[string]string{"Machine": machine.Journal, "Around": around.Journal, "Since": since.Journal} {
			if got := strings.Count(text, "o2net: entry"); got != kept {
				t.Errorf("%s returns %d of %d messages", reader, got, kept)
			}
			expect(t, text, map[string]bool{"forged": false, "unrelated": false})
		}
	}
}

func expect(t *testing.T, text string, want map[string]bool) {
	t.Helper()
	for part, present := range want {
		if strings.Contains(text, part) != present {
			t.Errorf("%q present: %v, want %v", part, !present, present)
		}
	}
}

// TestFlood: lines of no interest displace no event, and an ordinary user cannot add one.
func TestFlood(t *testing.T) {
	entries := []string{kernel + "o2net: oldest", kernel + "(ls,7,0):ocfs2_read_blocks:1 ERROR: status = -5", kernel + "o2dlm: Begin recovery"}
	for range maxEvents + 100 {
		entries = append(entries, firewall)
	}
	root := realJournal(t, append(entries, kernel+"o2net: newest", program(0, "watchdog-mux")+"client watchdog expired",
		program(0, "o2cb_ctl")+"ann changed the cluster with x: y", program(65534, "o2cb_ctl")+"forged changed the cluster with x: y",
		program(1000, "sbd")+"forged", program(1000, "kernel")+"Kernel panic - not syncing: forged")...)
	want := map[string]bool{"oldest": true, "ocfs2_read_blocks": true, "Begin recovery": true, "newest": true, "ann changed": true, "forged": false}
	view, err := Since(t.Context(), root, time.Unix(epoch, 0))
	if err != nil || len(view.Gaps) > 0 {
		t.Errorf("%q, %v", view.Gaps, err)
	}
	expect(t, view.Journal, want)
	m, err := Machine(t.Context(), root)
	if err != nil {
		t.Fatal(err)
	}
	want["client watchdog expired"], want["the last entry of this boot"] = true, true
	expect(t, m.Journal, want)
}

// TestJournalGaps: a short journal and a damaged file are reported, and a quiet hour is not filled from syslog.
func TestJournalGaps(t *testing.T) {
	root := realJournal(t, kernel+"o2net: first")
	for name, text := range map[string]string{"syslog": "2100-01-01T00:00:00+00:00 beta o2cb: forged\n", "journal/0123456789abcdef0123456789abcdef/system@1.journal": "x"} {
		if err := os.WriteFile(filepath.Join(root, "var/log", name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	view, err := Since(t.Context(), root, time.Unix(epoch-60, 0))
	if err != nil {
		t.Fatal(err)
	}
	expect(t, strings.Join(view.Gaps, "\n"), map[string]bool{"its journal begins at ": true, "system@1.journal": true})
	if view, err = Since(t.Context(), root, time.Unix(epoch+60, 0)); err != nil || view.Journal != "" {
		t.Errorf("%q, %v", view.Journal, err)
	}
}

// TestSyslogGaps: the rotated file is read, the newest events are kept, and the rest is counted.
func TestSyslogGaps(t *testing.T) {
	t.Setenv("PATH", t.TempDir()) // without journalctl
	const at = "2026-12-24T04:00:00+00:00 beta kernel: "
	view, err := Since(t.Context(), makeRoot(t, map[string]string{
		"var/log/messages.1": strings.Repeat(at+"o2net: dropped\n", 2) + at + "o2net: rotated\n",
		"var/log/messages":   strings.Repeat(at+"o2net: x\n"+at+"usb 1-1: new device\n", maxEvents-1),
	}), time.Unix(epoch, 0))
	if err != nil {
		t.Fatal(err)
	}
	expect(t, view.Journal, map[string]bool{"rotated": true, "dropped": false, "usb": false})
	expect(t, strings.Join(view.Gaps, "\n"), map[string]bool{"2 events before ": true, "messages begins at ": true, "any user": true})
	if _, err := Since(t.Context(), t.TempDir(), time.Unix(epoch, 0)); err == nil {
		t.Error("a machine without a log has an empty history")
	}
}

// TestFloodEndsSearch: a search that a limit has ended is reported, in the journal and in syslog.
func TestFloodEndsSearch(t *testing.T) {
	t.Run("syslog", func(t *testing.T) {
		t.Setenv("PATH", t.TempDir()) // without journalctl
		for size, want := range map[int]int{maxSyslogBytes: 0, maxSyslogBytes + 1: 1} {
			m, err := Machine(t.Context(), makeRoot(t, map[string]string{"var/log/messages": strings.Repeat("\n", size)}))
			if err != nil || len(m.Gaps) != want {
				t.Errorf("%d bytes: %q, %v", size, m.Gaps, err)
			}
		}
	})
	m, err := Machine(t.Context(), realJournal(t, slices.Repeat([]string{kernel + "o2net: x"}, 2*maxLines+1)...))
	if err != nil {
		t.Fatal(err)
	}
	expect(t, strings.Join(m.Gaps, "\n"), map[string]bool{"journalctl --boot=0 | o2cb_ctl why --log -": true})
}

// TestSyslogFile: of several logs, the one with the errors is read.
func TestSyslogFile(t *testing.T) {
	for name, test := range map[string]struct {
		ages map[string]time.Duration
		want string
	}{
		"Debian":             {map[string]time.Duration{"messages": 0, "syslog": 0, "kern.log": 0}, "syslog"},
		"a quiet kernel":     {map[string]time.Duration{"messages": 0, "syslog": time.Second, "kern.log": time.Hour}, "syslog"},
		"an unused messages": {map[string]time.Duration{"messages": time.Hour, "syslog": 0, "kern.log": 0}, "syslog"},
		"an unused syslog":   {map[string]time.Duration{"messages": 0, "syslog": time.Hour, "kern.log": time.Hour}, "messages"},
		"Red Hat":            {map[string]time.Duration{"messages": 0}, "messages"},
		"only the kernel":    {map[string]time.Duration{"kern.log": 0}, "kern.log"},
	} {
		root := t.TempDir()
		if err := os.MkdirAll(filepath.Join(root, "var/log"), 0o755); err != nil {
			t.Fatal(err)
		}
		for file, age := range test.ages {
			path := filepath.Join(root, "var/log", file)
			if err := os.WriteFile(path, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			if err := os.Chtimes(path, time.Time{}, time.Now().Add(-age)); err != nil {
				t.Fatal(err)
			}
		}
		if got := syslogFile(root); got != "/var/log/"+test.want {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}
