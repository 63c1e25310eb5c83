// SPDX-License-Identifier: Apache-2.0

package guide

import (
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// setupWithInit stands for the numbered steps of SetupPage in a list of pages. SetupPage itself stands for the way without ssh.
const setupWithInit = SetupPage + " with init"

// setupBlocks returns the blocks of one way through SetupPage, in the order in which a reader types them.
func setupBlocks(t *testing.T, way string) []Block {
	t.Helper()
	s, err := ReadSetup()
	if err != nil {
		t.Fatal(err)
	}
	if way != setupWithInit {
		return s.StepsWithoutSSH()
	}
	words, err := Shown(SetupPage, "o2cb_ctl init")
	if err != nil {
		t.Fatal(err)
	}
	// --erase replaces the answer to the question. TestWebGuide in packaging/distributions answers it at a terminal.
	create := s.Init[len(s.Init)-1]
	create.Text = strings.Join(words, " ") + " --erase /dev/sdb1\n"
	return slices.Concat(s.Install, s.Init, []Block{create}, s.Check)
}

// allowLogin lets root of the first node log in to the second. It empties /root.
func allowLogin(c *lab.Cluster) {
	rig.RemoteShell(c.Node(0))
	rig.RemoteShell(c.Node(1))
	rig.Trust(c.Node(0), c.Node(1))
}

// checkSetup compares the output of a block of SetupPage with what the page says about it.
func checkSetup(t *testing.T, n *lab.Node, b Block, printed string) {
	t.Helper()
	switch {
	case strings.HasPrefix(b.Text, "cat ") && printed != "hello\n":
		t.Errorf("%s reads %q, want hello", n.Name(), printed)
	case strings.HasPrefix(b.Text, "o2cb_ctl fence --disk ") && !strings.Contains(printed, " unsupported "):
		t.Errorf("%s does not show the state unsupported for a plain disk:\n%s", n.Name(), printed)
	case strings.HasPrefix(b.Text, "o2cb_ctl status\n"):
		// status waits less than a second for the other nodes, which a busy host can exceed.
		rig.Await(t, n, "the cluster is healthy", `o2cb_ctl status >/tmp/status && head -n 1 /tmp/status | grep -x healthy && grep ' self$' /tmp/status`, "cat /tmp/status")
	}
}
