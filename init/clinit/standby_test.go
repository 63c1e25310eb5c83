// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// allReport waits until each daemon reports exactly these problems.
func allReport(t *testing.T, all []*rig, want ...string) {
	t.Helper()
	for _, r := range all {
		last := "none"
		eventually(t, fmt.Sprintf("%s reports %q", r.config.node, want), func() bool {
			report, err := ReadReport(r.config)
			_, reasons := report.Health()
			if got := strings.Join(reasons, "\n"); got != last {
				last = got
				t.Logf("%s: %q", r.config.node, reasons)
			}
			return err == nil && slices.Equal(reasons, want)
		})
	}
}

// runOnFirst waits until all nodes know that web runs on the first one. On a busy machine another one can be quicker.
func runOnFirst(t *testing.T, all []*rig) {
	t.Helper()
	where(t, all, "run")
	// A starved node can miss the two seconds for which a move reserves the group.
	eventually(t, "the move succeeds", func() bool { return all[0].client.MoveAndWait(all[0].context(), "web", "node0") == nil })
	for _, r := range all {
		eventually(t, "the group runs on node0", func() bool { return r.group("web").Where() == "running on node0" })
	}
}

// withProgram gives a node a table whose group runs a program that only this node has, or lacks.
func withProgram(t *testing.T, r *rig) (path string, install func()) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "server")
	return path, func() {
		do(t, os.WriteFile(path, []byte("#!/bin/sh\nexec sleep 1000\n"), 0o755))
		do(t, r.client.Reread(r.context()))
	}
}

const preferred = "web:a:run,:respawn:sleep 1000\n:::cluster:web\n:::boot:web=run\n:::prefer:web=node0\n"

// TestStandby: all nodes name what keeps a standby from taking over, until its fix is typed.
func TestStandby(t *testing.T) {
	t.Parallel()
	all := nodes(t, filepath.Join(t.TempDir(), "dlm"), 2, preferred)
	runOnFirst(t, all)
	allReport(t, all)
	for _, r := range all {
		eventually(t, "the standby is known", func() bool {
			g := r.group("web")
			return g.Where() == "running on node0" && slices.Equal(g.Cluster.Standby, []string{"node1"})
		})
	}

	do(t, all[0].client.Drain(all[0].context(), "node1"))
	allReport(t, all, "web has no standby: node1 is drained; fix: clinit undrain node1")
	do(t, all[0].client.Undrain(all[0].context(), "node1"))
	allReport(t, all)

	path, install := withProgram(t, all[1])
	for _, r := range all {
		r.write(preferred + "web:dump:stop,:once:" + path + " --all\n")
		do(t, r.client.Reread(r.context()))
	}
	allReport(t, all, "web has no standby: "+path+" is missing on node1; fix: on node1, install what the line web:dump needs")
	install()
	allReport(t, all)

	all[1].stop(nil)
	allReport(t, all[:1], "web has no standby: node node1 is not there; fix: start node1, and clinit on it")
	all[1].start()
	allReport(t, all)
}

// TestNoStandbyNeeded: a group that is stopped, or limited to one node, is no fault.
func TestNoStandbyNeeded(t *testing.T) {
	t.Parallel()
	all := nodes(t, filepath.Join(t.TempDir(), "dlm"), 2, preferred+":::only:web=node0\nold:a:run,:respawn:/no/such/program\n:::cluster:old\n:::boot:old=stop\n:::only:old=node0\n")
	runOnFirst(t, all)
	allReport(t, all)
	eventually(t, "it is limited", func() bool { c := all[1].group("web").Cluster; return c != nil && c.Limited && c.Standby == nil })
	all[1].stop(nil)
	eventually(t, "the other node is missed", func() bool {
		r, err := ReadReport(all[0].config)
		return err == nil && len(r.Cluster.Missing) == 1
	})
	allReport(t, all[:1])
}

// TestMisspeltStandby: a misspelt node in the setting "only" is not mistaken for a group that is limited to one
// node.
func TestMisspeltStandby(t *testing.T) {
	t.Parallel()
	all := nodes(t, filepath.Join(t.TempDir(), "dlm"), 2, preferred+":::only:web=node0,nodel\n")
	for _, r := range all {
		allReport(t, []*rig{r}, "web has no standby: the setting \"only\" names nodel, which is not a node of the cluster; fix: correct the name in "+r.config.Table+" on all nodes")
	}
	for _, r := range all {
		r.write(preferred + ":::only:web=node0,node1\n")
		do(t, r.client.Reread(r.context()))
	}
	allReport(t, all)
}

// TestRunEndsFailure: a node on which a group has failed is a standby again once the group has run there.
func TestRunEndsFailure(t *testing.T) {
	t.Parallel()
	mount := filepath.Join(t.TempDir(), "dlm")
	all := nodes(t, mount, 2, preferred+"web:b:run,:wait:! mkdir SHARED/failed 2>/dev/null\n")
	var first, second *rig
	eventually(t, "it fails once, and moves", func() bool {
		for i, r := range all {
			if c := r.group("web").Cluster; r.runsAt("run")() && c != nil && len(c.Obstacles) == 1 {
				first, second = all[1-i], r
			}
		}
		return first != nil
	})
	second.stop(nil)
	eventually(t, "it runs where it has failed", first.runsAt("run"))
	second.start()
	allReport(t, all)
	do(t, first.client.MoveTo(first.context(), "web", second.config.node))
	eventually(t, "it has moved", second.runsAt("run"))
	allReport(t, all)
}

// TestReadyNodeFirst: a group skips a preferred node that lacks a program, and still takes it when it is the last one.
func TestReadyNodeFirst(t *testing.T) {
	t.Parallel()
	table := strings.Replace(preferred, "node0", "node0,node1,node2,a,b,c,d,e,f,g,h,i,j,k,l", 1) // each name lengthens the head start of a ready node
	all := nodes(t, filepath.Join(t.TempDir(), "dlm"), 3, table)
	runOnFirst(t, all)
	all[1].write(table + "web:dump:stop,:once:/no/such/program 2>/dev/null\n")
	do(t, all[1].client.Reread(all[1].context()))
	for _, r := range all {
		eventually(t, "only node2 is ready", func() bool {
			c := r.group("web").Cluster
			return c != nil && slices.Equal(c.Standby, []string{"node2"})
		})
	}
	all[0].stop(nil)
	if at := where(t, all[1:], "run") + 1; at != 2 {
		t.Fatalf("the group went to node%d", at)
	}
	if f := all[2].group("web").Cluster.Failover; f != nil {
		t.Errorf("a clean stop counts as the failover %+v", f)
	}
	all[2].stop(nil)
	eventually(t, "the last node tries it", all[1].runsAt("run"))
}

// TestFailedStandby: a node on which a group has failed is no standby until it is cleared. All nodes report the
// failing check, and then the move.
func TestFailedStandby(t *testing.T) {
	t.Parallel()
	mount := filepath.Join(t.TempDir(), "dlm")
	broken := filepath.Join(filepath.Dir(mount), "broken")
	check := func(retries int) string {
		return fmt.Sprintf("%s:::restarts:web=0/1m\n:::check:web=--interval=100ms --retries=%d ! rm %s 2>/dev/null\n", preferred, retries, broken)
	}
	all := nodes(t, mount, 2, check(1))
	runOnFirst(t, all)
	allReport(t, all)
	do(t, os.WriteFile(broken, nil, 0o644))
	eventually(t, "the group has moved", all[1].runsAt("run"))
	for _, r := range all {
		eventually(t, "the failover is known", func() bool {
			c := r.group("web").Cluster
			return c != nil && c.Failover != nil && c.Failover.From == "node0" && strings.HasPrefix(c.Failover.Why, "web has failed on node0: ") &&
				len(c.Obstacles) == 1 && strings.HasSuffix(c.Obstacles[0].Fix, "clinit clear web")
		})
	}
	notice := ""
	wrong := Client{Config: all[1].config, Notice: func(text string) { notice = text }}
	if do(t, wrong.Clear(all[1].context(), "web")); !strings.Contains(notice, "has failed on node0") {
		t.Errorf("clear on the other node says %q", notice)
	}
	do(t, all[0].client.Clear(all[0].context(), "web"))
	allReport(t, all)
	do(t, all[0].client.MoveTo(all[0].context(), "web", "node0"))
	eventually(t, "the group is back", all[0].runsAt("run"))
	if f := all[0].group("web").Cluster.Failover; f != nil {
		t.Errorf("a typed move counts as the failover %+v", f)
	}
}

// TestSameTrouble: a problem that only the owner can see is reported by every node.
func TestSameTrouble(t *testing.T) {
	t.Parallel()
	mount := filepath.Join(t.TempDir(), "dlm")
	all := nodes(t, mount, 2, preferred+":::check:web=--interval=1s --retries=1000 test ! -e SHARED/broken\n")
	runOnFirst(t, all)
	allReport(t, all)
	do(t, os.WriteFile(filepath.Join(filepath.Dir(mount), "broken"), nil, 0o644))
	for _, r := range all {
		eventually(t, "the check is named", func() bool {
			g := r.group("web")
			return g.Health() == Degraded && strings.Contains(g.Why()[0], "check:test has failed")
		})
	}
}

// TestDownEverywhere: a group that fails on all nodes is down, also while a node tries it again.
func TestDownEverywhere(t *testing.T) {
	t.Parallel()
	mount := filepath.Join(t.TempDir(), "dlm")
	all := nodes(t, mount, 2, "web:a:run,:wait:test -e SHARED/hang && exec sleep 1000\n:::cluster:web\n:::boot:web=run\n")
	for _, r := range all {
		eventually(t, "it has failed on both", func() bool {
			g := r.group("web")
			return g.Cluster != nil && len(g.Cluster.Obstacles) == 2 && g.Summary() == "failed"
		})
	}
	do(t, os.WriteFile(filepath.Join(filepath.Dir(mount), "hang"), nil, 0o644))
	for _, r := range all {
		eventually(t, "it is down while it starts", func() bool { g := r.group("web"); return g.Summary() == "starting" && g.Health() == Down })
	}
}
