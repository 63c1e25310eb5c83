// SPDX-License-Identifier: Apache-2.0

package guestdisk

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
)

// readHeader reports whether a file begins like a qcow2 image, and returns the backing file that it names, if any.
// That alone proves nothing: a guest can write the same bytes to its raw disk.
func readHeader(path string) (backing string, isQcow2 bool) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return "", false
	}
	defer f.Close()
	var header struct {
		Magic   [4]byte
		Version uint32
		Offset  int64  // where the name of the backing file is; 0 if there is none
		Size    uint32 // the length of that name, at most 1023
	}
	if binary.Read(f, binary.BigEndian, &header) != nil || string(header.Magic[:]) != "QFI\xfb" {
		return "", false
	}
	if header.Offset == 0 || header.Size == 0 || header.Size > 1023 {
		return "", true
	}
	name := make([]byte, header.Size)
	if _, err := f.ReadAt(name, header.Offset); err != nil {
		return "", true
	}
	if name[0] == '/' {
		return realPath(string(name)), true
	}
	return realPath(filepath.Dir(path) + "/" + string(name)), true
}

// formatOf returns the format in which QEMU opens the image of a <disk>, or "" if the element does not say.
func formatOf(e *guestlock.Element) string {
	format := e.First("driver").Attr("type")
	if format == "" && e.Attr("type") == "file" {
		return "raw" // libvirt does not probe
	}
	return format
}

// recordedFormat is formatOf for a disk of a record.
func (d *disk) recordedFormat() string {
	e, err := guestlock.ParseElement([]byte(d.XML))
	if err != nil {
		return ""
	}
	return formatOf(e)
}

// rawImages returns the raw disks of this guest, and of all guests with a record on its volumes.
func (g *guest) rawImages() map[string]bool {
	raw := map[string]bool{}
	for _, d := range g.disks {
		raw[d.Image] = d.format == "raw"
	}
	for _, v := range g.volumes {
		for _, entry := range list(v.Path(), -1) {
			var r record
			if guestlock.ReadJSON(v.Path(entry.Name(), "disks"), &r) != nil {
				continue // the check of that guest reports a damaged record
			}
			for _, d := range r.Disks {
				// The name of an unused disk may belong to another file by now.
				if d != nil && d.State != unused && d.recordedFormat() == "raw" {
					raw[d.Image] = true
				}
			}
		}
	}
	return raw
}

// hasWrongFormat reports whether a definition names one of the guest's qcow2 images as a raw disk. That happens if an edit
// after a snapshot changes only the name of the file.
func (g *guest) hasWrongFormat(d *disk) bool {
	if d.format != "raw" || !d.writable() {
		return false
	}
	recorded := slices.IndexFunc(g.Disks, func(r *disk) bool { return sameImage(d, r) })
	if recorded >= 0 && g.Disks[recorded].recordedFormat() != "qcow2" {
		return false // the guest has not used it as qcow2
	}
	if stamp(d.Image) == "" { // not a file
		return false
	}
	backing, isQcow2 := readHeader(d.Image)
	if recorded >= 0 {
		return isQcow2 // without the header, the image has been converted to raw
	}
	// The record does not know the file. A header proves something only if it names one of the guest's images.
	return stamp(backing) != "" && slices.ContainsFunc(g.Disks, func(r *disk) bool { return r.Image == backing })
}
