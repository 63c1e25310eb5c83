// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// delayComparisons has the effect of a high load: each comparison of the nodes times out, although the locks work.
// Only a round of the notifications that waits longer gets an answer.
const delayComparisons = `mkdir -p /run/o2cb
	while :; do
		flock /run/o2cb/peers sh -c 'until pgrep -O 8 -f "notify-roun[d]"; do sleep 1; done'
		while pgrep -f "notify-roun[d]"; do sleep 1; done
	done >/dev/null`

// peersDomain is a shell word for the folder of the lock domain that has the receipt.
const peersDomain = `"$(awk '$3 == "ocfs2_dlmfs" { print $2; exit }' /proc/mounts)/o2cb-peers"`

// TestPowerCut: the node that would send dies, and only one of the other two reports that.
// In make soak, that node is slow, and it also reports the recovery.
func TestPowerCut(t *testing.T) {
	c := lab.Start(t, lab.Nodes(3), lab.Names("alpha", "beta", "gamma"), lab.Disk("data", "192M"))
	alpha, gamma, all := c.Node(0), c.Node(2), c.Nodes()
	url, inbox := startWebhook(t, gamma)
	start := func(nodes []*lab.Node) {
		var starts []*lab.Process
		for _, n := range nodes {
			rig.Equip(t, n)
			n.WriteFile(rig.ConfigPath, []byte(rig.Config(c)), 0o644)
			n.WriteFile("/etc/cltab", []byte(table), 0o644)
			starts = append(starts, n.Start(lab.Command{Args: []string{"sh", "-ec", `
				o2cb_ctl configure --no-start --heartbeat-threshold 7 --idle-timeout-ms 8000 --keepalive-delay-ms 1000
				o2cb_ctl online web; mkdir -p /srv/data; mount -t ocfs2 -o barrier=1 ` + c.Disk(0) + ` /srv/data; o2cb_ctl fence --start
				setsid clinit -d >/tmp/clinit.log 2>&1 </dev/null &`}}))
		}
		for _, p := range starts {
			if r := p.Wait(); r.Status != 0 {
				t.Fatalf("start: %+v", r)
			}
		}
		awaitHealthy(t, all)
	}
	if rig.Soaking() {
		c.Node(1).Start(lab.Command{Args: []string{"sh", "-c", delayComparisons}})
	}
	rig.Format(c)
	start(all)
	for _, n := range all[1:] {
		if r := n.MustRun("o2cb_ctl", "configure", "--notify", url+hookPath); strings.Contains(r.Stdout+r.Stderr, "SECRET") {
			t.Errorf("configure shows the secret: %+v", r)
		}
	}

	// A failed delivery shows in the verdict without its secret, until the fix is typed.
	alpha.WriteFile("/etc/ocfs2/webhook", []byte(url+hookPath+"-mistyped\n"), 0o600)
	failed := alpha.Shell("o2cb_ctl configure --notify file:/etc/ocfs2/webhook --notify-test")
	status := alpha.Shell("o2cb_ctl status; o2cb_ctl status --json").Stdout
	const fix = "o2cb_ctl configure --notify-test"
	if failed.Status != 1 || !strings.Contains(failed.Stderr, "status 404") || !strings.HasPrefix(status, "degraded") ||
		!strings.Contains(status, fix) || strings.Contains(failed.Stderr+status, "SECRET") {
		t.Fatalf("with a wrong URL: %+v\n%s", failed, status)
	}
	alpha.WriteFile("/etc/ocfs2/webhook", []byte(url+hookPath+"\n"), 0o600)
	alpha.MustShell(fix)
	awaitHealthy(t, all[:1])
	r := reader{T: t, inbox: inbox}
	r.expect(all, "healthy", "test message of o2cb from alpha")

	if rig.Soaking() {
		alpha.MustShell("clinit --wait move web beta") // a typed move is no news
	}
	alpha.MustShell(moveToAlpha)
	for _, n := range all {
		rig.Await(t, n, "web is on alpha", `clstat --json | grep -q '"node": *"alpha"'`, "clstat")
		// While a node is missing, the others do not join by themselves.
		rig.Await(t, n, "the node has joined the domain of the receipt", "test -d "+peersDomain, "o2cb_ctl status --details")
	}
	alpha.PowerOff()
	r.expectFailover(all[1:], "cluster web is degraded", "node alpha has stopped writing heartbeats", "group web has moved from alpha to", "fix: ")
	if rig.Soaking() {
		alpha.Boot()
		alpha.MustRun(rig.Tool(t, "o2cb_ctl"), "configure", "--notify", url+hookPath) // the guest has lost its files
		start(all[:1])
		r.expect(all[1:], "healthy", "cluster web is healthy again")
	}

	// A lock that stayed open could not be removed, and would keep the node from leaving the cluster.
	rig.Await(t, gamma, "the lock of the receipt is free", "rm "+peersDomain+"/told", "o2cb_ctl status --details")
}
