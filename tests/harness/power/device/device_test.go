// SPDX-License-Identifier: Apache-2.0

package device

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

func TestMain(m *testing.M) { lab.Main(m, map[string]func([]string) int{Role: Serve}) }

// Tests of fencing rely on these behaviours: a device that did not lie would let them pass for the wrong reason.
func TestBehaviours(t *testing.T) {
	c := lab.Start(t, lab.Nodes(3))
	caller, victim, other := c.Node(0), c.Node(1), c.Node(2)
	d := New(t, victim, other)
	d.Install(caller)
	step := func(action string, status int, on bool) {
		t.Helper()
		r := caller.RunCommand(lab.Command{Args: []string{"fence_lab"}, Stdin: strings.NewReader(d.File(victim) + "action=" + action + "\n")})
		if r.Status != status || IsOn(victim) != on {
			t.Fatalf("%s: %+v; the node is on: %t", action, r, IsOn(victim))
		}
	}
	step("off", 0, false)
	step("status", 2, false)
	step("on", 0, true)
	d.Set(victim, Lie)
	step("status", 0, true)
	step("off", 0, true)
	step("status", 2, true)
	d.Set(victim, Fail)
	step("status", 0, true)
	step("off", 1, true)
	d.Set(victim, Hang)
	if r := caller.Shell("printf 'action=off\nplug=node1\n' | timeout 1 fence_lab"); r.Status != 124 {
		t.Errorf("it does not hang: %+v", r)
	}
	d.Set(victim, Work)
	d.Miswire(victim, other)
	step("off", 0, true)
	if IsOn(other) || len(d.Calls("on")) != 1 {
		t.Errorf("the other node is on: %t; calls: %v", IsOn(other), d.Calls())
	}
}

func TestRedfish(t *testing.T) {
	c := lab.Start(t, lab.Nodes(3))
	caller, victim := c.Node(0), c.Node(1)
	d := NewRedfish(t, c.Node(2), victim)
	d.Install(caller)
	for _, action := range []string{"off", "on"} {
		r := caller.MustShell("{ sed 1d /etc/ocfs2/fence/node1; echo action=" + action + "; } | fence_redfish")
		if IsOn(victim) != (action == "on") {
			t.Fatalf("%s: %+v", action, r)
		}
	}
}

// The unit tests skip these cases if the agents have not been fetched yet, which is so in a new clone.
func TestMetadataOfDebiansAgents(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "go", "test", "-count=1", "-v", "-run", "^TestDebiansAgents", "./libo2cb/internal/fenceagent")
	cmd.Dir = repo.Path()
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS") {
		t.Errorf("%v\n%s", err, out)
	}
}
