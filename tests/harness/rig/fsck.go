// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"regexp"
	"strings"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

var systemDirectory = regexp.MustCompile(`System Dir Blknum: (\d+)`)

// Damage checks an unmounted volume without changing it. It returns the problems that fsck.ocfs2 prints, or "".
// The exit status is not enough: fsck.ocfs2 exits with 0 even if it leaves problems unrepaired.
func Damage(n *lab.Node, device string) string {
	r := n.Run("fsck.ocfs2", "-fn", device)
	if r.Status != 0 || !strings.Contains(r.Stdout, "All passes succeeded") {
		return "the check did not finish:\n" + r.Stdout + r.Stderr
	}
	var problems strings.Builder
	for line := range strings.Lines(r.Stdout) {
		if strings.HasPrefix(line, "[") && !leftByMkfs(n, device, line) { // each problem begins with its code
			problems.WriteString(line)
		}
	}
	return problems.String()
}

// leftByMkfs reports whether a problem is the missing index of the system directory, which mkfs.ocfs2 never builds.
func leftByMkfs(n *lab.Node, device, problem string) bool {
	rest, found := strings.CutPrefix(problem, "[DX_TREE_MISSING] Directory ")
	if !found {
		return false
	}
	system := systemDirectory.FindStringSubmatch(n.MustRun("debugfs.ocfs2", "-R", "stats", device).Stdout)
	return system != nil && strings.HasPrefix(rest, system[1]+" ")
}

// Undamaged fails the test if [Damage] finds a problem.
func Undamaged(tb lab.TB, n *lab.Node, device string) {
	tb.Helper()
	if problems := Damage(n, device); problems != "" {
		tb.Errorf("fsck.ocfs2 of %s on %s:\n%s", device, n.Name(), problems)
	}
}
