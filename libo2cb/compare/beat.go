// SPDX-License-Identifier: Apache-2.0

package compare

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// beatPatience is how long the disks may take to say what they know of the peers that did
// not answer.
const beatPatience = time.Second

func unanswered(p Peer) bool { return p.State == Unknown }

// beating returns the heartbeat blocks of the peers that did not answer and are alive, by
// node. What the disks do not say in time is left out.
func (q *Inquiry) beating() map[int]volume.Slot {
	found := map[int]volume.Slot{}
	if q.Blocks == nil || q.cluster == nil || !slices.ContainsFunc(q.report.Peers, unanswered) {
		return found
	}
	ctx, cancel := context.WithTimeout(context.Background(), beatPatience)
	defer cancel()
	for _, r := range q.cluster.Regions {
		if r.Device == "" {
			continue
		}
		slots, err := q.Blocks(ctx, r)
		if err != nil {
			continue
		}
		for _, s := range slots {
			by := s // how long the writer may be silent is what may differ
			by.DeadTime = max(s.DeadTime, q.own.Timing.DeadTime())
			if beat.Fresh(by, time.Now()) {
				found[s.Number] = s
			}
		}
	}
	return found
}

// compareBeat compares what a node writes into its block with what this one has. Old
// kernels do not write it.
func (q *Inquiry) compareBeat(p *Peer, s volume.Slot) {
	own, theirs := q.own.Timing.Get(cluster.DeadThreshold), strconv.Itoa(int(s.DeadTime/liveness.Interval))
	if s.DeadTime == 0 || own == "" || own == theirs {
		return
	}
	if p.State == Unknown {
		p.State, p.Reason = Differs, "its heartbeat says so"
	}
	p.Differences = append(p.Differences, peers.Difference{Setting: string(cluster.DeadThreshold), Own: own, Theirs: theirs})
}
