// SPDX-License-Identifier: Apache-2.0

package guestdisk

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
)

// state says how a recorded disk relates to the guest's definition.
type state string

const (
	defined  state = ""         // the guest has booted with it
	plugged  state = "plugged"  // it was attached later, and the next boot adds it
	detached state = "detached" // the next boot omits it
	unused   state = "unused"   // it is kept only for its history
)

// disk is a disk of a definition, of a running guest or of a record.
type disk struct {
	Target    string   `json:"target"`              // its name in the guest, such as vda
	Image     string   `json:"image"`               // empty for a drive without a medium
	Backing   []string `json:"backing,omitempty"`   // the images behind Image
	Former    []string `json:"former,omitempty"`    // the images that Image has replaced, oldest first
	Mirror    string   `json:"mirror,omitempty"`    // the target of a block job that can pivot at any moment
	Removable bool     `json:"removable,omitempty"` // a CD or a floppy
	State     state    `json:"state,omitempty"`
	XML       string   `json:"xml,omitempty"` // the element, without what belongs to one QEMU

	element *guestlock.Element // nil in a record
	format  string             // of Image; empty in a record
}

// inUse reports whether the guest had the disk when it last ran.
func (d *disk) inUse() bool { return d.State == defined || d.State == plugged }

// writable reports whether the disk has data that only this guest writes.
func (d *disk) writable() bool {
	return !d.Removable && d.element.First("readonly") == nil && d.element.First("shareable") == nil
}

// disksOf returns the disks of a domain. It omits transient disks, whose writes end with QEMU anyway.
func disksOf(h guestlock.Host, domain *guestlock.Element) (disks []*disk) {
	for _, e := range domain.All("devices/disk") {
		if e.First("transient") != nil {
			continue
		}
		d := &disk{Target: e.First("target").Attr("dev"), Image: imageOf(h, e), Mirror: imageOf(h, e.First("mirror")),
			Removable: e.Attr("device") == "cdrom" || e.Attr("device") == "floppy", element: e, format: formatOf(e)}
		for layer := e.First("backingStore"); layer.First("source") != nil; layer = layer.First("backingStore") {
			d.Backing = append(d.Backing, imageOf(h, layer))
		}
		disks = append(disks, d)
	}
	return disks
}

// imageOf names the source of a disk or a layer, in the same way on each host. Only a file or a device has an absolute path.
func imageOf(h guestlock.Host, layer *guestlock.Element) string {
	s := layer.First("source")
	if file := s.Attr("file"); file != "" {
		return realPath(file)
	}
	if pool, volume := s.Attr("pool"), s.Attr("volume"); pool != "" {
		return cmp.Or(realPath(h.Path(guestlock.Image{Pool: pool, Volume: volume})), pool+"/"+volume)
	}
	if protocol := s.Attr("protocol"); protocol != "" {
		return protocol + "://" + s.First("host").Attr("name") + s.First("host").Attr("socket") + "/" + s.Attr("name")
	}
	return cmp.Or(s.Attr("dev"), s.Attr("dir"), s.Attr("path"))
}

// realPath resolves the links of a path, also if its file has been deleted.
func realPath(path string) string {
	if !filepath.IsAbs(path) || path == "/" || strings.HasPrefix(path, "/dev/") { // the links in /dev differ between hosts
		return path
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	return filepath.Join(realPath(filepath.Dir(path)), filepath.Base(path))
}

// portable removes from the element of a running disk what belongs to one QEMU, so that any host can boot it. It
// returns the result as XML.
func portable(e *guestlock.Element) string {
	e.Remove("privateData", "diskSecretsPlacement", "dataStore", "mirror")
	e.Children = slices.DeleteFunc(e.Children, func(c *guestlock.Element) bool {
		return c.Name == "alias" || c.Name == "address"
	})
	backingHasSecret := false
	for layer := e; layer != nil; layer = layer.First("backingStore") {
		layer.SetAttr("index", "")
		for _, source := range layer.All("source") {
			source.SetAttr("index", "")
			source.SetAttr("tlsFromConfig", "")
			backingHasSecret = backingHasSecret || layer != e && source.First("*/secret") != nil
		}
	}
	// Keep the backing chain only if it names a secret. Otherwise libvirt reads the chain from the images, whose
	// headers stay correct when a block job changes it.
	if !backingHasSecret {
		e.Remove("backingStore")
	}
	return e.String()
}

// pair maps each of the disks to at most one recorded disk, and returns the recorded disks that are left over. The
// rules are in order of preference: each is tried for all disks before the next one. A removable disk is paired
// only with a removable disk of the same target.
func pair(disks, recorded []*disk, rules ...func(d, r *disk) bool) (map[*disk]*disk, []*disk) {
	pairs, left := map[*disk]*disk{}, slices.Clone(recorded)
	for _, rule := range rules {
		for _, d := range disks {
			at := slices.IndexFunc(left, func(r *disk) bool {
				isCompatible := d.Removable == r.Removable && (!d.Removable || d.Target == r.Target)
				return isCompatible && rule(d, r)
			})
			if at >= 0 && pairs[d] == nil {
				pairs[d] = left[at]
				left = slices.Delete(left, at, at+1)
			}
		}
	}
	return pairs, left
}

func sameImage(d, r *disk) bool { return d.Image == r.Image }

// maxFormer bounds the history of a disk that gets a new overlay each night.
const maxFormer = 200

// succeed makes d the successor of the recorded disk r, which may be nil. It sets d.Former to the former images of
// r, the backing files of d, and the image of r, without duplicates and without d's own image.
func (d *disk) succeed(r *disk) {
	former := slices.Clone(d.Backing)
	slices.Reverse(former) // oldest first
	if r != nil {
		former = slices.Concat(r.Former, former, []string{r.Image})
	}
	for _, image := range former {
		if image != d.Image && !slices.Contains(d.Former, image) {
			d.Former = append(d.Former, image)
		}
	}
	// A drive remembers only its first medium, which is that of the definition. If the definition later names any
	// other medium, the administrator has edited it.
	if d.Removable && len(d.Former) > 0 {
		d.Former = slices.DeleteFunc(former[:1], func(image string) bool { return image == d.Image })
	}
	// Shorten a long history in the middle, because a definition names one of the first images or a recent one.
	if excess := len(d.Former) - maxFormer; excess > 0 {
		d.Former = slices.Delete(d.Former, maxFormer/2, maxFormer/2+excess)
	}
}
