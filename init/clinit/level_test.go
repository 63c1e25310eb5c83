// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"errors"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// TestCheckLevel: a misspelt level does nothing, and an unused one stops the group and says so.
func TestCheckLevel(t *testing.T) {
	table, _ := cltab.Parse("cltab", "web:a:run,test:respawn:x\nweb:b:12:once:x\nweb:c:plan:off:\n:::address:web=192.0.2.9/24@eth0")
	for _, c := range []struct{ level, notice, refusal string }{
		{"run", "", ""}, {"1", "", ""}, {"12", "", ""}, {"plan", "", ""}, {"stop", "", ""},
		{"0", "all of the group stops", ""}, {"off", "it has run, test, 12, 1, 2, plan", ""}, {"halt", "stops", ""},
		{"rnu", "", "clinit web run?"}, {"RUN", "", "clinit web run?"}, {"plna", "", "clinit web plan?"},
		{"restart", "", "clinit web restart"}, {"statsu", "", "clinit web status"}, {"start", "", "clinit web LEVEL"}, {"reload", "", "clinit web restart"},
		{"freeze", "", "clinit freeze web?"}, {"move", "", "clinit move web?"}, {"thwa", "", "clinit thaw web?"}, {"chek", "", "clinit check?"}, {"help", "", "clinit help?"},
	} {
		notice, err := checkLevel("web", table.Group("web"), c.level)
		if (err != nil) != (c.refusal != "") || err != nil && !strings.Contains(err.Error(), c.refusal) || (notice != "") != (c.notice != "") || !strings.Contains(notice, c.notice) {
			t.Errorf("%s: %q, %v", c.level, notice, err)
		}
	}
}

// TestStrayLevel: clstat says when a group is stopped by a level that its table does not have.
func TestStrayLevel(t *testing.T) {
	table, _ := cltab.Parse("cltab", "web:a:run:respawn:x")
	for level, want := range map[string]bool{"run": false, "stop": false, "999": false, "": false, "rnu": true, "halt": true} {
		if got := strayLevel("web", table.Group("web"), level); (got != "") != want {
			t.Errorf("%s: %q", level, got)
		}
	}
}

// TestEmptied: a table that has lost its lines stops nothing, and the next daemon leaves the groups
// running too.
func TestEmptied(t *testing.T) {
	t.Parallel()
	r := newRig(t, "web:a:run:respawn:echo $$ > DIR/pid; exec sleep 1000")
	r.start()
	r.tell("web", "run", Done)
	r.await("pid", "")
	pid := r.file("pid")
	r.write("# nothing is left\n")
	for range 2 {
		if err := r.client.Reread(r.context()); !errors.As(err, new(*TableError)) || !strings.Contains(err.Error(), "clinit -k") {
			t.Errorf("an emptied table: %v", err)
		}
		if state, err := r.client.Wait(r.context(), "web", "run"); state != Done || err != nil || r.file("pid") != pid {
			t.Errorf("web is %s, %v, process %s and before %s", state, err, r.file("pid"), pid)
		}
		r.stop(ErrLeave)
		r.start()
	}
	// A group that was stopped can go.
	r.write("web:a:run:respawn:exec sleep 1000")
	r.tell("web", "stop", Done)
	r.write("")
	if err := r.client.Reread(r.context()); err != nil {
		t.Error(err)
	}
}
