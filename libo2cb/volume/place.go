// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Place is the location of a volume among the machine's block devices.
type Place struct {
	// Volume is the volume on the device that should be used. That is the named device, or a device
	// built on it that holds the same volume, such as a multipath device on its paths.
	Volume *Volume
	// Device is the kernel's short name of that device, as configfs shows it; empty for
	// an image file.
	Device string
	// Related lists the short names of the device and of the devices below and above it. A
	// heartbeat on any of them reaches the same sectors, so the disks below DRBD or a RAID are not
	// related to the devices above.
	Related []string
	// ReadOnly names a read-only device: this one, or one below it.
	ReadOnly string
	// Cached names a loop device, this one or one below it, whose writes stay in this
	// node's page cache, so that other nodes do not see them.
	Cached string
}

// Locate returns the place of the volume on path, a block device or an image file, on
// the machine whose sysfs is below root.
//
// It reads path and the devices built on it, and can block on each of them. The error is an *Error.
// It wraps [ErrOccupied] if something else uses the device, [ErrAmbiguous] if two devices built on
// it hold the volume, or an error of Open.
func Locate(root, path string) (*Place, error) { return newScan(root).locate(path) }

func (s *scan) locate(path string) (*Place, error) {
	v, err := s.open(path)
	if err != nil {
		return nil, err
	}
	m, err := s.list()
	if err != nil {
		return nil, err
	}
	number, err := m.stat(path)
	switch {
	case errors.Is(err, unix.ENOTBLK):
		return imagePlace(v)
	case err != nil:
		return nil, &Error{Op: opOpen, Path: path, Block: NoBlock, Err: err}
	}
	named := m.numbered(number)
	if named == nil {
		return nil, &Error{
			Op:    "use",
			Path:  path,
			Block: NoBlock,
			Found: "sysfs does not list it, so it is not known what else uses it",
			Err:   unix.ENODEV,
		}
	}
	p := m.probe(named, v)
	if p.err != nil {
		return nil, p.err
	}
	return m.place(p, func(d *blockDevice) probe { return s.read(m, d) })
}

// imagePlace is the place of a volume in a file.
func imagePlace(v *Volume) (*Place, error) {
	if v.Owner != "" {
		return nil, occupiedError(v)
	}
	return &Place{Volume: v}, nil
}

// place returns the place of the volume on the device that the caller has
// named. It calls read at most once for each device above that one.
func (m *machine) place(named probe, read func(*blockDevice) probe) (*Place, error) {
	answers := map[string]probe{named.device.name: named}
	once := func(d *blockDevice) probe {
		p, known := answers[d.name]
		if !known {
			p = read(d)
			answers[d.name] = p
		}
		return p
	}
	top := topmostUsable(m, named, once)
	if top.err != nil {
		return nil, top.err
	}
	// A device that holds the volume and is neither above nor below the chosen
	// one is a second copy.
	over := m.above(top.device)
	for _, up := range m.above(named.device) {
		p := once(up)
		related := up == top.device || slices.Contains(over, up) || slices.Contains(m.above(up), top.device)
		if p.volume != nil && p.volume.UUID == named.volume.UUID && !related {
			return nil, ambiguous(named.volume.UUID, p.volume, top.volume)
		}
	}
	place := &Place{Volume: top.volume, Device: top.device.name}
	// Collect the devices below and above the chosen one that reach the same
	// sectors.
	same := m.sameSectors(top.device)
	for _, d := range m.devices {
		if slices.Contains(same, d) || slices.Contains(m.sameSectors(d), top.device) {
			place.Related = append(place.Related, d.name)
		}
	}
	slices.Sort(place.Related)
	for _, d := range m.below(top.device) {
		if d.readOnly && place.ReadOnly == "" {
			place.ReadOnly = d.name
		}
		if d.cached && place.Cached == "" {
			place.Cached = d.name
		}
	}
	return place, nil
}

// numbered returns the device with a device number, or nil.
func (m *machine) numbered(number uint64) *blockDevice {
	for _, d := range m.devices {
		if d.number == number {
			return d
		}
	}
	return nil
}

// occupiedError is the error for a volume whose device has another owner.
func occupiedError(v *Volume) error {
	found := fmt.Sprintf("carries volume %s and is %s", v.UUID, v.Owner)
	switch {
	case strings.HasSuffix(v.Owner, ownerDRBD):
		found += " (start DRBD, make it primary, and use /dev/drbdN)"
	case strings.HasSuffix(v.Owner, ownerRAID):
		found += " (assemble the RAID, and use /dev/mdN)"
	}
	return &Error{Op: "use", Path: v.Device, Block: NoBlock, Found: found, Err: ErrOccupied}
}
