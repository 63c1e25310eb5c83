// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"context"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb"
)

// TestAskPeers: a kernel that does not answer leaves the other nodes unknown, and does not hold up status.
func TestAskPeers(t *testing.T) {
	hangs := make(chan struct{})
	defer close(hangs)
	ctx, stop := context.WithCancel(t.Context())
	c := &libo2cb.ClusterStatus{Nodes: []libo2cb.NodeStatus{{Name: "alpha", Local: true}, {Name: "beta", Number: 2}}}
	answer := askPeers(ctx, c, nil, func(context.Context, libo2cb.PeerOptions) (libo2cb.PeerReport, error) {
		<-hangs
		return libo2cb.PeerReport{}, nil
	})
	stop()
	a := <-answer
	if a.err != nil || len(a.report.Peers) != 1 || a.report.Peers[0].Name != "beta" || a.report.Peers[0].State != libo2cb.PeerUnknown || a.report.Peers[0].Reason == "" {
		t.Errorf("%+v", a)
	}
}

// TestUnattended: a caller that no administrator watches never waits for a dying node, and forms no lock domain of its own.
func TestUnattended(t *testing.T) {
	o := Options{Peers: true, Unattended: true}
	st := libo2cb.Status{Cluster: &libo2cb.ClusterStatus{Nodes: []libo2cb.NodeStatus{{Local: true}, {Number: 1, Connected: new(true)}}}}
	if ask, join := o.peerPolicy(st); !ask || !join {
		t.Errorf("all nodes are connected: %t, %t", ask, join)
	}
	st.Cluster.Nodes[1].Connected = new(false)
	if ask, join := o.peerPolicy(st); !ask || join {
		t.Errorf("a node is not connected: %t, %t", ask, join)
	}
	st.Fencing.Overdue = []int{1}
	if ask, _ := o.peerPolicy(st); ask {
		t.Error("it asks while a node is dying")
	}
}

// TestShared: the verdict within doctor uses the children and the nodes of doctor's own checks.
func TestShared(t *testing.T) {
	outer, done := Options{}.Shared()
	defer done()
	inner, innerDone := outer.Shared()
	innerDone()
	if outer.Disks == nil || inner.Disks != outer.Disks {
		t.Error("the disks are not shared")
	}
	if outer.System.NodeCache == nil || inner.System.NodeCache != outer.System.NodeCache {
		t.Error("the nodes are not shared")
	}
}

// TestUnknownWords: a mistake in the settings is a problem if it switches a protection off.
func TestUnknownWords(t *testing.T) {
	for line, want := range map[string]Word{
		"O2CB_STORAGE_FENCING=auto":     Degraded,
		"O2CB_IF_DECLARED_DEAD=halt":    Degraded,
		"O2CB_FENCE_AFTER=1m":           Degraded,
		"O2CB_FENCE_AFTR=10":            Degraded,
		"O2CB_WATCHDOG_FENCING=1":       Degraded,
		"O2CB_FENCE_RESTART=always":     Healthy,
		"O2CB_STORAGE_FENCING=disabled": Healthy,
		"O2CB_IF_DECLARED_DEAD=no":      Healthy,
		"O2CB_COLOUR=red":               Healthy,
	} {
		f := facts{status: libo2cb.Status{Online: true, Cluster: &libo2cb.ClusterStatus{}}}
		f.readSettings(readNextBoot(fixture.Tree(t, map[string]string{"etc/default/o2cb": "# comment\n" + line + "\n"})))
		c := judge(f)
		if c.Verdict != want || want == Degraded && !strings.Contains(c.Problems[0].Found, "etc/default/o2cb:2: ") {
			t.Errorf("%s: %s, %+v; want %s", line, c.Verdict, c.Problems, want)
		}
	}
}
