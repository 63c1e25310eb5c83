// SPDX-License-Identifier: Apache-2.0

package power

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file reports the state of the fence devices, and logs the fences of all nodes. It decides nothing.

// Report is the state of a node's fence device.
type Report struct {
	Node         string
	Agent        string // empty if the node's fence file has an error
	State        string // Ready, Unchecked or Failed
	Found        string // why the state is Failed
	Fix          string // set if the network is at fault, and not the device
	LeftOff      string // why the fenced node was not switched on again
	DrillPending bool   // no administrator has switched the running node off with this device yet
	Suspect      bool   // the node looks dead
}

// The states of a fence device.
const (
	Ready     = "ready"
	Unchecked = "unchecked"
	Failed    = "failed"
)

// Reports returns the state of each device, in the order of the nodes' numbers.
func (s *Service) Reports() []Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []Report
	for _, number := range slices.Sorted(maps.Keys(s.peers)) {
		all = append(all, s.peers[number].report())
	}
	return all
}

// report returns the state of the peer's device. The caller holds the service's mutex.
func (p *peer) report() Report {
	r := Report{
		Node:         p.name,
		Agent:        p.Agent,
		LeftOff:      p.state.leftOff,
		DrillPending: p.Err == nil && !p.state.drilled,
		Suspect:      p.state.suspect,
	}
	deviceErr := cmp.Or(p.Err, p.state.err)
	switch {
	case deviceErr != nil:
		r.State = Failed
		r.Found = deviceErr.Error()
	case p.state.found != "":
		r.State = Failed
		r.Found = p.state.found
		r.Fix = p.state.fix
	case p.state.trust == trusted:
		r.State = Ready
	default:
		r.State = Unchecked
	}
	return r
}

// logFences logs each fence of another node once, until ctx ends. It runs with or without a fence device, because it
// learns of a fence from the record that the fence leaves in the node's heartbeat block.
func (s *Service) logFences(ctx context.Context) {
	// One fence writes to all regions of a node, each with another generation.
	type fenceID struct {
		node  int
		by    int
		time  int64
		cause volume.Cause
	}
	loggedFences := map[fenceID]bool{}
	ended := map[uint64]bool{}           // the generations of the heartbeats that a fence has ended
	loggedContinued := map[uint64]bool{} // those of them that were written again

	logBlock := func(c *cluster.Cluster, node int, b liveness.Block) {
		if b.Fenced() {
			ended[b.Fence.Generation] = true
			id := fenceID{node: node, by: b.Fence.By, time: b.Fence.Time, cause: b.Fence.Cause}
			// A fence from before the start of the service can be years old, and is not logged.
			if b.Seen && !loggedFences[id] {
				loggedFences[id] = true
				s.log.Warnf("%s", fenceMessage(c, node, b.Fence))
			}
			return
		}
		// A boot chooses a new generation. So a node that continues an ended heartbeat was never off.
		if b.Beating() && ended[b.Generation] && !loggedContinued[b.Generation] {
			loggedContinued[b.Generation] = true
			s.log.Errorf("%s", logtext.StillWrites.With(host.Name(c, node)))
		}
	}

	for range s.Every(ctx, watch.QuickInterval) {
		s.Look(func(v *watch.View) {
			for _, region := range v.Running {
				for node, b := range region.Blocks {
					if node != v.Me {
						logBlock(v.Cluster, node, b)
					}
				}
			}
		})
	}
}

// Cause returns the word for the cause of a fence.
func Cause(f volume.Fence) string {
	switch f.Cause {
	case volume.Silence:
		return "silence"
	case volume.Command:
		return "command"
	case volume.Confirmed:
		return "confirmed"
	case volume.Watchdog:
		return "watchdog"
	}
	return "unknown"
}

// fenceMessage returns a fence as it appears in the logs.
func fenceMessage(c *cluster.Cluster, node int, f volume.Fence) string {
	how := logtext.HowFenced()[Cause(f)].With(host.Name(c, f.By))
	return logtext.Fenced.With(host.Name(c, node), how)
}
