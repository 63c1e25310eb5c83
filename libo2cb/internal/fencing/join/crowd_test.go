// SPDX-License-Identifier: Apache-2.0

package join

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// grow adds nodes to the cluster, and leaves the volume without heartbeats.
func (m *machine) grow(size int) {
	for c := m.watch.Cluster; len(c.Nodes) < size; {
		c.Nodes = append(c.Nodes, cluster.Node{Name: fmt.Sprint("node", len(c.Nodes)), Number: len(c.Nodes)})
	}
	clear(m.sda.blocks)
}

// joins lets a node write heartbeats from one second to another. In a second below 1 it has started before the watch.
func (v *fakeVolume) joins(node int, from, to float64) {
	block := running(node)
	if from < 1 {
		v.blocks[node] = block
	}
	for second := from; second <= to; second += liveness.Interval.Seconds() {
		v.m.at(second, func() { block.Sequence++; v.blocks[node] = block })
	}
}

func TestWindow(t *testing.T) {
	live := func(nodes ...int) func(*machine) {
		return func(m *machine) {
			for _, node := range nodes {
				m.sda.joins(node, 0.5, 60)
			}
		}
	}
	for name, tt := range map[string]struct {
		size   int
		script func(*machine)
		second int // of the last call of prepare
	}{
		"five nodes":                     {5, live(), 0},
		"six nodes":                      {6, live(), 8},
		"three are missing":              {8, live(0, 2, 3, 4), 0},
		"four are missing":               {8, live(0, 2, 3), 8},
		"a connected node is no danger":  {8, func(m *machine) { live(2, 3, 4)(m); m.linked = true }, 0},
		"another node opens a window":    {8, func(m *machine) { m.sda.joins(2, 3, 60) }, 3},
		"a start may be a window's last": {8, func(m *machine) { m.sda.joins(2, 1, 60) }, 8},
		"the last nodes need no window":  {6, func(m *machine) { m.sda.joins(2, 1, 60); m.sda.joins(3, 1, 60) }, 1},
		"nodes never stop joining": {32, func(m *machine) {
			for node := 2; node < 32; node++ {
				m.sda.joins(node, float64(node-1), 60)
			}
		}, 8},
		"dead nodes are missing": {6, func(m *machine) {
			for _, node := range []int{2, 3} {
				m.sda.blocks[node] = running(node)
				watch.Tally{Block: running(node), Silent: limit}.Save(m.watch.Machine)
			}
		}, 8},
		"an unmount opens no window": {8, func(m *machine) {
			m.sda.joins(2, 0.5, 2.5)
			m.at(4, func() { m.sda.edit(2, func(b *volume.Slot) { b.Generation = 0 }) })
		}, 8},
		"a node falls silent":       {8, func(m *machine) { m.sda.joins(2, 0.5, 2.5) }, 16},
		"a node starts and crashes": {8, func(m *machine) { m.sda.joins(2, 1, 1) }, 15},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			m.grow(tt.size)
			tt.script(m)
			prepared := 0
			err := m.start(t.Context(), pass, func(bool) error { prepared = m.second(); return nil })
			if err != nil || prepared != tt.second || m.second() > prepared+min(m.notices, 1) { // the notices to a dead node take a second
				t.Errorf("the last check is in second %d, and the end in %d with the error %v; want %d", prepared, m.second(), err, tt.second)
			}
		})
	}
}

func TestWindowEndsWithError(t *testing.T) {
	intruder := errors.New("an intruder")
	play(t, "an intruder", func(t *testing.T, m *machine) {
		m.grow(8)
		if err := m.start(t.Context(), pass, func(bool) error { return intruder }); !errors.Is(err, intruder) {
			t.Errorf("got %v", err)
		}
	})
	play(t, "the window's first node has another threshold", func(t *testing.T, m *machine) {
		m.grow(8)
		block := running(2)
		block.DeadTime *= 2
		m.at(3, func() { m.sda.blocks[2] = block })
		if err := m.start(t.Context(), pass, func(bool) error { return nil }); err == nil || !strings.Contains(err.Error(), "is 14 on node2") {
			t.Errorf("got %v", err)
		}
	})
	play(t, "a deadline", func(t *testing.T, m *machine) {
		m.grow(8)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if err := m.start(ctx, pass, nil); !errors.Is(err, context.DeadlineExceeded) || m.second() != 3 {
			t.Errorf("got %v in second %d", err, m.second())
		}
	})
}

// TestRegionsShareWindow: the regions of a global heartbeat start when all are ready, so none may wait for a later window.
func TestRegionsShareWindow(t *testing.T) {
	play(t, "the second region is late", func(t *testing.T, m *machine) {
		m.grow(8)
		m.sda.joins(2, 3, 60)
		second := *m.watch
		second.Volume = m.sdb
		var both sync.WaitGroup
		for w, check := range map[*PeerWatch]time.Duration{m.watch: 0, &second: 5 * time.Second} {
			both.Go(func() {
				r := &Reboot{Watch: w, Find: func() ([]Traces, bool) { return nil, true }}
				if err := r.BeforeStart(t.Context(), func() error { return m.Sleep(t.Context(), check) }, pass); err != nil {
					t.Error(err)
				}
			})
		}
		if both.Wait(); m.second() != 5 {
			t.Errorf("the waits end in second %d, want 5", m.second())
		}
	})
}

func TestOneMessageForManyNodes(t *testing.T) {
	for dead, want := range map[int]string{
		2:  "waiting up to 9 s for node2 and node3, whose heartbeats on sda have stopped",
		15: "waiting up to 9 s for node2, node3, node4, node5 and 11 more nodes, whose heartbeats on sda have stopped",
	} {
		play(t, fmt.Sprint(dead), func(t *testing.T, m *machine) {
			m.grow(2 + dead)
			for node := 2; node < 2+dead; node++ {
				m.sda.blocks[node] = running(node)
			}
			err := m.start(t.Context(), pass, func(bool) error { return nil })
			if err != nil || len(m.told) != 1 || !strings.HasPrefix(m.told[0], want) {
				t.Errorf("the error is %v, and the messages are %q", err, m.told)
			}
		})
	}
}

// A start is repeated only if other nodes have aborted it.
func TestExplainAbort(t *testing.T) {
	for name, tt := range map[string]struct {
		started    []int
		unreadable bool // at the first reading
		want       bool
	}{
		"two nodes have started":       {started: []int{2, 3}, want: true},
		"one node has started":         {started: []int{2}},
		"this node does not count":     {started: []int{me, 2}},
		"the first reading has failed": {started: []int{2, 3}, unreadable: true},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			if tt.unreadable {
				m.sda.err = unix.EIO
			}
			before := ReadMembers(m.watch.Cluster, m.sda)
			m.sda.err = nil
			for _, node := range tt.started {
				m.sda.blocks[node] = running(node)
			}
			if got := ReadMembers(m.watch.Cluster, m.sda).ExplainAbort(before); got != tt.want {
				t.Errorf("got %t", got)
			}
		})
	}
}

func TestMayRetry(t *testing.T) {
	for _, tt := range []struct {
		nodes, attempts int
		elapsed         time.Duration
		want            bool
	}{
		{5, 2, time.Hour, true},
		{5, 3, time.Minute, false},
		{6, 9, time.Minute, true},
		{6, 3, 4 * time.Minute, false},
	} {
		c := &cluster.Cluster{Nodes: make([]cluster.Node, tt.nodes)}
		if got := MayRetry(c, tt.attempts, tt.elapsed); got != tt.want {
			t.Errorf("%+v: got %t", tt, got)
		}
		if waitsForRetries := RetryTime(c) > retryLimit; waitsForRetries != (tt.nodes > 5) {
			t.Errorf("with %d nodes, another process waits %v", tt.nodes, RetryTime(c))
		}
	}
}

func TestAwaitCalm(t *testing.T) {
	for name, tt := range map[string]struct {
		starts  []float64
		timeout time.Duration
		second  int
	}{
		"no node starts":        {timeout: time.Hour, second: 8},
		"one node starts":       {starts: []float64{5}, timeout: time.Hour, second: 13},
		"nodes keep starting":   {starts: []float64{7, 14, 21, 28, 35}, timeout: time.Hour, second: 40},
		"the wait is cancelled": {timeout: 3 * time.Second, second: 3},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			for i, second := range tt.starts {
				m.sda.joins(2+i, second, second)
			}
			ctx, cancel := context.WithTimeout(t.Context(), tt.timeout)
			defer cancel()
			err := AwaitCalm(ctx, m.watch.Machine, m.watch.Cluster, m.sda)
			if !errors.Is(err, ctx.Err()) || m.second() != tt.second {
				t.Errorf("the wait ends in second %d, want %d; the error is %v", m.second(), tt.second, err)
			}
		})
	}
}
