// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/watch"
)

// watched is a cluster in which g0 has a volume and an address, and prefers node0. g1 runs with it.
type watched struct {
	*admin
	group  string               // the group that has the faults
	faults [maxNodes]watch.Kind // by node
	older  [maxNodes]bool       // its daemon does not watch
	told   map[*daemon]watch.Kind
}

func newWatched(t *testing.T, seed uint64, nodes int) *watched {
	const settings = ":::address:g0=192.0.2.80/24@eth0\n:::prefer:g0=node0,node1\n:::failback:g0=yes\n:::with:g1=g0\n"
	return &watched{admin: newAdmin(t, seed, nodes, settings), group: "g0", told: make(map[*daemon]watch.Kind)}
}

func (w *watched) state(kind watch.Kind) watch.State {
	s := watch.State{Mounts: map[string][]watch.Mount{w.group: {{Path: "/srv", ID: 1}}}, VolumeFaults: map[string][]watch.Fault{}, LinkFaults: map[string][]watch.Fault{}}
	switch kind {
	case watch.LinkDown, watch.NoLink:
		s.LinkFaults[w.group] = []watch.Fault{{Kind: kind, Subject: "eth0"}}
	case watch.Unmounted, watch.Covered:
		s.Mounts = nil
		fallthrough
	case watch.ReadOnly:
		s.VolumeFaults[w.group] = []watch.Fault{{Kind: kind, Subject: "/srv"}}
	}
	return s
}

// with lets time pass while the first nodes have these faults.
func (w *watched) with(length time.Duration, faults ...watch.Kind) {
	w.t.Helper()
	w.faults = [maxNodes]watch.Kind{}
	copy(w.faults[:], faults)
	for range length / time.Second {
		for i := range w.nodes {
			if n := &w.nodes[i]; n.up && n.daemon == nil && w.now >= n.startsAt {
				w.startDaemon(n) // a real one has read the links when its standby checks end
			}
			d, kind := w.nodes[i].daemon, w.faults[i]
			if last, told := w.told[d]; d != nil && !w.older[i] && (!told || last != kind) {
				w.told[d] = kind
				d.post(func() { d.placement.SetMachine(w.state(kind)) })
			}
		}
		w.pass(w.t, time.Second)
	}
}

// expectOn checks where g0 and g1 run; -1 is nowhere.
func (w *watched) expectOn(node int) {
	w.t.Helper()
	if w.runs(0) != node || w.runs(1) != node {
		w.t.Fatalf("with the faults %v, the groups run on %d and %d, want %d", w.faults, w.runs(0), w.runs(1), node)
	}
}

// expectUntouched checks that neither group stops during do.
func (w *watched) expectUntouched(do func()) {
	w.t.Helper()
	before := w.starts()
	do()
	if after := w.starts(); after[0] != before[0] || after[1] != before[1] {
		w.t.Fatalf("the groups ran on %q, and now on %q", before, w.starts())
	}
}

// expectRecovery ends all faults, and checks that no command is needed.
func (w *watched) expectRecovery() {
	w.t.Helper()
	w.with(longestMove)
	w.expectAll("the end of the faults")
	for i := range w.nodes {
		d := w.nodes[i].daemon
		if _, blocked := d.placement.Standby("g0"); len(blocked) > 0 || d.placement.Outcome(d.here(0)).Trouble != "" {
			w.t.Fatalf("node%d reports %v and %+v", i, blocked, d.placement.Outcome(d.here(0)))
		}
		if holds := len(d.placement.BusyMounts()) > 0; holds != (w.runs(0) == i) {
			w.t.Fatalf("node%d holds the volume: %t", i, holds)
		}
	}
}

func TestLastingFaultMovesGroup(t *testing.T) {
	for kind := watch.Unmounted; kind <= watch.NoLink; kind++ {
		for _, name := range []string{"g0", "g1"} {
			w := newWatched(t, uint64(kind), 3)
			w.group = name
			w.with(time.Second)
			w.expectOn(0)
			w.with(longestMove, kind, watch.LinkDown)
			w.expectOn(2)
			w.expectUntouched(w.expectRecovery)
		}
	}
}

func TestVolumeAndLinkFaults(t *testing.T) {
	const down = watch.LinkDown
	for name, play := range map[string]func(*watched){
		"flaps that remove the address": func(w *watched) {
			w.expectUntouched(func() {
				for range 20 {
					w.nodes[0].has[0].address = false
					w.with(8*time.Second, down)
					w.with(15 * time.Second)
				}
			})
			if crashes := w.nodes[0].daemon.here(0).Crashes; crashes > 0 || !w.nodes[0].has[0].address {
				w.t.Errorf("%d restarts; it has the address: %t", crashes, w.nodes[0].has[0].address)
			}
		},
		"a program keeps removing the address": func(w *watched) {
			for range 10 * 60 {
				w.nodes[0].has[0].address = false
				w.with(time.Second)
				if w.runs(0) > 0 {
					w.with(5 * time.Minute) // until node0 is a standby again
					return
				}
			}
			w.t.Error("the group has not moved")
		},
		"a switch reboots": func(w *watched) {
			w.expectUntouched(func() {
				w.with(10*time.Minute, down, down)
				if d := w.nodes[1].daemon; d.placement.Outcome(d.here(0)).Trouble == "" {
					w.t.Error("the standby reports nothing")
				}
				w.with(5*time.Second, down)
				w.with(time.Minute)
			})
		},
		"a stall": func(w *watched) {
			w.nodes[0].daemon.placement.SetStall("the network is silent")
			w.expectUntouched(func() { w.with(time.Minute, down) })
			w.nodes[0].daemon.placement.SetStall("")
		},
		"an older standby": func(w *watched) {
			w.older[1] = true
			w.killDaemon(&w.nodes[1], time.Second)
			w.with(time.Minute)
			w.expectUntouched(func() { w.with(longestMove, down) })
		},
		"a freeze": func(w *watched) {
			w.runCommand(0, 0, "freeze g0", func(x *decide.DesiredState) { x.Frozen = true })
			w.expectUntouched(func() {
				w.with(time.Minute, down)
				w.with(time.Minute, watch.Unmounted)
			})
			w.runCommand(0, 0, "thaw g0", func(x *decide.DesiredState) { x.Frozen = false })
			w.with(longestMove, watch.Unmounted)
			w.expectOn(1)
		},
		"an unmount between two daemons": func(w *watched) {
			w.killDaemon(&w.nodes[0], 5*time.Second)
			w.with(longestMove, watch.Unmounted)
			w.expectOn(1)
		},
		"no node has the volume": func(w *watched) {
			w.with(longestMove, watch.Unmounted, watch.Covered)
			w.expectOn(-1)
		},
		"a new volume in fstab": func(w *watched) {
			s := w.state(0)
			s.VolumeFaults["g0"] = []watch.Fault{{Kind: watch.Unmounted, Subject: "/new"}}
			w.nodes[0].daemon.placement.SetMachine(s)
			w.expectUntouched(func() { w.with(longestMove) })
		},
		"a move, a drain and a failback": func(w *watched) {
			w.powerOff(0, "a power cut", 5*time.Minute)
			w.with(5*time.Minute, down)
			w.expectUntouched(func() { w.with(5*time.Minute, down) })
			w.expectOn(1)
			if w.moveTo(1, 0, 0) || w.drainSafely(1, 1) {
				w.t.Error("a command has chosen the node without a link")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWatched(t, 1, 2)
			w.with(5 * time.Second)
			w.expectOn(0)
			play(w)
			w.expectRecovery()
		})
	}
}

// A group has left a passing fault for a node on which it cannot work, and so cannot be cured.
func TestReturnFromUnfitNode(t *testing.T) {
	t.Run("no link", func(t *testing.T) {
		w := newWatched(t, 1, 2)
		o := &ordinary{admin: w.admin}
		w.with(time.Minute, 0, watch.LinkDown)
		o.strike(groupFaults{exits: true})
		w.with(2*time.Minute, 0, watch.LinkDown)
		o.strike(groupFaults{})
		w.with(longestMove, 0, watch.LinkDown)
		w.expectOn(0)
	})
	t.Run("no local group", func(t *testing.T) {
		o := newOrdinary(t, 1, 2, withCheck+":::after:g0=g3\n")
		o.strike(groupFaults{exits: true})
		o.wait(2 * time.Minute)
		o.strike(groupFaults{})
		o.nodes[1-o.home].ailments[localGroup].wrong = failingCheck
		if o.wait(longestMove); o.runs(0) != o.home {
			t.Errorf("it runs on %d, want %d", o.runs(0), o.home)
		}
	})
}
