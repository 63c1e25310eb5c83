// SPDX-License-Identifier: Apache-2.0

package join

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"net/netip"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbblock"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// The tests of this package check each rule alone. The simulation in package fence checks that the rules are enough.

const (
	me, other = 1, 0
	threshold = 7
	// limit is the silence after which a node is dead.
	limit = threshold * liveness.Interval
)

// running returns the block of a heartbeat that has not ended.
func running(node int) volume.Slot {
	return volume.Slot{Number: node, Node: node, Valid: true, Generation: uint64(7 + node), Sequence: 100, DeadTime: limit}
}

func keyOf(node int) uint64 {
	return 0xcb<<56 | uint64(crc32.ChecksumIEEE([]byte("web"))&0xffff)<<40 | uint64(node)<<32 | 1
}

// machine is a node that has just booted, on the clock of package synctest. The other node is silent on its volume sda.
type machine struct {
	host.System
	watch *PeerWatch
	boot  time.Time

	mu       sync.Mutex // guards the fields below, and those of the volumes
	sda, sdb *fakeVolume
	linked   bool
	linkIdle time.Duration
	keys     []uint64 // the disk is reserved if it has any
	notices  int
	notice   []byte // the last one
	told     []string
}

// play runs a test on a new machine.
func play(t *testing.T, name string, test func(t *testing.T, m *machine)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			m := &machine{boot: time.Now()}
			m.sda = &fakeVolume{m: m, name: "sda", blocks: map[int]volume.Slot{other: running(other)}}
			m.sdb = &fakeVolume{m: m, name: "sdb", blocks: map[int]volume.Slot{}}
			c := &cluster.Cluster{Name: "web", Timing: cluster.DefaultTiming(),
				Nodes: []cluster.Node{{Name: "other", Number: other}, {Name: "this", Number: me, Local: true}}}
			c.Timing.DeadThreshold = threshold
			m.watch = &PeerWatch{Machine: host.Machine{System: m, Root: t.TempDir()}, Cluster: c, Volume: m.sda, Device: "sda", Group: new(Group),
				Tell: func(message string) { m.do(func() { m.told = append(m.told, message) }) }}
			if err := os.MkdirAll(m.watch.Path(host.RunDir), 0o755); err != nil {
				t.Fatal(err)
			}
			test(t, m)
		})
	})
}

func (m *machine) do(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
}

// at makes a change just before the reading in some second after the boot.
func (m *machine) at(second float64, change func()) {
	time.AfterFunc(time.Duration(second*float64(time.Second))-time.Millisecond, func() { m.do(change) })
}

// second returns the whole seconds since the boot.
func (m *machine) second() int { return int(time.Since(m.boot).Seconds()) }

// reserve gives the disk the keys of some nodes.
func (m *machine) reserve(nodes ...int) {
	for _, node := range nodes {
		m.keys = append(m.keys, keyOf(node))
	}
}

// remember records that an earlier boot has seen the other node's heartbeat expire.
func (m *machine) remember() {
	watch.Tally{Block: running(other), Silent: limit}.Remember(m.watch.Machine, m.watch.Cluster, "sda")
}

// proveOff does what "fence --confirm-off" does.
func (m *machine) proveOff() {
	_ = os.WriteFile(m.watch.Path(host.RunDir, "0.off"), fmt.Append(nil, m.Now().UnixNano()), 0o600) // the test fails without it
}

func (m *machine) Now() time.Time                                   { return time.Unix(0, 0).Add(time.Since(m.boot)) }
func (m *machine) Wall() time.Time                                  { return time.Now() }
func (m *machine) Sleep(ctx context.Context, d time.Duration) error { return patience.Sleep(ctx, d) }
func (m *machine) Cluster() (*cluster.Cluster, error)               { return m.watch.Cluster, nil }
func (m *machine) Mounts() []host.Mount                             { return nil }

func (m *machine) Send(_ netip.Addr, notice []byte) error {
	m.do(func() {
		m.notices++
		m.notice = notice
	})
	return nil
}

func (m *machine) Links(*cluster.Cluster) (idle map[int]time.Duration, _ error) {
	m.do(func() {
		if m.linked {
			idle = map[int]time.Duration{other: m.linkIdle}
		}
	})
	return idle, nil
}

func (m *machine) Volume(device string) (host.Volume, error) {
	return map[string]*fakeVolume{"sda": m.sda, "sdb": m.sdb}[device], nil
}

func (m *machine) Below(string) ([]host.Disk, error) {
	return []host.Disk{{ID: "disk", Name: "disk", Reservations: fakeDisk{m: m}}}, nil
}

// fakeDisk holds both volumes.
type fakeDisk struct {
	host.Reservations
	m *machine
}

func (fakeDisk) Contents() []string                          { return []string{"sda", "sdb"} }
func (fakeDisk) Paths() []string                             { return nil }
func (fakeDisk) Holds(uint64) bool                           { return false }
func (fakeDisk) AddPaths(uint64, []string) ([]string, error) { return nil, nil }

func (d fakeDisk) Read() (s reservation.State, _ error) {
	d.m.do(func() { s.Keys, s.Reserved = slices.Clone(d.m.keys), len(d.m.keys) > 0 })
	return s, nil
}

func (d fakeDisk) Register(key uint64) ([]string, error) {
	d.m.do(func() { d.m.keys = append(d.m.keys, key) })
	return nil, nil
}

func (d fakeDisk) Preempt(_, key uint64) error {
	d.m.do(func() { d.m.keys = slices.DeleteFunc(d.m.keys, func(k uint64) bool { return k == key }) })
	return nil
}

type fakeVolume struct {
	host.Volume
	m       *machine
	name    string
	blocks  map[int]volume.Slot
	mounted []int
	err     error         // of each reading
	stall   time.Duration // of the next reading
}

// edit changes a node's block.
func (v *fakeVolume) edit(node int, change func(*volume.Slot)) {
	block := v.blocks[node]
	change(&block)
	v.blocks[node] = block
}

// writes lets the other node write its heartbeats from one second to another.
func (v *fakeVolume) writes(from, to float64) {
	for second := from; second <= to; second += liveness.Interval.Seconds() {
		v.m.at(second, func() { v.edit(other, func(b *volume.Slot) { b.Sequence++ }) })
	}
}

func (v *fakeVolume) Superblock() *volume.Volume {
	return &volume.Volume{UUID: v.name, Device: v.name, Area: cluster.Area{Blocks: cluster.MaxNodes}}
}

func (v *fakeVolume) Heartbeats(nodes int) (blocks []volume.Slot, err error) {
	var stall time.Duration
	v.m.do(func() {
		blocks, err = slices.Collect(maps.Values(v.blocks)), v.err
		stall, v.stall = v.stall, 0
	})
	time.Sleep(stall)
	return slices.DeleteFunc(blocks, func(b volume.Slot) bool { return err != nil || b.Number >= nodes }), err
}

func (v *fakeVolume) Slots(int) (nodes []int, _ int, _ uint32, _ error) {
	v.m.do(func() { nodes = v.mounted })
	return nodes, -1, 0, nil
}

func (v *fakeVolume) EditBlock(node int, edit func([]byte) bool) error {
	v.m.do(func() {
		if raw := imagetest.Block(v.blocks[node], 512); edit(raw) {
			v.edit(node, func(b *volume.Slot) {
				b.Generation = binary.LittleEndian.Uint64(raw[hbblock.Generation:])
				b.DeadTime = time.Duration(binary.LittleEndian.Uint32(raw[hbblock.DeadMillis:])) * time.Millisecond
			})
		}
	})
	return nil
}
