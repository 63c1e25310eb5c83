// SPDX-License-Identifier: Apache-2.0

package beat

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
)

// writtenAt estimates when a block was written, by this node's clock. The block's time stamp counts whole seconds, and
// the writer's clock can step. So the result is kept between the readings before and after the change.
func writtenAt(b liveness.Block) time.Time {
	age := max(0, b.Changed.Sub(liveness.WallTime(b.Slot)))
	return b.Changed.Add(-min(age, b.Changed.Sub(b.Prior)))
}

// blockSource is the part of *BlockReader that a meter uses.
type blockSource interface {
	Read(ctx context.Context) (Reading, error)
	Close()
}

// meter measures on the disk how long ago this node wrote its block of a region.
// If the disk hangs, a measurement returns when its context ends, and the age keeps growing.
type meter struct {
	node   int                         // this node's number
	start  func() (blockSource, error) // starts a reader of the region
	now    func() time.Time
	source blockSource     // nil until the first reading, and after the reader has ended
	region liveness.Region // what the readings have shown so far
	wrote  time.Time       // this node's last heartbeat; until that is known, the first measurement
}

// measure returns the time since the last heartbeat. problem is the error of a
// failed read. A read that is only slow is not an error.
func (m *meter) measure(ctx context.Context) (elapsed time.Duration, problem error) {
	m.wrote = cmp.Or(m.wrote, m.now())
	problem = m.read(ctx)
	if ctx.Err() != nil && errors.Is(problem, ctx.Err()) {
		problem = nil
	}
	return m.now().Sub(m.wrote), problem
}

// read takes one reading, with a new child if the last one has ended.
func (m *meter) read(ctx context.Context) error {
	if m.source == nil {
		source, err := m.start()
		if err != nil {
			return err
		}
		m.source = source
	}
	r, err := m.source.Read(ctx)
	if errors.Is(err, ErrReaderEnded) {
		m.close()
	}
	if err != nil {
		return err
	}
	first := m.region.Ended.IsZero()
	m.region.Observe(m.node, r.Slots, r.At, r.At)
	own := m.region.Blocks[m.node]
	if own.Generation == 0 {
		return nil // the block shows no running heartbeat
	}
	// A block that looks old at the first reading may only show that the clock has stepped.
	doubtful := first && r.At.Sub(writtenAt(own)) > liveness.QuietTime
	if !doubtful {
		m.wrote = writtenAt(own)
	}
	return nil
}

func (m *meter) close() {
	if m.source != nil {
		m.source.Close()
		m.source = nil
	}
}
