// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// failingLines has a group for each mode, whose line fails with a message.
const failingLines = `:::log:DIR/lines
test:a:run:test:echo starting; printf 'no\tMESSAGE\n' >&2; exit 3
wait:a:run:wait:echo no MESSAGE; exit 3
once:a:run:once:echo no MESSAGE; exit 3
respawn:a:run:respawn:echo no MESSAGE; exit 3
`

// failLines runs these groups. It waits until each line has an output in the report, and --wait has said the message.
func failLines(r *rig, output string, message func(group string) string) {
	notices := make(chan string, 1)
	r.client.Notice = func(text string) { notices <- text }
	r.start()
	for _, name := range []string{"test", "wait", "once", "respawn"} {
		do(r.t, r.client.Tell(r.context(), name, "run"))
		eventually(r.t, "the failure of "+name+" has its message", func() bool {
			g := r.group(name)
			if name == "respawn" {
				return g.Cause == "line a ended with status 3: "+message(name)
			}
			return slices.ContainsFunc(g.Lines, func(l LineReport) bool { return l.Status == 3 && l.Output == output })
		})
	}
	for _, name := range []string{"test", "wait"} {
		if state, err := r.client.Wait(r.context(), name, "run"); state != Failed {
			r.t.Fatalf("%s: %s, %v", name, state, err)
		}
		if got := <-notices; got != "group "+name+": line a ended with status 3: "+message(name) {
			r.t.Errorf("--wait says %q", got)
		}
	}
}

func TestFailedLineShowsItsMessage(t *testing.T) {
	t.Parallel()
	failLines(newRig(t, failingLines), "no MESSAGE", func(string) string { return "no MESSAGE" })
}

func TestPrivateTableHidesMessages(t *testing.T) {
	t.Parallel()
	r := newRig(t, failingLines)
	do(t, os.Chmod(r.config.Table, 0o600))
	r.logToFile()
	failLines(r, "", func(name string) string { return "see " + filepath.Join(r.config.Dir, "private", name+".line") })
	if got := r.file("run/private/wait.line"); got != "a: no MESSAGE" {
		t.Errorf("root reads %q", got)
	}
	for _, file := range []string{"log", "run/report.json"} {
		if text := r.file(file); text == "" || strings.Contains(text, "MESSAGE") {
			t.Errorf("%s has:\n%s", file, text)
		}
	}
}

// A line that clinit stops ends with the status of the signal. That is not worth a warning.
func TestStopIsNoFailure(t *testing.T) {
	t.Parallel()
	r := newRig(t, "web:a:run:respawn:exec sleep 1000\nweb:b:stop:wait:exit 3\n")
	r.logToFile()
	r.start()
	r.tell("web", "run", Done)
	r.tell("web", "stop", Failed)
	if log := r.file("log"); strings.Count(log, "ended with status") != 1 || !strings.Contains(log, "ended with status 3") {
		t.Errorf("the log is\n%s", log)
	}
}
