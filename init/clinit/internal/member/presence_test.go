// SPDX-License-Identifier: Apache-2.0

package member

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// rack returns the members of a cluster that is larger than what one daemon watches. Their probes never get old.
func rack(t *testing.T) (nodes []*testNode) {
	var names []string
	for i := range 2*watchedPeers + 2 {
		names = append(names, fmt.Sprint("n", i))
	}
	c := newCluster(t, names...)
	for _, name := range names {
		n := c.join(name, 0)
		n.PollInterval = time.Hour
		nodes = append(nodes, n)
	}
	for range 2*slowPolls + 2 { // past the notes that each join makes them write again
		for _, n := range nodes {
			n.step()
		}
	}
	return nodes
}

// probedBy returns the nodes whose presence a function probes.
func (n *testNode) probedBy(do func()) (nodes []string) {
	began := time.Now()
	do()
	for node, at := range n.presenceProbed {
		if !at.Before(began) {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

func TestPresencesAreProbedInShares(t *testing.T) {
	n := rack(t)[6]
	step := func() { n.step() }
	if got := n.probedBy(step); !slices.Equal(got, []string{"n0", "n1", "n7"}) {
		t.Errorf("an idle poll probes %q", got)
	}
	n.presenceProbed["n3"] = time.Now().Add(-presencePolls * n.PollInterval)
	n.suspects.set([]string{"n4"})
	if got := n.probedBy(step); !slices.Equal(got, []string{"n0", "n1", "n3", "n4", "n7"}) {
		t.Errorf("with an old probe of n3 and the suspect n4, a poll probes %q", got)
	}
	if got := n.probedBy(func() { n.updatePeers(suspectPeers) }); !slices.Equal(got, []string{"n4"}) {
		t.Errorf("the check of the suspect n4 probes %q", got)
	}
}

// All nodes learn of presences that end without a notification as soon as one node has polled, even if no live daemon
// watches some of them.
func TestLostPresencesAreNoticed(t *testing.T) {
	nodes := rack(t)
	watcher, killed, others := nodes[0], nodes[1:watchedPeers+2], nodes[watchedPeers+2:]
	for _, n := range killed {
		n.crash()
	}
	watcher.step()
	for _, n := range append(others, watcher) {
		n.exchange(Plan{}, earlyPoll)
		if v := n.View(); len(v.Missing()) != len(killed) {
			t.Errorf("%s misses only %q", n.Node, v.Missing())
		}
	}
}

// In a cold start many daemons join, and each reading of a free group asks all nodes.
func TestJoinReadsNoGroup(t *testing.T) {
	c := newCluster(t, "a", "b")
	a := c.join("a", many)
	c.join("b", 0)
	if a.updatePeers(allNodes); len(a.peers) != 1 || a.peersChanged {
		t.Errorf("the peers are %v, and all groups are read again: %t", a.peers, a.peersChanged)
	}
}

// On a busy node, the probe of a dead node's presence can give the same answer as this one.
func TestPresenceWithoutRecordIsConfirmed(t *testing.T) {
	c := newCluster(t, "a", "b")
	a := c.join("a", 0)
	c.join("b", 0)
	h, err := c.domain().Lock(t.Context(), "h.b.info", libo2dlm.Exclusive)
	c.must(err)
	defer h.Release()
	if a.updatePeers(allNodes); len(a.peers) != 0 {
		t.Errorf("one unclear answer adds %v", a.peers)
	}
	if a.updatePeers(duePeers); len(a.peers) != 1 {
		t.Error("the next poll does not add the peer")
	}
}
