// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

func checkCondensed(t *testing.T, events []Happening, want ...string) {
	t.Helper()
	got := Condense(events)
	if len(got) != len(want) {
		t.Fatalf("%d events, want %d: %v", len(got), len(want), got)
	}
	for i, h := range got {
		if !strings.Contains(h.Text, want[i]) {
			t.Errorf("event %d is %q, want %q", i, h.Text, want[i])
		}
	}
}

// TestCondensePowerCut reads the recorded timeline of a service's first start, a power cut, and the next boot.
func TestCondensePowerCut(t *testing.T) {
	text, err := os.ReadFile("testdata/power-cut.history")
	if err != nil {
		t.Fatal(err)
	}
	var events []Happening
	for line := range strings.Lines(string(text)) {
		fields := strings.SplitN(strings.TrimSpace(line), " ", 3)
		at, err := time.Parse(time.TimeOnly, fields[0])
		if err != nil {
			t.Fatal(err)
		}
		events = append(events, Happening{Time: at, Node: fields[1], Text: fields[2]})
	}
	checkCondensed(t, events, "wants level run", "takes group site", "site is running",
		"beta has written no heartbeat", "has been idle", "node beta is declared dead", "takes group site", "site is running",
		"the machine starts", "online", "beta was reset", "Mounting")
}

func TestCondenseKeepsRecordOfService(t *testing.T) {
	var lines, want []string
	for _, event := range [][2]string{
		{"group web: run DONE", "is running"},
		{"group web is restarted: check:http failed 3 times: status 7", "is restarted"},
		{"group web: run STARTING", ""},
		{"group web: run DONE", "is running"},
		{"web.a.3 ended with status 1", "status 1"},
		{"group web: run FAILED", "FAILED"},
		{"group web leaves this node: it has failed here", "leaves"},
		{"group web: stop DONE", "is stopped"},
		{"group web is this node's", "takes"},
		{"group web: stop DONE", ""},
		{"group web: run STARTING", "STARTING"}, // it hangs
	} {
		lines = append(lines, `clinit|level=info msg="`+event[0]+`"`)
		if event[1] != "" {
			want = append(want, event[1])
		}
	}
	checkCondensed(t, Timeline(peerLogs(logOf(lines...)...)), want...)
}

// Without a death, the same errors are the only record of a network failure.
func TestCondenseKeepsUnexplainedErrors(t *testing.T) {
	log := logOf(lockInUse, betaGone, "(dlm,7,0):dlm_flush_asts:10 ERROR: status = -107", "o2net: Connected to node beta (num 1) at 192.0.2.2:7777")
	checkCondensed(t, Timeline(peerLogs(log...)), "No longer", "-107", "Connected")
}

func TestCondenseFoldsCrashLoop(t *testing.T) {
	messages := []string{"group web: run DONE"}
	for run := range 6 {
		messages = append(messages, fmt.Sprintf("web.a.%d ended with status 1", run), "group web: run STARTING", "group web: run DONE")
	}
	var lines []string
	for _, text := range append(messages, "group web leaves this node: it has failed here") {
		lines = append(lines, `clinit|level=info msg="`+text+`"`)
	}
	events := Timeline(peerLogs(logOf(lines...)...))
	checkCondensed(t, events, "is running", "status 1", "is running", "leaves")
	if times := Condense(events)[1].Times; times != 6 {
		t.Errorf("the crash is counted %d times", times)
	}
}
