// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"strings"
	"sync"
	"testing"

	"github.com/o2cb-go/o2cb/tests/guide"
	"github.com/o2cb-go/o2cb/tests/lab"
	"github.com/o2cb-go/o2cb/tests/rig"
)

const volumeAt = "/srv/data"

// TestInit: one command takes two machines that have only the packages to a shared volume, which is
// there again after a reboot.
func TestInit(t *testing.T) {
	c := lab.Start(t, lab.Nodes(2), lab.Names("alpha", "beta"), lab.Disk("data", "256M"), lab.KeepRoot("256M"),
		lab.BootLimit(patience), lab.RunLimit(patience))
	alpha, beta := c.Node(0), c.Node(1)
	inParallel(c.Nodes(), func(n *lab.Node) {
		prepare(t, n)
		n.MustRun("rm", "/etc/default/o2cb")
		install(t, n, ourDeb(t))
		n.MustRun("sync")
		n.PowerOff()
		bootUp(t, systemd, n)
		rig.RemoteShell(n)
	})
	rig.Trust(alpha, beta)
	command, err := guide.Shown("../..", "docs/guide.md", "o2cb_ctl init", "/dev/sdb1", c.Disk(0))
	if err != nil {
		t.Fatal(err)
	}

	if r := alpha.Run(command[0], command[1:]...); r.Status != 1 || !strings.Contains(r.Stderr, "--erase "+c.Disk(0)) {
		t.Errorf("without a consent: %d, %s%s", r.Status, r.Stdout, r.Stderr)
	}
	for _, n := range c.Nodes() {
		if r := n.Shell("ls /etc/ocfs2/cluster.conf || blkid " + c.Disk(0)); r.Status == 0 {
			t.Errorf("without a consent %s has %s", n.Name(), r.Stdout)
		}
	}
	// Each line with the seconds until it came.
	r := alpha.Run("bash", "-c", "set -o pipefail; "+strings.Join(command, " ")+" --erase "+c.Disk(0)+
		` | while IFS= read -r line; do echo "$SECONDS s  $line"; done`)
	if r.Status != 0 {
		t.Fatalf("init: %d, %s%s", r.Status, r.Stdout, r.Stderr)
	}
	t.Log("\n" + r.Stdout)
	alpha.WriteFile(volumeAt+"/greeting", []byte("hello"), 0o644)
	if got := beta.MustRun("cat", volumeAt+"/greeting").Stdout; got != "hello" {
		t.Errorf("beta reads %q", got)
	}

	// The same line, from the shell's history.
	if r := alpha.Run(command[0], append(command[1:], "--erase", c.Disk(0))...); r.Status != 0 || strings.Contains(r.Stdout, "Plan") {
		t.Errorf("the same once more: %d, %s%s", r.Status, r.Stdout, r.Stderr)
	}
	rebooted := []*lab.Node{beta} // which init has only reached over ssh
	if rig.Soaking() {
		rebooted = c.Nodes()
	}
	inParallel(rebooted, func(n *lab.Node) {
		goOff(t, n, systemd.reboot)
		bootUp(t, systemd, n)
		if got := n.MustRun("cat", volumeAt+"/greeting").Stdout; got != "hello" {
			t.Errorf("after a reboot %s reads %q", n.Name(), got)
		}
	})
}

func inParallel(nodes []*lab.Node, do func(*lab.Node)) {
	var wait sync.WaitGroup
	for _, n := range nodes {
		wait.Go(func() { do(n) })
	}
	wait.Wait()
}
