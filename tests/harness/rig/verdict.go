// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"fmt"
	"strings"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// problems is a script that prints the problems of the verdict whose text matches a regular expression.
// It needs o2cb_ctl in the node's PATH.
func problems(pattern string) string {
	return fmt.Sprintf(`o2cb_ctl status --json | jq -c '[.problems[] | select(.found | test(%q))]'`, pattern)
}

// AwaitProblem waits until the status of a node has exactly one such problem, and returns its fix.
func AwaitProblem(tb lab.TB, n *lab.Node, pattern string) (fix string) {
	tb.Helper()
	Await(tb, n, "status names the problem", problems(pattern)+` | jq -er 'select(length == 1)[0].fix // empty' >/tmp/problem.fix`, "o2cb_ctl status")
	return strings.TrimSpace(n.MustRun("cat", "/tmp/problem.fix").Stdout)
}

// AwaitRepair waits until the status of a node has no such problem.
func AwaitRepair(tb lab.TB, n *lab.Node, pattern string) {
	tb.Helper()
	Await(tb, n, "the problem is gone", `test "$(`+problems(pattern)+`)" = []`, "o2cb_ctl status")
}

// TypeFix waits for a problem, types its fix on that node, and waits until the problem is gone.
func TypeFix(tb lab.TB, n *lab.Node, pattern string) {
	tb.Helper()
	fix := AwaitProblem(tb, n, pattern)
	if r := n.Shell("{ " + fix + "; } </dev/null >>/tmp/fix.log 2>&1"); r.Status != 0 {
		tb.Fatalf("%s: %s: status %d\n%s", n.Name(), fix, r.Status, n.Shell("cat /tmp/fix.log").Stdout)
	}
	AwaitRepair(tb, n, pattern)
}
