// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"context"
	"net/netip"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbrecord"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

const me, other = 0, 1

func at(second int) time.Time { return time.Unix(int64(1000+second), 0) }

// heartbeat is the block that a node writes in some second.
func heartbeat(node, second int) volume.Slot {
	return volume.Slot{Number: node, Node: node, Valid: true, Generation: 7, Sequence: uint64(1000 + second&^1), DeadTime: 20 * time.Second}
}

func twoNodes(regions ...cluster.Region) *cluster.Cluster {
	c := &cluster.Cluster{Timing: cluster.DefaultTiming(), Regions: regions, Nodes: []cluster.Node{{Local: true}, {Number: other}}}
	c.Timing.DeadThreshold = 10
	return c
}

// The other nodes may need as long as this one to get over trouble with the disk.
func TestTroubleDelaysSuspicion(t *testing.T) {
	for name, tt := range map[string]struct {
		reads, writes bool // after second 10, until the trouble ends
		end           int
		notBefore     time.Time
	}{
		"no trouble":      {reads: true, writes: true, end: 20},
		"late heartbeats": {reads: true, end: 20, notBefore: at(28)},
		"no readings":     {end: 20, notBefore: at(30)},
		"a long outage":   {end: 200, notBefore: at(260)},
	} {
		var r Region
		for second := range tt.end + 1 {
			trouble := second > 10 && second < tt.end
			own := heartbeat(me, second)
			if trouble && !tt.writes {
				own = heartbeat(me, 10)
			}
			if !trouble || tt.reads {
				r.Read(me, []volume.Slot{own}, at(second), at(second))
			}
		}
		if !r.NotBefore.Equal(tt.notBefore) {
			t.Errorf("%s: no suspicion before %v, want %v", name, r.NotBefore, tt.notBefore)
		}
	}
}

// An outdated note must not make a running node count as fenced.
func TestLastFence(t *testing.T) {
	// old is from before the watch, and seen has appeared during it.
	old := func(second, by int) liveness.Block {
		b := liveness.Block{Slot: heartbeat(other, second), Changed: at(0)}
		if by != 0 {
			b.Generation, b.Fence = 0, volume.Fence{By: by, Generation: 7}
		}
		return b
	}
	seen := func(second, by int) liveness.Block {
		b := old(-second, by) // the node's clock is wrong, and must not count
		b.Seen, b.Changed = true, at(second)
		return b
	}
	damaged := old(-10, 0)
	damaged.Valid = false
	for name, tt := range map[string]struct {
		a, b liveness.Block
		by   int // 0 for no fence
	}{
		"no note":                       {seen(10, 0), old(-10, 0), 0},
		"a note after a heartbeat":      {seen(20, 2), seen(10, 0), 2},
		"a heartbeat in flight":         {seen(20, 2), seen(22, 0), 2},
		"a heartbeat after a note":      {seen(20, 2), seen(30, 0), 0},
		"a heartbeat after an old note": {old(100, 2), seen(2, 0), 0},
		"a note after an old heartbeat": {seen(2, 2), old(100, 0), 2},
		"both old, the note is newer":   {old(-10, 2), old(-20, 0), 2},
		"both old, the note is older":   {old(-20, 2), old(-10, 0), 0},
		"a damaged block":               {old(-20, 2), damaged, 2},
		"two notes":                     {seen(10, 2), seen(20, 3), 3},
	} {
		v := View{Regions: map[cluster.Region]*Region{}}
		for region, b := range map[string]liveness.Block{"A": tt.a, "B": tt.b} {
			v.Regions[cluster.Region{Name: region}] = &Region{Region: liveness.Region{Blocks: map[int]liveness.Block{other: b}}}
		}
		for range 50 { // the regions have no fixed order
			if b, found := v.LastFence(other); found != (tt.by != 0) || found && b.Fence.By != tt.by {
				t.Fatalf("%s: the note is %+v; found: %t", name, b.Fence, found)
			}
		}
	}
}

// The other node writes to region A until second 10, and begins a new heartbeat in region B.
func TestUnrecovered(t *testing.T) {
	for name, tt := range map[string]struct {
		starts, ends, now int
		unmounts, want    bool
	}{
		"back within the dead time":  {starts: 20, ends: 60, now: 60, want: true},
		"back after the dead time":   {starts: 30, ends: 60, now: 60},
		"B is of the same boot":      {starts: 4, ends: 60, now: 60},
		"the dead time is not over":  {starts: 20, ends: 60, now: 30},
		"it has died again":          {starts: 20, ends: 30, now: 60},
		"it has unmounted the first": {starts: 20, ends: 60, now: 60, unmounts: true},
	} {
		a, b := new(Region), new(Region)
		for second := range tt.now + 1 {
			inA, inB := heartbeat(other, min(second, 10)), heartbeat(other, max(min(second, tt.ends), tt.starts))
			if tt.unmounts && second >= 10 {
				inA.Generation = 0
			}
			if second < tt.starts {
				inB.Generation = 0
			}
			a.Read(me, []volume.Slot{heartbeat(me, second), inA}, at(second), at(second))
			b.Read(me, []volume.Slot{heartbeat(me, second), inB}, at(second), at(second))
		}
		v := View{Cluster: twoNodes(), Regions: map[cluster.Region]*Region{{Name: "A"}: a, {Name: "B"}: b}}
		if got := v.Unrecovered(); slices.Contains(got, other) != tt.want {
			t.Errorf("%s: the unrecovered nodes are %v", name, got)
		}
	}
}

// machine has one volume, on the clock of package synctest. The other node writes to it until second 10.
type machine struct {
	host.System
	boot              time.Time
	uuid              string
	removed, unmounts bool
	readErr           error
}

type machineVolume struct {
	host.Volume
	m *machine
}

func (m *machine) Now() time.Time                                   { return time.Now() }
func (m *machine) Sleep(ctx context.Context, d time.Duration) error { return patience.Sleep(ctx, d) }
func (m *machine) Runs(_ *cluster.Cluster, region string) bool      { return region != "" && !m.removed }
func (m *machine) Volume(string) (host.Volume, error)               { return machineVolume{m: m}, nil }
func (v machineVolume) Superblock() *volume.Volume                  { return &volume.Volume{UUID: v.m.uuid} }

func (v machineVolume) Heartbeats(int) ([]volume.Slot, error) {
	second := int(time.Since(v.m.boot).Seconds())
	last := heartbeat(other, min(second, 10))
	if v.m.unmounts && second >= 10 {
		last.Generation = 0
	}
	return []volume.Slot{heartbeat(me, second), last}, v.m.readErr
}

func runDir(t *testing.T, s host.System) host.Machine {
	m := host.Machine{System: s, Root: t.TempDir()}
	if err := os.MkdirAll(m.Path(host.RunDir), 0o755); err != nil {
		t.Fatal(err)
	}
	return m
}

// A saved death lets a later start skip the dead time, so it needs the whole dead time on the right volume.
func TestSaveDeaths(t *testing.T) {
	for name, tt := range map[string]struct {
		machine machine
		second  time.Duration
		saved   bool
	}{
		"the dead time is over":    {machine{uuid: "A"}, 31, true},
		"one heartbeat earlier":    {machine{uuid: "A"}, 29, false},
		"the node has unmounted":   {machine{uuid: "A", unmounts: true}, 31, false},
		"the device has new data":  {machine{uuid: "B"}, 31, false},
		"the region was removed":   {machine{uuid: "A", removed: true}, 31, false},
		"the readings have failed": {machine{uuid: "A", readErr: unix.EIO}, 31, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			tt.machine.boot = time.Now()
			m := runDir(t, &tt.machine)
			w := New(t.Context(), m, twoNodes(cluster.Region{Name: "A", Device: "sda"}))
			time.Sleep(tt.second * time.Second)
			w.SaveDeaths()
			synctest.Wait()
			blocks, _ := machineVolume{m: &tt.machine}.Heartbeats(2)
			if got := LoadTally(m, "A", blocks[other]); (got.Silent > 0) != tt.saved {
				t.Errorf("%s: the tally is %v", name, got.Silent)
			}
		})
	}
}

func TestTallyAppliesToOneBlock(t *testing.T) {
	block, damaged := heartbeat(other, 10), heartbeat(other, 10)
	damaged.Valid = false
	for name, tt := range map[string]struct {
		saved               Tally
		current             volume.Slot
		expired, remembered bool
	}{
		"the same block":          {Tally{Block: block, Silent: time.Minute}, block, true, true},
		"a later heartbeat":       {Tally{Block: block, Silent: time.Minute}, heartbeat(other, 12), false, false},
		"a short silence":         {Tally{Block: block, Silent: 19 * time.Second}, block, false, false},
		"the keys of this region": {Tally{Block: block, Silent: time.Minute, OnlyIn: "A"}, block, true, false},
		"the keys of a snapshot":  {Tally{Block: block, Silent: time.Minute, OnlyIn: "B"}, block, false, false},
		"a damaged block":         {Tally{Block: damaged, Silent: time.Minute}, damaged, true, false},
	} {
		m, c := runDir(t, nil), twoNodes()
		tt.saved.Save(m)
		tt.saved.Remember(m, c, "A")
		if got := LoadTally(m, "A", tt.current); got.Expired(c) != tt.expired || got.Remembered(m, c) != tt.remembered {
			t.Errorf("%s: expired: %t, remembered: %t", name, got.Expired(c), got.Remembered(m, c))
		}
		if recorded := hbrecord.Ended(m.Root).Has(tt.current, 0); recorded != tt.remembered {
			t.Errorf("%s: recorded for later boots: %t", name, recorded)
		}
	}
}

// Pings that this node has not sent must not count as unanswered.
func TestPauseRestartsPings(t *testing.T) {
	var v View
	for _, second := range []int{1, 2, 10, 11} {
		v.Pinged(at(second))
	}
	if !v.FirstPing.Equal(at(10)) {
		t.Errorf("the pings count from %v, want %v", v.FirstPing, at(10))
	}
}

// The other node writes last in second 10.
func TestOverdue(t *testing.T) {
	for name, tt := range map[string]struct {
		now            int
		unmounts, want bool
	}{
		"four missed heartbeats": {now: 18},
		"five missed heartbeats": {now: 20, want: true},
		"it has unmounted":       {now: 20, unmounts: true},
		"the recovery has begun": {now: 36},
	} {
		r := new(Region)
		for second := range tt.now + 1 {
			last := heartbeat(other, min(second, 10))
			if tt.unmounts && second >= 10 {
				last.Generation = 0
			}
			r.Read(me, []volume.Slot{heartbeat(me, second), last}, at(second), at(second))
		}
		v := View{Cluster: twoNodes(), Regions: map[cluster.Region]*Region{{Name: "A"}: r}}
		if got := v.Overdue(); slices.Contains(got, other) != tt.want {
			t.Errorf("%s: the overdue nodes are %v", name, got)
		}
	}
}

// An included volume has no heartbeat of this node, so it must not count as a running region.
func TestInclude(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := New(t.Context(), runDir(t, &machine{boot: time.Now(), uuid: "A"}), twoNodes(cluster.Region{Name: "A", Device: "sda"}))
		for _, devices := range [][]string{{"sda", "sdb"}, {"sda"}} {
			w.Include("test", devices)
			time.Sleep(3 * time.Second)
			w.Look(func(v *View) {
				if len(v.Regions) != len(devices) || len(v.Blocks(other)) != 1 {
					t.Errorf("with %v, the regions are %v, and the blocks %v", devices, v.Regions, v.Blocks(other))
				}
				for id, r := range v.Regions {
					if !r.Blocks[other].Beating() {
						t.Errorf("%v shows no heartbeat", id)
					}
				}
			})
		}
	})
}

func (m *machine) Ping(to []netip.Addr, _ time.Duration, answered func(netip.Addr)) error {
	for _, address := range to {
		answered(address)
	}
	return nil
}

// The rules of a fence need a recent reading. The other node writes last in second 10.
func TestPauseBetweenReadings(t *testing.T) {
	for name, tt := range map[string]struct {
		second             time.Duration
		pings, hurry, fast bool
	}{
		"all is calm":    {second: 5},
		"during pings":   {second: 5, pings: true, fast: true},
		"after Hurry":    {second: 5, hurry: true, fast: true},
		"a node is late": {second: 16, fast: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := twoNodes(cluster.Region{Name: "A", Device: "sda"})
			c.Nodes[other].Address = netip.MustParseAddr("192.0.2.2")
			w := New(t.Context(), runDir(t, &machine{boot: time.Now(), uuid: "A"}), c)
			w.Hurry(tt.hurry)
			if tt.pings {
				go w.Ping(t.Context())
			}
			time.Sleep(tt.second*time.Second + 900*time.Millisecond)
			w.Look(func(v *View) {
				age := time.Since(v.Regions[c.Regions[0]].Ended)
				if (age <= QuickInterval) != tt.fast {
					t.Errorf("%s: the last reading is %v old", name, age)
				}
				if !v.Answered[me].IsZero() || v.Answered[other].IsZero() == tt.pings {
					t.Errorf("%s: the answers are %v", name, v.Answered)
				}
			})
		})
	}
}

// The first content of a block can be years old, and a heartbeat that has ended is not overdue.
func TestOnlyRunningHeartbeatsCount(t *testing.T) {
	for name, tt := range map[string]struct {
		sequence, generation uint64 // in the second reading
		counts               bool
	}{
		"it has changed":   {sequence: 1002, generation: 7, counts: true},
		"it is unchanged":  {sequence: 1000, generation: 7},
		"it has unmounted": {sequence: 1002},
	} {
		r, block := new(Region), heartbeat(me, 0)
		r.Read(me, []volume.Slot{block}, at(0), at(0))
		block.Sequence, block.Generation = tt.sequence, tt.generation
		r.Read(me, []volume.Slot{block}, at(1), at(1))
		v := View{Regions: map[cluster.Region]*Region{{Name: "A"}: r}}
		if v.LastBeat(me).IsZero() == tt.counts || (r.OwnGeneration != 0) != tt.counts {
			t.Errorf("%s: the last heartbeat is %v, of generation %d", name, v.LastBeat(me), r.OwnGeneration)
		}
	}
}
