// SPDX-License-Identifier: Apache-2.0

package reservation

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
)

// This file reads LVM's own list of the logical volumes on a physical volume. sysfs cannot replace it: it shows neither
// the volumes that are inactive here, nor the changes that another machine has made since this one activated them.
//
// The format is that of lib/format_text/layout.h in the source of LVM. A label in one of the first four sectors points to
// a metadata area. That area has a header, and a ring buffer with the text that vgcfgbackup(8) also writes.

// physicalVolume is what LVM has allocated on a device.
type physicalVolume struct {
	freeExtents int64
	volumes     []logicalVolume // those with extents on this device
}

type logicalVolume struct {
	name string // "vg/data"
	uuid string // of its device in the device mapper
	// internal is set for a part of another volume, such as the data of a thin pool or an image of a mirror.
	internal bool
}

var (
	errNoLabel    = errors.New("it has no label of LVM")
	errNoMetadata = errors.New("it has no copy of LVM's metadata")
	errMetadata   = errors.New("LVM's metadata has an unknown format")
)

const (
	lvmSector       = 512
	longestMetadata = 16 << 20
)

// readPhysicalVolume reads the label and the metadata of a device.
func readPhysicalVolume(device io.ReaderAt) (physicalVolume, error) {
	id, area, err := readLabel(device)
	if err != nil {
		return physicalVolume{}, err
	}
	text, err := readMetadata(device, area)
	if err != nil {
		return physicalVolume{}, err
	}
	return allocationOf(parseMetadata(text), id)
}

// readLabel returns the ID of a physical volume, and the offset of its first metadata area.
func readLabel(device io.ReaderAt) (id string, area int64, err error) {
	const (
		headerField = 20 // in the label: the offset of the header
		idLength    = 32
		listsStart  = idLength + 8 // in the header, after the ID and the size of the device
		entryLength = 16           // an offset and a size
	)
	start := make([]byte, 4*lvmSector)
	if _, err := device.ReadAt(start, 0); err != nil {
		return "", 0, err
	}
	for label := range slices.Chunk(start, lvmSector) {
		if !bytes.HasPrefix(label, []byte("LABELONE")) {
			continue
		}
		offset := binary.LittleEndian.Uint32(label[headerField:])
		if offset > lvmSector-listsStart {
			return "", 0, errMetadata
		}
		header := label[offset:]
		// The list of data areas ends with the offset 0. The list of metadata areas follows.
		for list := header[listsStart:]; len(list) >= 2*entryLength; list = list[entryLength:] {
			if binary.LittleEndian.Uint64(list) == 0 {
				return string(header[:idLength]), int64(binary.LittleEndian.Uint64(list[entryLength:])), nil
			}
		}
		return "", 0, errMetadata
	}
	return "", 0, errNoLabel
}

// readMetadata returns the committed text of a metadata area.
func readMetadata(device io.ReaderAt, area int64) (string, error) {
	const (
		magic   = " LVM2 x[5A%r0N*>"
		ignored = 1 // a flag: LVM does not update this copy
	)
	if area == 0 {
		return "", errNoMetadata
	}
	header := make([]byte, lvmSector)
	if _, err := device.ReadAt(header, area); err != nil {
		return "", err
	}
	areaSize := binary.LittleEndian.Uint64(header[32:])
	offset := binary.LittleEndian.Uint64(header[40:])
	length := binary.LittleEndian.Uint64(header[48:])
	flags := binary.LittleEndian.Uint32(header[60:])
	if !bytes.HasPrefix(header[4:], []byte(magic)) || offset > areaSize || length > longestMetadata {
		return "", errMetadata
	}
	if length == 0 || flags&ignored != 0 {
		return "", errNoMetadata
	}
	text := make([]byte, length)
	untilEnd := min(length, areaSize-offset)
	if _, err := device.ReadAt(text[:untilEnd], area+int64(offset)); err != nil {
		return "", err
	}
	// The ring buffer continues after the header.
	if untilEnd < length {
		if _, err := device.ReadAt(text[untilEnd:], area+lvmSector); err != nil {
			return "", err
		}
	}
	return string(text), nil
}

// section is a part of the metadata: "name { key = value ... }".
type section struct {
	name     string
	values   map[string]string
	sections []*section
}

// parseMetadata returns the first section of a text, which is the volume group, or nil if that is incomplete. LVM writes
// one item in each line, but can continue a list in further lines.
func parseMetadata(text string) *section {
	var open []*section
	var key string
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if name, opens := strings.CutSuffix(line, " {"); opens {
			open = append(open, &section{name: name, values: map[string]string{}})
			continue
		}
		if len(open) == 0 {
			continue
		}
		current := open[len(open)-1]
		name, value, assigns := strings.Cut(line, " = ")
		switch {
		case assigns:
			key = name
			current.values[key] = value
		case line != "}":
			current.values[key] += line
		case len(open) == 1:
			return current
		default:
			open = open[:len(open)-1]
			parent := open[len(open)-1]
			parent.sections = append(parent.sections, current)
		}
	}
	return nil
}

// below returns the sections inside the one with a name.
func (s *section) below(name string) []*section {
	for _, inner := range s.sections {
		if inner.name == name {
			return inner.sections
		}
	}
	return nil
}

// id returns the ID as labels and the device mapper write it, without hyphens.
func (s *section) id() string { return strings.ReplaceAll(strings.Trim(s.values["id"], `"`), "-", "") }

// number returns a value, or 0.
func (s *section) number(key string) int64 {
	n, _ := strconv.ParseInt(s.values[key], 10, 64)
	return n
}

// allocationOf finds the physical volume with an ID in a volume group.
func allocationOf(group *section, id string) (physicalVolume, error) {
	if group == nil {
		return physicalVolume{}, errMetadata
	}
	all := group.below("physical_volumes")
	i := slices.IndexFunc(all, func(s *section) bool { return s.id() == id })
	if i < 0 || all[i].number("pe_count") == 0 {
		return physicalVolume{}, errMetadata
	}
	name := `"` + all[i].name + `"`
	pv := physicalVolume{freeExtents: all[i].number("pe_count")}
	for _, lv := range group.below("logical_volumes") {
		var extents int64
		for _, segment := range lv.sections {
			// A linear segment has one stripe. The extents of a type without stripes count as free, which is the safe error.
			if stripes := segment.number("stripe_count"); stripes > 0 {
				stripesHere := int64(strings.Count(segment.values["stripes"], name))
				extents += stripesHere * segment.number("extent_count") / stripes
			}
		}
		if extents == 0 {
			continue
		}
		pv.freeExtents -= extents
		pv.volumes = append(pv.volumes, logicalVolume{
			name:     group.name + "/" + lv.name,
			uuid:     "LVM-" + group.id() + lv.id(),
			internal: !strings.Contains(lv.values["status"], `"VISIBLE"`),
		})
	}
	return pv, nil
}
