// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/klog"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// What a node writes to the disk now outweighs what the kernel logged of it before.
func TestPeersFromTheDisk(t *testing.T) {
	logged := fmt.Sprintf("5,1,%d,-;(o2hb-1,9,0):o2hb_check_slot:1 ERROR: Node 1 on device ubda has a dead count of 14000 ms, but our count is 62000 ms.\n",
		(klog.Now() - time.Second).Microseconds())
	slot := func(age, deadTime time.Duration) []volume.Slot {
		return []volume.Slot{{Number: 1, Node: 1, Sequence: uint64(time.Now().Add(-age).Unix()), Generation: 7, DeadTime: deadTime, Valid: true}}
	}
	const ours = 62 * time.Second
	for name, tt := range map[string]struct {
		log   string
		slots []volume.Slot
		err   error
		value string // of the difference; empty for none
	}{
		"corrected":         {logged, slot(0, ours), nil, ""},
		"not told":          {logged, slot(0, 0), nil, ""},
		"another since":     {logged, slot(0, 22*time.Second), nil, "11"},
		"not logged":        {"", slot(0, 14*time.Second), nil, "7"},
		"late by its clock": {"", slot(20*time.Second, 14*time.Second), nil, "7"},
		"not alive":         {logged, slot(time.Hour, ours), nil, "7"},
		"disk silent":       {logged, nil, errors.New("no answer"), "7"},
	} {
		files := onlineMachine()
		files["dev/kmsg"] = tt.log
		m, _ := guarded(t, files)
		o := noChild()
		o.Blocks = func(context.Context, cluster.Region) ([]volume.Slot, error) { return tt.slots, tt.err }
		r, err := m.Peers(t.Context(), o)
		if err != nil || len(r.Peers) != 1 {
			t.Fatalf("%s: %+v, %v", name, r, err)
		}
		p, value, state := r.Peers[0], "", PeerUnknown
		if len(p.Differences) > 0 {
			value, state = p.Differences[0].Theirs, PeerDiffers
		}
		if value != tt.value || p.State != state || p.Reason == "" || len(p.Differences) > 1 {
			t.Errorf("%s: %+v, want %q", name, p, tt.value)
		}
	}
}

// TestSavedComparison: Status reports the last comparison, until this node publishes a change.
func TestSavedComparison(t *testing.T) {
	files := onlineMachine()
	files["run/o2cb/peers"] = ""
	m, _ := guarded(t, files)
	o := noChild()
	o.Blocks = func(context.Context, cluster.Region) ([]volume.Slot, error) {
		return []volume.Slot{{Number: 1, Node: 1, Sequence: uint64(time.Now().Unix()), Generation: 7, DeadTime: time.Hour, Valid: true}}, nil
	}
	for want, call := range []func(context.Context, PeerOptions) (PeerReport, error){m.Publish, m.Peers, m.Publish} {
		if _, err := call(t.Context(), o); err != nil {
			t.Fatal(err)
		}
		if st, err := m.Status(t.Context()); err != nil || len(st.Differing) != want%2 {
			t.Errorf("after call %d: %+v, %v", want, st.Differing, err)
		}
	}
	o.OnlyIfJoined = true
	if r, err := m.Peers(t.Context(), o); err != nil || !strings.Contains(r.Reason, "not compared yet") {
		t.Errorf("a node that has not joined: %+v, %v", r, err)
	}
}
