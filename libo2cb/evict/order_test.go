// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// TestStopOrder writes a mount as DEVICE:PATH, in the order in which they were made.
func TestStopOrder(t *testing.T) {
	order := stopOrder{
		{name: "P", device: "private", nodes: 1},
		{name: "A", device: "a", nodes: 3},
		{name: "B", device: "b", nodes: 3},
	}
	for mounted, want := range map[string]string{
		"private:/p a:/a b:/b":         "/p P /b /a",
		"a:/a private:/p b:/b":         "/p P /b /a",
		"a:/a b:/b":                    "P /b /a",
		"a:/a private:/a/p":            "/a/p P /a",
		"private:/p a:/p/a":            "/p/a /p",
		"b:/b private:/p a:/p/a":       "/p/a /p P /b",
		"unknown:/u private:/p a:/a":   "/p P /a A B /u",
		"private:/p private:/q a:/q/a": "/p /q/a /q",
	} {
		var mounts []procfs.Mount
		for word := range strings.FieldsSeq(mounted) {
			device, target, _ := strings.Cut(word, ":")
			mounts = append(mounts, procfs.Mount{Device: device, Target: target})
		}
		var steps []string
		for len(mounts) > 0 {
			next := nextToUnmount(order.leastShared(mounts))
			for _, region := range order.regionsBefore(next, mounts) {
				if !slices.Contains(steps, region) {
					steps = append(steps, region)
				}
			}
			steps = append(steps, next.Target)
			mounts = slices.DeleteFunc(mounts, func(m procfs.Mount) bool { return m.Target == next.Target })
		}
		if got := strings.Join(steps, " "); got != want {
			t.Errorf("%s: %s, want %s", mounted, got, want)
		}
	}
}

// Node 1 has a wrong clock, and has once crashed with the volume "left".
func TestCountNodes(t *testing.T) {
	beats := map[string][]volume.Slot{
		"shared": {{Number: 0, Sequence: 9000}, {Number: 1, Sequence: 500}},
		"second": {{Number: 0, Sequence: 9002}, {Number: 1, Sequence: 502}},
		"left":   {{Number: 0, Sequence: 9001}, {Number: 1, Sequence: 400}},
	}
	for region, want := range map[string]int{"shared": 2, "second": 2, "left": 1, "unreadable": unknownNodes} {
		if got := countNodes(beats, region); got != want {
			t.Errorf("%s has %d nodes, want %d", region, got, want)
		}
	}
}

func TestRankRegions(t *testing.T) {
	running := func(node int) volume.Slot {
		return volume.Slot{Number: node, Sequence: 100, Generation: 7, Valid: true}
	}
	disks := map[string][]volume.Slot{
		"shared":    {running(0), running(1)},
		"unmounted": {running(0), {Number: 1, Sequence: 100, Valid: true}},
		"damaged":   {running(0), {Number: 1, Sequence: 100, Generation: 7}},
	}
	regions := []cluster.Region{{Name: "failed"}, {Name: "shared"}, {Name: "unmounted"}, {Name: "damaged"}, {Name: "hung"}}
	synctest.Test(t, func(t *testing.T) {
		order := on(t.TempDir()).rankRegions(t.Context(), regions, func(r cluster.Region) ([]volume.Slot, error) {
			if r.Name == "hung" {
				<-t.Context().Done()
			}
			if r.Name == "failed" {
				return nil, errors.New("I/O error")
			}
			return disks[r.Name], nil
		})
		var names []string
		for _, r := range order {
			names = append(names, r.name)
		}
		if got, want := strings.Join(names, " "), "unmounted damaged shared failed hung"; got != want {
			t.Errorf("the order is %q, want %q", got, want)
		}
	})
}

// Only the regions of a local heartbeat have an order, and only if there are several.
func TestReadStopOrder(t *testing.T) {
	for _, test := range []struct {
		mode    cluster.HeartbeatMode
		regions []string
		ranked  int
	}{
		{cluster.LocalHeartbeat, []string{"A", "B"}, 2},
		{cluster.LocalHeartbeat, []string{"A"}, 0},
		{cluster.GlobalHeartbeat, []string{"A", "B"}, 0},
	} {
		m := newMachine(t, test.regions...)
		m.cluster.HeartbeatMode = test.mode
		if order, err := m.evictor().readStopOrder(t.Context()); err != nil || len(order) != test.ranked {
			t.Errorf("%+v: %v, %v", test, order, err)
		}
	}
}

// A shared volume in another namespace is not inside the private one, although its path is.
func TestInnerMountOfAnotherNamespace(t *testing.T) {
	order := stopOrder{{name: "P", device: "private", nodes: 1}, {name: "A", device: "a", nodes: 3}}
	mounts := []procfs.Mount{{Device: "private", Target: "/p"}, {Device: "a", Target: "/p/a", Namespace: "mnt:[2]"}}
	if next := nextToUnmount(order.leastShared(mounts)); next.Target != "/p" {
		t.Errorf("%s goes first", next.Target)
	}
}
