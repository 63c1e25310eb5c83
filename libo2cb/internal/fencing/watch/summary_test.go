// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"fmt"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// TestSummary: node 2 joins at second 30 and dies at 60. The disk stalls at 140.
func TestSummary(t *testing.T) {
	r := new(Region)
	v := View{Cluster: &cluster.Cluster{Timing: cluster.DefaultTiming()}, Me: 1, Regions: map[cluster.Region]*Region{{Name: "R"}: r}}
	want := map[int]string{ // beating, late, established
		2: "[] [] []", 28: "[1] [] [1]", 40: "[1 2] [] [1]", 62: "[1 2] [] [1 2]", 66: "[1] [2] [1 2]", 130: "[1] [] [1]", 148: "[] [] [1]",
	}
	slot := func(node, second int) volume.Slot {
		return volume.Slot{Number: node, Node: node, Valid: true, Generation: 7, Sequence: uint64(second), DeadTime: time.Minute}
	}
	for second := 0; second < 150; second += 2 {
		now, slots := time.Unix(int64(second), 0), []volume.Slot{slot(1, min(second, 140))}
		if second >= 30 {
			slots = append(slots, slot(2, min(second, 60)))
		}
		r.Read(1, slots, now, now)
		beating, late := v.Heartbeats(now)
		if got := fmt.Sprint(beating["R"], late["R"], v.Established()); want[second] != "" && got != want[second] {
			t.Errorf("at %d s: %s, want %s", second, got, want[second])
		}
	}
}
