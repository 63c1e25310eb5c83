// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// Patience is how long a search waits for unresponsive devices. It is ample for a disk to spin up.
	Patience = 15 * time.Second
	// findSettle is how long it still waits for them after all volumes were found. One may hold a copy.
	findSettle = time.Second
)

// Find is like FindAll, for one volume.
func Find(ctx context.Context, root, uuid string) (*Volume, error) {
	return newScan(root).find(ctx, uuid)
}

// FindAll returns the volumes with the given UUIDs, in the same order. The UUIDs may be in upper or
// lower case, with or without dashes. It scans all block devices in sysfs once, regardless of their
// names. Among stacked devices, such as a multipath device and its paths, it returns the topmost
// that holds the volume. Between a loop device and its backing disk, it returns the disk.
//
// A hung disk delays FindAll by a second if all volumes were found without it, and otherwise by
// Patience. The read continues in the background until the kernel abandons it, and this process
// cannot exit before then.
//
// Each volume must be on one device or one stack of devices. If it is on two, such as a disk and
// its snapshot, choosing the wrong one would form a separate cluster. FindAll then fails with
// ErrAmbiguous and names both, and the caller must specify the device. Other errors wrap ctx.Err()
// or ErrNotFound. The latter lists the missing UUIDs and the problems of up to three unreadable
// devices (ETIMEDOUT for one that does not respond).
func FindAll(ctx context.Context, root string, uuids []string) ([]*Volume, error) {
	return newScan(root).findAll(ctx, uuids)
}

func (s *scan) find(ctx context.Context, uuid string) (*Volume, error) {
	found, err := s.findAll(ctx, []string{uuid})
	if err != nil {
		return nil, err
	}
	return found[0], nil
}

func (s *scan) findAll(ctx context.Context, uuids []string) ([]*Volume, error) {
	q, err := s.run(ctx, uuids)
	if err != nil {
		return nil, err
	}
	return q.finish()
}

// run reads the devices until all have answered, or a time limit has passed.
func (s *scan) run(ctx context.Context, uuids []string) (*lookup, error) {
	m, err := s.list()
	if err != nil {
		return nil, err
	}
	q := newLookup(m, uuids)
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	devices := m.readable()
	results := s.start(ctx, m, devices)
	limit := time.NewTimer(Patience)
	defer limit.Stop()
	// The time limit is Patience until every wanted volume is found. From then
	// on the search is settling: it waits only findSettle for each further
	// answer.
	settling := false
	for range devices {
		if !settling && q.complete() {
			settling = true
			limit.Reset(findSettle)
		}
		select {
		case p := <-results:
			q.add(p)
			// A copy may be on any of thousands of disks, so keep waiting while answers arrive.
			if settling {
				limit.Reset(findSettle)
			}
		case <-limit.C:
			return q, nil
		case <-ctx.Done():
			return nil, &Error{Op: "scan block devices", Block: NoBlock, Err: ctx.Err()}
		}
	}
	return q, nil
}

// lookup is a search for volumes, with what is known so far.
type lookup struct {
	machine   *machine
	wanted    []string // UUIDs as on the disk; empty for a scan of all volumes
	answers   map[string]probe
	sightings map[string][]sighting // by UUID
}

// sighting is a device that holds a wanted volume. The sighting is settled when all
// devices above it have answered, because one of them may hold the volume too
// and is then preferred.
type sighting struct {
	device *blockDevice
	above  []*blockDevice // must answer before it is known which device to use
}

func newLookup(m *machine, uuids []string) *lookup {
	q := &lookup{machine: m, answers: map[string]probe{}, sightings: map[string][]sighting{}}
	for _, uuid := range uuids {
		q.wanted = append(q.wanted, strings.ToUpper(strings.ReplaceAll(uuid, "-", "")))
	}
	return q
}

// add records the answer of one device.
func (q *lookup) add(p probe) {
	q.answers[p.device.name] = p
	if p.volume != nil && slices.Contains(q.wanted, p.volume.UUID) {
		q.sightings[p.volume.UUID] = append(q.sightings[p.volume.UUID], sighting{p.device, q.machine.above(p.device)})
	}
}

// complete reports whether each wanted volume has a settled sighting.
func (q *lookup) complete() bool {
	return len(q.wanted) > 0 && !slices.ContainsFunc(q.wanted, func(uuid string) bool {
		return !slices.ContainsFunc(q.sightings[uuid], q.settled)
	})
}

// settled reports whether all devices above a sighting's device have answered.
func (q *lookup) settled(c sighting) bool {
	return !slices.ContainsFunc(c.above, func(d *blockDevice) bool {
		_, answered := q.answers[d.name]
		return d.sectors > 0 && !answered
	})
}

// read returns the answer of a device, or a timeout error if it has not answered.
func (q *lookup) read(d *blockDevice) probe {
	p, answered := q.answers[d.name]
	if !answered && d.sectors > 0 {
		p = probe{
			device: d,
			err:    &Error{Op: "read", Path: d.name, Block: NoBlock, Found: "the disk does not answer", Err: unix.ETIMEDOUT},
		}
	}
	return p
}

// finish returns the volumes in the order they were asked for.
func (q *lookup) finish() ([]*Volume, error) {
	volumes := make([]*Volume, len(q.wanted))
	var missing []string
	var problems []error
	for i, uuid := range q.wanted {
		v, unusable, err := q.choose(uuid)
		if err != nil {
			return nil, err
		}
		volumes[i] = v
		if v == nil {
			missing = append(missing, uuid)
			problems = append(problems, unusable...)
		}
	}
	if len(missing) == 0 {
		return volumes, nil
	}
	for _, d := range q.machine.readable() {
		if p := q.read(d); p.err != nil {
			problems = append(problems, p.err)
		}
	}
	return nil, notFound(missing, problems)
}

// choose returns the volume with this UUID on the device that should be used,
// or nil if there is none. unusable explains each device that holds the volume
// but cannot be used. err wraps ErrAmbiguous if unrelated devices hold it.
func (q *lookup) choose(uuid string) (v *Volume, unusable []error, err error) {
	for _, c := range q.sightings[uuid] {
		if q.same(c.device, q.machine.hostDevice(c.device)) {
			continue // an image of the volume that is stored on the volume itself
		}
		if q.mirrors(c.device) {
			a := q.answers[c.device.name].volume
			b := q.answers[q.machine.backingDevice(c.device).name].volume
			if a.Area != b.Area {
				return nil, nil, &Error{Op: "find", Block: NoBlock, Err: ErrAmbiguous,
					Found: fmt.Sprintf("UUID %s is on %s with sectors of %d bytes and on %s with %d, and nodes see each other only where these are the same; detach the device that the other nodes do not use",
						uuid, a.Device, a.Area.BlockBytes, b.Device, b.Area.BlockBytes)}
			}
			continue
		}
		// All sightings must lead to the same topmost device, as the paths of a
		// multipath device do.
		p := topmostUsable(q.machine, q.read(c.device), q.read)
		switch {
		case p.err != nil:
			unusable = append(unusable, p.err)
		case v == nil:
			v = p.volume
		case v != p.volume:
			return nil, nil, ambiguous(uuid, v, p.volume)
		}
	}
	return v, unusable, nil
}

// mirrors reports whether d is a loop device whose backing device holds the same volume. The backing device is
// preferred, because writes to a loop device can stay in this node's page cache.
func (q *lookup) mirrors(d *blockDevice) bool { return q.same(d, q.machine.backingDevice(d)) }

// same reports whether two devices hold the same volume. other may be nil.
func (q *lookup) same(d, other *blockDevice) bool {
	if other == nil {
		return false
	}
	a, b := q.answers[d.name].volume, q.answers[other.name].volume
	return a != nil && b != nil && a.UUID == b.UUID
}

func ambiguous(uuid string, a, b *Volume) error {
	if a.Device > b.Device { // the message must not depend on which device answered first
		a, b = b, a
	}
	return &Error{Op: "find", Block: NoBlock, Err: ErrAmbiguous,
		Found: fmt.Sprintf("UUID %s is on %s and on %s, of which one may be a copy; a second path to the same disk is no copy; detach the copy, or give it a new UUID while no node has it mounted: tunefs.ocfs2 --cloned-volume COPY",
			uuid, a.Device, b.Device)}
}

// notFound returns a one-line error that wraps ErrNotFound and the first three problems.
func notFound(uuids []string, problems []error) error {
	err := ErrNotFound
	for i, p := range problems {
		if i == 3 {
			err = fmt.Errorf("%w; and %d more", err, len(problems)-i)
			break
		}
		err = fmt.Errorf("%w; %w", err, p)
	}
	return &Error{Op: "find", Block: NoBlock, Found: "UUID " + strings.Join(uuids, ", "), Err: err}
}
