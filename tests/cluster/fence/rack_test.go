// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/power/device"
)

// rack is a site whose nodes have a fence device, and the default timeouts.
type rack struct {
	*site
	device *device.Device
}

// deadTime is the kernel's default.
const deadTime = 60 * time.Second

// newRack boots some nodes that share two disks. The cluster is not online yet.
func newRack(t *testing.T, nodes int) *rack {
	began := time.Now()
	c := lab.Start(t, lab.Nodes(nodes), lab.Disk("one", "64M"), lab.Disk("two", "64M"))
	s := &site{T: t, lab: c, a: c.Node(0), b: c.Node(1), both: c.Nodes(), began: began, usualTimeouts: true}
	s.install(s.both...)
	return withDevice(s)
}

func withDevice(s *site) *rack {
	r := &rack{s, device.New(s, s.both...)}
	for _, n := range s.both {
		r.device.Install(n)
	}
	return r
}

// mount formats a disk, and mounts it on some nodes.
func (r *rack) mount(disk, folder string, nodes ...*lab.Node) {
	r.Helper()
	r.run(nodes[0], strings.Replace(makeVolume, "-N 2", "-N 3", 1)+disk)
	r.each(nodes, "mkdir -p "+folder+"; mount -t ocfs2 "+disk+" "+folder)
}

// start brings all nodes online with the first volume, and waits until they can fence each other.
func (r *rack) start() {
	r.Helper()
	r.online(false, r.both...)
	r.mount(r.lab.Disk(0), "/srv", r.both...)
	r.awaitReady(r.both...)
}

// awaitReady waits until nodes have checked the devices, and have seen the heartbeats of the others.
func (r *rack) awaitReady(nodes ...*lab.Node) {
	r.Helper()
	for _, n := range nodes {
		r.await(n, strings.Repeat("ready ", len(r.both)-1), func() (states string) {
			for _, d := range r.report(n).Devices {
				states += string(d.State) + " " + d.Problem
			}
			return states
		})
	}
	r.awaitHeartbeats(0, 1, 2)
}

// awaitFenced waits until a survivor reports the fence of a node, and returns the event as a line.
func (r *rack) awaitFenced(survivor, victim *lab.Node) (line string) {
	r.Helper()
	r.await(survivor, "fenced node "+victim.Name(), func() string {
		for _, e := range r.report(survivor).Fenced {
			if e.Node == victim.Name() {
				line = e.String()
			}
		}
		return line
	})
	return line
}

// awaitSuspect waits until a node suspects another one.
func (r *rack) awaitSuspect(n, victim *lab.Node) {
	r.Helper()
	r.await(n, victim.Name(), func() string { return strings.Join(r.report(n).Suspects, " ") })
}

// expectUntouched fails if a node's heartbeat was ended.
func (r *rack) expectUntouched(node int) {
	r.Helper()
	if b := r.block(0, node); b.Generation == 0 {
		r.Fatalf("the heartbeat of node %d has ended: %+v", node, b)
	}
	for _, n := range r.both {
		if device.IsOn(n) && n != r.lab.Node(node) {
			r.run(n, fmt.Sprintf("! dmesg | grep 'Begin replay journal (node %d,'", node))
		}
	}
}

func (r *rack) expectCalls(action string, want int) {
	r.Helper()
	if calls := r.device.Calls(action); len(calls) != want {
		r.Fatalf("%d calls of %s, want %d: %v", len(calls), action, want, calls)
	}
}
