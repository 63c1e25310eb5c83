// SPDX-License-Identifier: Apache-2.0

package power

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbblock"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// proofLife is for how long a node is known to be off. No machine boots and starts a heartbeat in that time.
const proofLife = 5 * time.Second

// proof says that a node was off at some time. Ending the heartbeat of a living node gives two nodes the same
// lock, so nothing but a proof leads to that write.
type proof struct {
	host.Machine
	node   int
	at     time.Time
	blocks map[cluster.Region]liveness.Block // as read before the proof
	note   volume.Fence                      // without the generation
	reset  *Reset                            // nil unless the proof comes from watchdog fencing
}

var (
	errExpired  = errors.New("the disks took too long, and the node may have been started again")
	errChanged  = errors.New("it has written a heartbeat in the meantime")
	errAnswered = errors.New("it has answered a ping in the meantime")
	errSentData = errors.New("it has sent data to this node in the meantime")
)

func (p proof) valid() bool { return p.Since(p.at) <= proofLife }

// Reset says that a node has reset itself as it had promised, unless it is paused or its heartbeats have changed.
type Reset struct {
	Node    int
	Blocks  map[cluster.Region]liveness.Block
	Keys    []uint64 // of the boot that has promised
	Disks   []string // the IDs of all its disks
	Expires time.Time
}

// Declare makes every kernel declare the node dead. It blocks while a disk does.
func (r Reset) Declare(ctx context.Context, m host.Machine, c *cluster.Cluster, tell func(string)) error {
	if _, active := new(rule{node: r.Node}).link(m, c); active {
		return errSentData
	}
	note := volume.Fence{By: c.Local().Number, Time: m.Wall().Unix(), Cause: volume.Watchdog}
	p := proof{Machine: m, node: r.Node, at: r.Expires.Add(-proofLife), blocks: r.Blocks, note: note, reset: &r}
	ended, err := p.declare(ctx, c, tell)
	if ended > 0 {
		go p.logToKernel(c)
	}
	return err
}

// declare makes every kernel declare a node dead, and returns how many heartbeats it has ended. It writes no block unless all
// are unchanged. It blocks while a disk does.
func (p proof) declare(ctx context.Context, c *cluster.Cluster, tell func(string)) (ended int, err error) {
	volumes, err := p.unchanged(ctx)
	if err != nil {
		return 0, err
	}
	// The kernels replay the journal right after the write. This keeps the volumes safe if a fence device was wrong.
	if p.reset == nil {
		err = keys.Remove(ctx, p.Machine, c, p.node, p.valid, tell)
	} else if err = keys.Exclude(ctx, p.Machine, c, p.node, p.reset.Keys, p.reset.Disks, p.valid, tell); err == nil {
		_, err = p.unchanged(ctx) // a paused node may have resumed until now
	}
	if err != nil {
		return 0, err
	}
	for id, v := range volumes {
		written, err := p.end(ctx, id, v)
		if written {
			ended++
		}
		if err != nil {
			return ended, err
		}
	}
	return ended, nil
}

// unchanged reads all blocks again, and returns their volumes if the proof still applies.
func (p proof) unchanged(ctx context.Context) (map[cluster.Region]host.Volume, error) {
	volumes := map[cluster.Region]host.Volume{}
	for id := range p.blocks {
		v, err := p.Volume(id.Device)
		if err == nil && v.Superblock().UUID != id.Name {
			err = fmt.Errorf("%s does not have region %s any more", id.Device, id.Name)
		}
		var now volume.Slot
		if err == nil {
			now, err = p.read(v)
		}
		if err == nil {
			_, err = p.generationToEnd(ctx, id, now)
		}
		volumes[id] = v
		if err != nil {
			return nil, err
		}
	}
	return volumes, nil
}

// end writes the note into one block, and reads it back.
func (p proof) end(ctx context.Context, id cluster.Region, v host.Volume) (written bool, err error) {
	var before volume.Slot
	var generation uint64
	failed := v.EditBlock(p.node, func(raw []byte) bool {
		before = slotOf(raw, p.node)
		if generation, err = p.generationToEnd(ctx, id, before); generation != 0 {
			hbblock.End(raw, hbblock.Note{
				By:         p.note.By,
				Time:       p.note.Time,
				Generation: generation,
				Cause:      uint8(p.note.Cause),
				Drill:      p.note.Drill,
			})
		}
		return generation != 0
	})
	if failed != nil || generation == 0 {
		return false, cmp.Or(failed, err)
	}
	switch now, err := p.read(v); {
	case err != nil:
		return true, err
	case now == before:
		return true, fmt.Errorf("the disk of region %s has lost the write", id.Name)
	case now.Generation != 0:
		return true, errChanged
	}
	return true, nil
}

// generationToEnd returns the generation that the proof allows to end in a block, or 0.
func (p proof) generationToEnd(ctx context.Context, id cluster.Region, now volume.Slot) (uint64, error) {
	was := p.blocks[id].Slot
	switch {
	case ctx.Err() != nil:
		return 0, ctx.Err()
	case !p.valid():
		return 0, errExpired
	case replaces(p.note.Cause, now.Fence.Cause) && now.Sequence == was.Sequence:
		return now.Fence.Generation, nil
	case now.Valid && now.Generation == 0:
		return 0, nil
	case !now.Valid || now.Node != p.node:
		return 0, fmt.Errorf("its heartbeat block in region %s is damaged", id.Name)
	case now != was:
		return 0, errChanged
	}
	return now.Generation, nil
}

// replaces reports whether a note replaces an older one. A command's note keeps the other node from switching the machine
// on again. A device's note says that the machine is off, and does not boot by itself.
func replaces(cause, old volume.Cause) bool {
	if cause == volume.Watchdog {
		return false
	}
	return old == volume.Watchdog || (old == volume.Silence && cause != volume.Silence)
}

func (p proof) read(v host.Volume) (volume.Slot, error) {
	blocks, err := v.Heartbeats(p.node + 1)
	if i := slices.IndexFunc(blocks, func(b volume.Slot) bool { return b.Number == p.node }); i >= 0 {
		return blocks[i], err
	}
	return volume.Slot{}, err
}

// slotOf decodes one block.
func slotOf(raw []byte, node int) (slot volume.Slot) {
	area := cluster.Area{StartBlock: 1, Blocks: 1, BlockBytes: len(raw)} // an area cannot start at block 0
	slots, _ := volume.ReadSlots(bytes.NewReader(slices.Repeat(raw, 2)), area)
	if len(slots) > 0 {
		slot = slots[0]
	}
	slot.Number = node
	return slot
}

// Cause returns the word for the cause of a fence.
func Cause(f volume.Fence) string {
	switch f.Cause {
	case volume.Silence:
		return "silence"
	case volume.Command:
		return "command"
	case volume.Confirmed:
		return "confirmed"
	case volume.Watchdog:
		return "watchdog"
	}
	return "unknown"
}

// fenceMessage returns a fence as it appears in the logs.
func fenceMessage(c *cluster.Cluster, node int, f volume.Fence) string {
	return logtext.Fenced.With(host.Name(c, node), logtext.HowFenced()[Cause(f)].With(host.Name(c, f.By)))
}

// logToKernel puts the fence beside the kernel's messages about the recovery.
func (p proof) logToKernel(c *cluster.Cluster) { p.LogToKernel(fenceMessage(c, p.node, p.note)) }
