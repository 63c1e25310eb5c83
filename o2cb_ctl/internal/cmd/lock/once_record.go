// SPDX-License-Identifier: Apache-2.0

package lock

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// The value of a record is the period, as libo2dlm.Domain.Once writes it. Released programs refuse
// any other length. So the command's hash follows the value, in a part of the block that they
// ignore when they read and clear when they write. The next byte is 1 in a restored record.
const (
	periodSize = 8
	commandAt  = dlmfs.BlockSize - libo2dlm.MaxValue + periodSize
	restoredAt = commandAt + len(onceRun{}.Command)
)

// record is the locked record of the last run.
type record struct {
	hold *libo2dlm.Hold
	copy recordCopy
}

func (r *lockRequest) lockRecord(ctx context.Context, d *libo2dlm.Domain, domain, resource string) (*record, error) {
	name := libo2dlm.Name(resource + ".once")
	h, err := d.Lock(ctx, name, libo2dlm.Exclusive)
	if err != nil {
		return nil, err
	}
	rec := &record{hold: h}
	if r.Copies != "" {
		rec.copy = recordCopy(filepath.Join(r.Copies, domain, name))
	}
	return rec, nil
}

// read returns the last run, and when this node first saw its record. It restores a lost record
// from this node's copy.
func (r *record) read() (last onceRun, seen time.Time, err error) {
	block, err := r.hold.RawValue()
	if err != nil {
		return last, seen, err
	}
	saved, age := r.copy.load()
	lost := saved != nil && dlmfs.IsBlank(block)
	switch {
	case lost:
		block = saved
		if err := r.hold.SetRawValue(block); err != nil {
			return last, seen, err
		}
	case saved == nil || !bytes.HasPrefix(block, saved[:restoredAt]):
		r.copy.save(block)
		age = 0
	}
	value, err := r.hold.Value()
	switch {
	case errors.Is(err, libo2dlm.ErrValueLost):
		return last, seen, nil
	case err != nil:
		return last, seen, err
	case len(value) != periodSize:
		return last, seen, fmt.Errorf("the record of --once: %w: it has %d bytes", libo2dlm.ErrForeignValue, len(value))
	}
	if lost { // the mark tells the callers on other nodes too
		block[restoredAt] = 1
		if err := r.hold.SetRawValue(block); err != nil {
			return last, seen, err
		}
	}
	last.Restored = block[restoredAt] == 1
	last.Period = binary.LittleEndian.Uint64(value)
	copy(last.Command[:], block[commandAt:])
	return last, time.Now().Add(-age), nil
}

// prepare returns the value block as it is, and as it will be after a run. The record stays as it is.
func (r *record) prepare(run onceRun) (before, after []byte, err error) {
	if before, err = r.hold.RawValue(); err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, r.hold.SetRawValue(before)) }()
	if err := errors.Join(r.hold.SetRawValue(nil), r.hold.SetValue(binary.LittleEndian.AppendUint64(nil, run.Period))); err != nil {
		return nil, nil, err
	}
	if after, err = r.hold.RawValue(); err != nil {
		return nil, nil, err
	}
	copy(after[commandAt:], run.Command[:])
	return before, after, nil
}

// copiesDirectory has a directory for each domain, with this node's copies of the records.
const copiesDirectory = "/run/o2cb/once"

// recordCopy is the path of this node's copy of a record, or empty. The kernel loses the record
// when the node that read it last dies. The file has the value block, and then the time since boot
// at which it was saved, which setting the clock does not change. The record's lock guards it.
type recordCopy string

// load returns the block and its age, or nil.
func (c recordCopy) load() (block []byte, age time.Duration) {
	data, err := os.ReadFile(string(c))
	if err != nil || len(data) != dlmfs.BlockSize+8 {
		return nil, 0
	}
	return data[:dlmfs.BlockSize], max(0, procfs.SinceBoot()-time.Duration(binary.LittleEndian.Uint64(data[dlmfs.BlockSize:])))
}

// save replaces the copy. A job must also run if /run is full or read-only, so errors are ignored.
func (c recordCopy) save(block []byte) {
	if c == "" {
		return
	}
	domain := filepath.Dir(string(c))
	for _, dir := range []string{filepath.Dir(filepath.Dir(domain)), filepath.Dir(domain), domain} {
		_, _ = smallfile.MakeDirectory(dir)
	}
	if smallfile.Write(string(c), binary.LittleEndian.AppendUint64(bytes.Clone(block), uint64(procfs.SinceBoot())), 0o600) != nil {
		_ = os.Remove(string(c)) // a stale copy could skip a run
	}
}
