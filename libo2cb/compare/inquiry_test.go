// SPDX-License-Identifier: Apache-2.0

package compare

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
)

// compared fills a report in from a reply.
func compared(reply peers.Reply, own peers.Record, numbers ...int) []Peer {
	r := Report{}
	q := &Inquiry{own: own, report: &r, Options: Options{Patience: DefaultPatience}}
	for _, n := range numbers {
		p := Peer{Number: n, State: Unknown}
		q.compare(&p, reply)
		r.Peers = append(r.Peers, p)
	}
	return r.Peers
}

func TestCompareReply(t *testing.T) {
	own := peers.Record{Node: 0, Timing: cluster.Timing{DeadThreshold: 31}}
	block := func(change func(*peers.Record)) []byte {
		r := own
		r.Node = 1
		change(&r)
		b := r.Encode()
		return b[:]
	}
	own.Layout.Mode = cluster.LocalHeartbeat
	reply := peers.Reply{
		Records: map[int][]byte{
			1: block(func(*peers.Record) {}),
			2: block(func(r *peers.Record) { r.Node, r.Timing.DeadThreshold = 2, 61 }),
			3: make([]byte, peers.RecordSize),
			4: []byte("something else"),
			5: block(func(*peers.Record) {}), // belongs to node 1
		},
		Absent: map[int]bool{6: true},
		Errors: map[int]error{7: os.ErrPermission},
	}
	got := compared(reply, own, 1, 2, 3, 4, 5, 6, 7, 8)
	for i, want := range []struct {
		state  State
		reason string
	}{
		{Same, ""}, {Differs, ""}, {Unknown, "lost with a node that died"}, {Unknown, "not a record"},
		{Unknown, "belongs to node 1"}, {Unknown, "not compared yet"}, {Unknown, "permission denied"}, {Unknown, "no answer within 5s"},
	} {
		if got[i].State != want.state || !strings.Contains(got[i].Reason, want.reason) || want.reason == "" && got[i].Reason != "" {
			t.Errorf("node %d: %+v, want %+v", i+1, got[i], want)
		}
	}
	if !slices.Equal(got[1].Differences, []peers.Difference{{Setting: "dead_threshold", Own: "31", Theirs: "61"}}) {
		t.Errorf("node 2: %+v", got[1].Differences)
	}
}
