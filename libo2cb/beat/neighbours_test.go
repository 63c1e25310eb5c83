// SPDX-License-Identifier: Apache-2.0

package beat

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// TestNeighbour reads the block of another node every ten seconds. A number in blocks is the generation
// of a node that writes, a repeated letter that of one that does not, . one that has left, and f one that was fenced.
func TestNeighbour(t *testing.T) {
	begin := time.Unix(1700000000, 0)
	for name, c := range map[string]struct {
		blocks string
		want   string
	}{
		"all is well":                   {"1111111111", ""},
		"it was dead before":            {"xxxxxxxxxx", ""},
		"it stops":                      {"1111xxxxxx", "node-silent"},
		"it stops for a moment":         {"1111xx1111", ""},
		"it comes back from a hang":     {"1111xxxx11", "node-silent node-resumed"},
		"it was reset":                  {"1111xxxx22", "node-silent node-reset"},
		"it was reset at once":          {"1111xx2222", "node-reset"},
		"it leaves":                     {"1111......", "node-left"},
		"it leaves and returns":         {"1111..2222", "node-left"},
		"it leaves between two looks":   {"1111222222", ""},
		"it was silent, then it leaves": {"1111xxxx..", "node-silent node-left"},
		"it is fenced":                  {"1111ffff22", "node-fenced"},
		"it was fenced before":          {"ffffff2222", ""},
		"it joins":                      {"......1111", ""},
		"it was dead, and returns":      {"xxxxxx2222", "node-reset"},
	} {
		var n neighbour
		var region liveness.Region
		var got []string
		slot := volume.Slot{Valid: true, Generation: 1}
		for i, b := range c.blocks {
			at := begin.Add(time.Duration(i) * slowPoll)
			switch b {
			case 'x':
			case 'f':
				slot.Generation, slot.Fence = 0, volume.Fence{Generation: 1}
			case '.':
				slot.Generation = 0
			default:
				slot = volume.Slot{Valid: true, Generation: uint64(b - '0'), Sequence: uint64(at.Unix())}
			}
			region.Observe(1, []volume.Slot{slot}, at, at)
			if what := n.see(region.Blocks[0], at, 25*time.Second); what != noChange {
				got = append(got, string(what))
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// TestMonitorNeighbours: a node that stops is named, with the time of its last heartbeat.
func TestMonitorNeighbours(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatchedDisk()
		w.useDisk()
		w.running.Cluster, w.running.Nodes, w.running.Names = "web", []int{1, 2, 3}, map[int]string{2: "beta"}
		w.disk.alive = []int{1, 2, 3}
		rounds := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(slowPoll) {
				w.round(t.Context())
			}
		}
		rounds(time.Minute)
		w.wantSaid(t)
		w.disk.alive, w.disk.left = []int{1, 2}, []int{3}
		rounds(time.Minute)
		w.wantSaid(t, "info Node 3 has left the heartbeat on /dev/sda1 in order")
		w.disk.alive, w.disk.dead = []int{1}, []int{2}
		stopped := time.Now().Add(-slowPoll).Local().Format(time.DateTime)
		rounds(time.Minute)
		w.wantSaid(t, "warning Node beta has written no heartbeat to /dev/sda1 since "+stopped)
	})
}
