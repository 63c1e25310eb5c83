// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// memory is a machine whose volumes have only the block of node 1.
type memory struct {
	host.System
	now     time.Time
	volumes map[string]*memoryVolume
	onKeys  func() // runs where the keys are removed
}

type memoryVolume struct {
	host.Volume
	name    string
	raw     []byte
	writes  int
	readErr error
	forgets bool
	onWrite func() // may be nil
}

func (m *memory) Now() time.Time                          { return m.now }
func (m *memory) Volume(name string) (host.Volume, error) { return m.volumes[name], nil }
func (m *memory) Mounts() []host.Mount                    { m.onKeys(); return nil }

func (v *memoryVolume) Superblock() *volume.Volume { return &volume.Volume{UUID: v.name} }

func (v *memoryVolume) Heartbeats(int) ([]volume.Slot, error) {
	return []volume.Slot{slotOf(v.raw, 1)}, v.readErr
}

func (v *memoryVolume) EditBlock(_ int, edit func([]byte) bool) error {
	if raw := slices.Clone(v.raw); edit(raw) {
		if v.writes++; !v.forgets {
			v.raw = raw
		}
		if v.onWrite != nil {
			v.onWrite()
		}
	}
	return nil
}

func (v *memoryVolume) beat(sequence, generation uint64) {
	v.raw = imagetest.Block(volume.Slot{Node: 1, Sequence: sequence, Generation: generation, Valid: true}, 4096)
}

// provenOff returns a proof for two regions, and a function that declares the node dead.
func provenOff(t *testing.T) (m *memory, last *memoryVolume, declare func() (int, error)) {
	m = &memory{volumes: map[string]*memoryVolume{"R": {name: "R"}, "S": {name: "S"}}, onKeys: func() {}}
	p := proof{
		Machine: host.Machine{System: m, Root: t.TempDir()},
		node:    1,
		at:      m.now,
		blocks:  map[cluster.Region]liveness.Block{},
		note:    volume.Fence{By: 2, Time: 105, Cause: volume.Command, Drill: 9},
	}
	for name, v := range m.volumes {
		v.beat(101, 8)
		p.blocks[region(name)] = liveness.Block{Slot: slotOf(v.raw, 1)}
	}
	return m, m.volumes["S"], func() (int, error) { return p.declare(t.Context(), &cluster.Cluster{}, nil) }
}

func TestEndKeepsTheSequence(t *testing.T) {
	_, last, declare := provenOff(t)
	for _, want := range []int{2, 0} {
		if ended, err := declare(); ended != want || err != nil {
			t.Fatal(ended, err)
		}
	}
	want := volume.Slot{Number: 1, Node: 1, Sequence: 101, Valid: true, Fence: volume.Fence{By: 2, Time: 105, Generation: 8, Cause: volume.Command, Drill: 9}}
	if got := slotOf(last.raw, 1); got != want || last.writes != 1 {
		t.Errorf("%+v after %d writes", got, last.writes)
	}
}

func TestEndWritesNothing(t *testing.T) {
	for name, spoil := range map[string]func(m *memory, last *memoryVolume){
		"a heartbeat in one region": func(_ *memory, v *memoryVolume) { v.beat(103, 8) },
		"a new boot":                func(_ *memory, v *memoryVolume) { v.beat(101, 9) },
		"an old proof":              func(m *memory, _ *memoryVolume) { m.now = m.now.Add(proofLife + time.Second) },
		"a disk that fails":         func(_ *memory, v *memoryVolume) { v.readErr = unix.EIO },
		"a damaged block":           func(_ *memory, v *memoryVolume) { v.raw[200]++ },
		"another volume":            func(_ *memory, v *memoryVolume) { v.name = "T" },
		"keys that take too long":   func(m *memory, _ *memoryVolume) { m.onKeys = func() { m.now = m.now.Add(time.Minute) } },
	} {
		m, last, declare := provenOff(t)
		spoil(m, last)
		if _, err := declare(); err == nil || m.volumes["R"].writes+last.writes > 0 {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestEndReadsAgain(t *testing.T) {
	m, last, declare := provenOff(t)
	m.onKeys = func() { last.beat(102, 8) }
	if _, err := declare(); !errors.Is(err, errChanged) || last.writes > 0 {
		t.Errorf("a heartbeat while the keys were removed: %v", err)
	}
	_, last, declare = provenOff(t)
	last.forgets = true
	if _, err := declare(); err == nil {
		t.Error("a lost write counts as success")
	}
}

func TestKilledCommandDoesNotStopFencing(t *testing.T) {
	m := host.Machine{Root: t.TempDir()}
	fixture.Write(t, m.Root, map[string]string{host.RunDir + "/1.command": strconv.Itoa(os.Getpid())})
	if commandRuns(m, 1) {
		t.Error("a file that was left over counts as a command")
	}
	done := announceCommand(m, 1)
	if !commandRuns(m, 1) || commandRuns(m, 2) {
		t.Error("the command for node 1 is not recognised")
	}
	if done(); commandRuns(m, 1) {
		t.Error("the command has ended, but still counts")
	}
}

// A paused node resumes while its keys are removed, and writes to one region. The other region must get no note either.
func TestResetReadsAllBlocksAgain(t *testing.T) {
	for range 50 { // the regions have no fixed order
		m, last, _ := provenOff(t)
		p := proof{Machine: host.Machine{System: m, Root: t.TempDir()}, node: 1, blocks: map[cluster.Region]liveness.Block{}, reset: &Reset{}}
		for name, v := range m.volumes {
			p.blocks[region(name)] = liveness.Block{Slot: slotOf(v.raw, 1)}
		}
		m.onKeys = func() { last.beat(102, 8) }
		if ended, err := p.declare(t.Context(), &cluster.Cluster{}, nil); ended > 0 || !errors.Is(err, errChanged) {
			t.Fatalf("%d heartbeats were ended: %v", ended, err)
		}
	}
}

func TestHeartbeatAfterNoteFails(t *testing.T) {
	_, last, declare := provenOff(t)
	last.onWrite = func() { last.beat(102, 8) }
	if _, err := declare(); !errors.Is(err, errChanged) {
		t.Errorf("the error is %v", err)
	}
}

// A command that has given up must not write later.
func TestCancelledProofWritesNothing(t *testing.T) {
	m, last, _ := provenOff(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	m.onKeys = cancel
	blocks := map[cluster.Region]liveness.Block{region("S"): {Slot: slotOf(last.raw, 1)}}
	p := proof{Machine: host.Machine{System: m, Root: t.TempDir()}, node: 1, blocks: blocks}
	if _, err := p.declare(ctx, &cluster.Cluster{}, nil); !errors.Is(err, context.Canceled) || last.writes > 0 {
		t.Errorf("%d writes: %v", last.writes, err)
	}
}

// A block that is damaged says nothing about its node, even if it has not changed since the proof.
func TestDamagedBlockIsNotEnded(t *testing.T) {
	for name, block := range map[string]volume.Slot{
		"a wrong checksum":             {Node: 1, Sequence: 101, Generation: 8},
		"an end with a wrong checksum": {Node: 1, Sequence: 101},
		"another writer":               {Node: 2, Sequence: 101, Generation: 8, Valid: true},
	} {
		m, last, _ := provenOff(t)
		last.raw = imagetest.Block(block, 4096)
		if !block.Valid {
			last.raw[200]++
		}
		blocks := map[cluster.Region]liveness.Block{region("S"): {Slot: slotOf(last.raw, 1)}}
		p := proof{Machine: host.Machine{System: m, Root: t.TempDir()}, node: 1, blocks: blocks}
		if _, err := p.declare(t.Context(), &cluster.Cluster{}, nil); err == nil || last.writes > 0 {
			t.Errorf("%s: %d writes: %v", name, last.writes, err)
		}
	}
}
