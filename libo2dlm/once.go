// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/valueblock"
)

// ErrCountAhead is returned by Once when the last count is so far ahead that a clock must be wrong. The
// error says how to recover. The limit is an hour in the future if n is a Unix time of the last year, in
// any unit from seconds to nanoseconds. For another n of at least a million, it is a thousandth of n.
var ErrCountAhead = errors.New("the last count is far ahead")

// Once reports true to one caller in the cluster for each n. It reports false to all others, and for an n
// that is not above the last one. Use it for a job that all nodes start and only one is to run. All nodes
// must compute the same n, such as uint64(time.Now().Truncate(time.Hour).Unix()) for an hourly job.
//
// The last n is the value of the lock called name, which must have no other use. That value can be lost,
// so each node keeps a copy until [Domain.Remove]. After a loss, only a node that has not seen the last n
// can report true for it again. So call Once on all nodes each time. The copy survives a reboot if the
// program can write to /var/lib/o2cb/once, where each new n costs a sync. SingleNode keeps no copy.
//
// Once fails like Lock, with ErrCountAhead, and with ErrForeignValue for a lock with another kind of
// value.
func (d *Domain) Once(ctx context.Context, name string, n uint64) (first bool, err error) {
	name = dlmfs.LockName(name)
	h, err := d.Lock(ctx, name, Exclusive)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, h.Release()) }()
	local := d.recordCopy(name)
	if err := restoreRecord(h, local, n); err != nil {
		return false, err
	}
	defer saveRecord(h, local)
	value, err := h.Value()
	switch {
	case errors.Is(err, ErrValueLost): // there is no last count, so this caller is the first
	case err != nil:
		return false, err
	case len(value) != 8: // the count is a little-endian uint64
		return false, d.failed(opValue, name, fmt.Errorf("%w: %d bytes are no count", ErrForeignValue, len(value)))
	default:
		if last := binary.LittleEndian.Uint64(value); n <= last {
			return false, d.checkCount(name, n, last)
		}
	}
	return true, h.SetValue(binary.LittleEndian.AppendUint64(nil, n))
}

// recordCopy returns this node's copy of the value of a lock that Once uses.
func (d *Domain) recordCopy(name string) dlmfs.RecordCopy {
	if d.singleNode { // a plain file never loses its value
		return dlmfs.RecordCopy{}
	}
	return dlmfs.RecordCopy{Dir: d.claimDir, DiskDir: d.recordDir, Domain: d.name, Lock: name}
}

// restoreRecord replaces a lost value with this node's copy, if there is one. It also replaces an older value, which a node
// that has missed the last n may have restored.
func restoreRecord(h *Hold, local dlmfs.RecordCopy, n uint64) error {
	block, err := h.RawValue()
	if err != nil {
		return err
	}
	saved, _ := local.Load()
	if saved == nil {
		return nil
	}
	current, isCount := countIn(block)
	seen, _ := countIn(saved)
	// A node that was off during the recovery from a wrong clock must not bring the wrong count back.
	isWrong := seen >= n && countAhead(n, seen, time.Now())
	if dlmfs.IsBlank(block) || isCount && current < seen && !isWrong {
		return h.SetRawValue(saved)
	}
	return nil
}

// countIn returns the count in a value block. ok is false if the block has none.
func countIn(block []byte) (n uint64, ok bool) {
	frame, err := valueblock.Parse(block)
	if err != nil || len(frame.Value) != 8 {
		return 0, false
	}
	return binary.LittleEndian.Uint64(frame.Value), true
}

// saveRecord brings this node's copy up to date.
func saveRecord(h *Hold, local dlmfs.RecordCopy) {
	if block, err := h.RawValue(); err == nil {
		local.Save(block)
	}
}

// minTimeCount is the smallest count that may be a time. Counts that start at 1 can be far apart.
const minTimeCount = 1_000_000

// countAhead reports whether last, which is not below n, was made by a wrong clock.
func countAhead(n, last uint64, now time.Time) bool {
	// The unit of the counts is unknown, so try each one.
	for _, unit := range []time.Duration{time.Second, time.Millisecond, time.Microsecond, time.Nanosecond} {
		count := func(t time.Time) uint64 { return uint64(max(0, t.UnixNano()) / int64(unit)) }
		// n is a plausible time if it lies between a year ago and an hour from now. last is then wrong if it
		// lies beyond that hour.
		if soon := count(now.Add(time.Hour)); n >= max(minTimeCount, count(now.AddDate(-1, 0, 0))) && n <= soon && last > soon {
			return true
		}
	}
	return n >= minTimeCount && last-n > n/1000
}

// checkCount returns ErrCountAhead, with the steps to recover, if last was made by a wrong clock.
func (d *Domain) checkCount(name string, n, last uint64) error {
	if !countAhead(n, last, time.Now()) {
		return nil
	}
	return d.failed(opOnce, name, fmt.Errorf("%w: it is %d, and this one is %d; if they are times, a clock is or was wrong: "+
		"correct it, stop the calls of Once for this lock, then call Domain.Remove(%q) on each node",
		ErrCountAhead, last, n, name))
}
