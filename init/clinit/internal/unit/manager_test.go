// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"os/exec"
	"testing"
	"time"

	"github.com/sirupsen/logrus/hooks/test"

	"github.com/o2cb-go/o2cb/init/clinit/internal/process"
)

// TestSleep: the sleep between two polls ends when the main process exits, and when the unit is to stop.
func TestSleep(t *testing.T) {
	const forever = time.Hour
	server := exec.Command("sleep", "1000000")
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	r := newRun(process.ID{}, "server.service", nil)
	r.watchMainPID(server.Process.Pid)
	r.watchMainPID(server.Process.Pid) // each poll repeats the call
	if err := server.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	r.sleep(forever)
	_ = server.Wait() // it was killed
	r.woken = time.Time{}
	r.wakeUp()
	r.wakeUp() // nothing waits yet
	r.sleep(forever)
}

// emptied hears only the end of a stop.
type emptied struct {
	process.Events
	heard chan process.ID
}

func (e emptied) Emptied(id process.ID) { e.heard <- id }

// TestStopLeavesAnotherRunsUnit: cleaning up for one group must not stop the unit that another one runs.
func TestStopLeavesAnotherRunsUnit(t *testing.T) {
	log, logged := test.NewNullLogger()
	m := New(log)
	running := newRun(process.ID{Group: "web", Number: 1}, "o2cb-test.service", nil)
	m.runs[running.id] = running
	events, id := emptied{heard: make(chan process.ID)}, process.ID{Group: "db", Number: 2}
	m.Stop(id, running.name, false, events)
	if got := <-events.heard; got != id || running.stopping || len(logged.AllEntries()) > 0 {
		t.Errorf("emptied %v, stopping %v, log %v", got, running.stopping, logged.AllEntries())
	}
}
