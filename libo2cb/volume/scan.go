// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// maxParallelReads bounds how many devices are read at the same time.
	maxParallelReads = 8
	// slowRead is the time after which a pending read no longer counts against that limit.
	slowRead = time.Second
)

// Survey is the result of Scan.
type Survey struct {
	Volumes []*Volume // in order of the kernel's device names, Device filled in
	// Problems holds an *Error for each device that could not be read. Empty drives and disks
	// without OCFS2 are not problems.
	Problems []error
}

// Scan reads all block devices of the machine at root, usually "/", and returns those that hold an
// OCFS2 volume. It finds the devices in sysfs, regardless of their names. It omits a device, such
// as a multipath path or half of a mirror, if a device built on it holds the same volume. It also
// omits a loop device whose backing device holds the volume.
//
// The error is an *Error if sysfs cannot be read, or wraps ctx.Err(). A disk that does not respond
// within Patience is listed as a problem with ETIMEDOUT. The read continues in the background until
// the kernel abandons it, and this process cannot exit before then.
func Scan(ctx context.Context, root string) (*Survey, error) {
	return newScan(root).survey(ctx)
}

// scan lists and reads the machine's block devices. Tests replace its functions.
type scan struct {
	list func() (*machine, error)
	open func(path string) (*Volume, error)
}

func newScan(root string) *scan {
	return &scan{
		list: func() (*machine, error) { return list(root) },
		open: Open,
	}
}

// probe is the result of reading one device.
type probe struct {
	device *blockDevice
	volume *Volume
	err    error
}

func (s *scan) survey(ctx context.Context) (*Survey, error) {
	q, err := s.run(ctx, nil)
	if err != nil {
		return nil, err
	}
	survey := &Survey{}
	for _, d := range q.machine.readable() {
		p := q.read(d)
		if p.volume != nil {
			p = topmostUsable(q.machine, p, q.read)
		}
		// List each volume only for its topmost device.
		if p.volume != nil && p.device == d && !q.mirrors(d) {
			survey.Volumes = append(survey.Volumes, p.volume)
		}
		if p.err != nil {
			survey.Problems = append(survey.Problems, p.err)
		}
	}
	return survey, nil
}

// topmostUsable returns the probe of the topmost device that is built on p.device and holds the same volume, or
// p if there is none. The result has an error if something else uses that device. It also has one if a device
// above cannot be read, because that device might hold the volume.
func topmostUsable(m *machine, p probe, read func(*blockDevice) probe) probe {
	refuse := func(err error, format string, args ...any) probe {
		return probe{device: p.device, err: &Error{Op: "use", Path: p.volume.Device, Block: NoBlock,
			Found: fmt.Sprintf("carries volume %s and "+format, append([]any{p.volume.UUID}, args...)...), Err: err}}
	}
	for _, up := range m.above(p.device) {
		q := read(up)
		if q.err != nil {
			return refuse(q.err, "is part of %s, which cannot be read", up.name)
		}
		if q.volume != nil && q.volume.UUID == p.volume.UUID {
			p = q
		}
	}
	if users := m.users(p.device); len(users) > 0 {
		return refuse(ErrOccupied, "is in use by %s, without that volume", strings.Join(users, ", "))
	}
	if p.volume.Owner != "" {
		return probe{device: p.device, err: occupiedError(p.volume)}
	}
	return p
}

// users returns the names of the partitions of d, and of the devices that are built on it.
func (m *machine) users(d *blockDevice) []string {
	var users []string
	for _, name := range m.partitions(d.name) {
		users = append(users, "partition "+name)
	}
	for _, name := range d.holders {
		if up := m.devices[name]; up != nil && up != d {
			users = append(users, name)
		}
	}
	return users
}

// start reads devices, several at a time, until ctx ends. A slow read frees its slot, so hung devices cannot keep the
// others from being read.
func (s *scan) start(ctx context.Context, m *machine, devices []*blockDevice) <-chan probe {
	results := make(chan probe, len(devices)) // buffered, so that late readers do not block
	slots := make(chan struct{}, maxParallelReads)
	go func() {
		for _, d := range devices {
			select {
			case slots <- struct{}{}:
			case <-ctx.Done():
				return
			}
			go func() {
				release := sync.OnceFunc(func() { <-slots })
				defer release()
				defer time.AfterFunc(slowRead, release).Stop()
				results <- s.read(m, d)
			}()
		}
	}()
	return results
}

// read reads one device. Neither another file system nor an empty drive is an error.
func (s *scan) read(m *machine, d *blockDevice) probe {
	p := probe{device: d}
	if d.suspended {
		p.err = &Error{
			Op:    opOpen,
			Path:  d.name,
			Block: NoBlock,
			Found: "device-mapper has suspended it (dmsetup resume)",
			Err:   unix.EAGAIN,
		}
		return p
	}
	var v *Volume
	path, err := m.path(d)
	if err == nil {
		v, err = s.open(path)
	}
	if err == nil {
		return m.probe(d, v)
	}
	if !errors.Is(err, ErrNotOCFS2) && !noMedium(err) {
		p.err = err
	}
	return p
}

// probe returns the result for the volume v on d. It sets v.Owner if d is a partition of a replica.
func (m *machine) probe(d *blockDevice, v *Volume) probe {
	if v.Owner == "" {
		var err error
		if v.Owner, err = m.replicaBelow(d); err != nil {
			return probe{device: d, err: err}
		}
	}
	return probe{device: d, volume: v}
}
