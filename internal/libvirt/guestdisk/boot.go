// SPDX-License-Identifier: Apache-2.0

package guestdisk

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
)

// This file computes the XML for the next boot of a guest: its definition, with the changes that the record has.
// check.go decides whether that boot is safe.

// Boot is the next boot of a guest. [Resolve] returns it.
type Boot struct {
	XML     []byte           // the definition with the recorded disks
	Domain  guestlock.Domain // XML, parsed
	Changes []string         // how XML differs from the definition, as sentences for the administrator

	*guest
	pairs map[*disk]*disk // the recorded disk of each disk of the definition
	added []*disk         // the plugged disks that the definition lacks
	doubt *Refusal        // the first reason to refuse the boot, or nil
}

// Resolve merges a guest's definition with its record. It blocks while a volume does not respond.
func Resolve(h guestlock.Host, definition []byte) (*Boot, error) {
	g, err := open(h, definition)
	if err != nil {
		return nil, err
	}
	b := &Boot{XML: definition, Domain: g.domain, guest: g}
	// Pair each disk of the definition with the recorded disk that has its image, or has had it. Prefer one with
	// the same target.
	replaced := func(d, r *disk) bool { return slices.Contains(r.Former, d.Image) }
	b.pairs, b.added = pair(g.disks, g.Disks,
		func(d, r *disk) bool { return d.Target == r.Target && (sameImage(d, r) || replaced(d, r)) }, sameImage, replaced)
	b.added = slices.DeleteFunc(b.added, func(r *disk) bool { return r.State != plugged })
	for _, d := range g.disks {
		if r := b.pairs[d]; r != nil {
			b.update(d, r)
		}
	}
	for _, r := range b.added {
		b.add(r)
	}
	if len(b.Changes) > 0 {
		b.XML = []byte(g.root.String())
		b.Domain, err = guestlock.ParseDomain(b.XML)
	}
	return b, err
}

// Hosts returns the hosts that have the guest now, like [guestlock.Host.Hosts].
func (b *Boot) Hosts() ([]string, error) { return guestlock.HostsOn(b.volumes, b.domain.UUID) }

func (b *Boot) note(format string, args ...any) {
	b.Changes = append(b.Changes, fmt.Sprintf(format, args...))
}

// refuse records a reason to refuse the boot. Only the first reason is kept.
func (b *Boot) refuse(target, format string, args ...any) {
	b.doubt = cmp.Or(b.doubt, &Refusal{Disk: target, Found: fmt.Sprintf(format, args...)})
}

// untrusted ends the cause of a refusal that is due to a tainted record.
const untrusted = ", but other users can change that record"

// update makes the disk d of the definition match its recorded disk r.
func (b *Boot) update(d, r *disk) {
	isFormerImage := func(image string) bool {
		return slices.Contains(r.Former, image) && !slices.Contains(r.Backing, image)
	}
	switch {
	case b.Tainted && !d.writable():
		// Ignore a tainted record for a read-only, shareable or removable disk.
	case r.State == detached && b.Tainted:
		b.refuse(d.Target, "%s was detached"+untrusted, d.Target)
	case r.State == detached:
		devices := b.root.First("devices")
		devices.Children = slices.DeleteFunc(devices.Children, func(e *guestlock.Element) bool {
			return e == d.element
		})
		b.note("%s is omitted, because it was detached", d.Target)
	case !sameImage(d, r):
		b.redirect(d, r)
	case slices.ContainsFunc(d.Backing, isFormerImage):
		// The image is the same, but the definition lists a backing file that has left its chain.
		d.element.Remove("backingStore")
		if !b.Tainted {
			recorded, _ := guestlock.ParseElement([]byte(r.XML)) // without it, libvirt reads the chain from the images
			d.element.Children = append(d.element.Children, recorded.All("backingStore")...)
		}
		b.note("%s has other backing files", d.Target)
	}
}

// redirect replaces the image of d in the XML with the image that r has recorded.
func (b *Boot) redirect(d, r *disk) {
	recorded, err := guestlock.ParseElement([]byte(r.XML))
	switch {
	case b.Tainted && b.leadsTo(r.Image, d.Image):
		// The header of the image confirms the tainted record. Take only the file's name from the record, and none
		// of its XML.
		recorded, _ = guestlock.ParseElement([]byte("<disk type='file'><driver type='qcow2'/><source/></disk>"))
		recorded.First("source").SetAttr("file", r.Image)
	case b.Tainted || err != nil:
		b.refuse(d.Target, "%s last used %s in place of %s"+untrusted, d.Target, r.Image, d.Image)
		return
	}
	// A sibling <auth> or <encryption> belongs to the old image. libvirt moves it into <source> at a block job.
	parts := []string{"source", "backingStore", "auth", "encryption"}
	d.element.Remove(parts...)
	for _, name := range parts {
		d.element.Children = append(d.element.Children, recorded.All(name)...)
	}
	if d.element.First("driver") == nil {
		d.element.Children = append(d.element.Children, &guestlock.Element{
			Name:  "driver",
			Attrs: [][2]string{{"name", "qemu"}},
		})
	}
	d.element.First("driver").SetAttr("type", recorded.First("driver").Attr("type"))
	d.element.SetAttr("type", recorded.Attr("type"))
	allowMissingMedium(d.element, r)
	b.note("%s uses %s in place of %s", d.Target, cmp.Or(r.Image, "no medium"), cmp.Or(d.Image, "no medium"))
}

// allowMissingMedium lets the guest boot on a host that lacks the file of a CD.
func allowMissingMedium(e *guestlock.Element, r *disk) {
	hasMedium := r.Removable && r.Image != ""
	if hasMedium && e.Attr("type") != "network" && e.First("source") != nil {
		e.First("source").SetAttr("startupPolicy", "optional")
	}
}

// add adds a recorded disk to the XML. The disk was plugged in while the guest ran.
func (b *Boot) add(r *disk) {
	e, err := guestlock.ParseElement([]byte(r.XML))
	switch devices := b.root.First("devices"); {
	case b.Tainted || err != nil:
		b.refuse(r.Target, "%s was attached as %s"+untrusted, r.Image, r.Target)
	case slices.ContainsFunc(devices.All("disk/target"), func(t *guestlock.Element) bool { return t.Attr("dev") == r.Target }):
		b.refuse(r.Target, "%s was attached as %s, and the definition has another disk of that name", r.Image, r.Target)
	default:
		allowMissingMedium(e, r)
		devices.Children = append(devices.Children, e)
		b.note("%s is added, because it was attached with %s", r.Target, cmp.Or(r.Image, "no medium"))
	}
}

// Begin updates the record before the boot. The record forgets each change that the administrator has since made in
// the definition too. Otherwise the record would override a later edit that undoes the change.
func (b *Boot) Begin() error {
	if b.Serial == 0 || b.Tainted { // there is no record, or it cannot be trusted
		return nil
	}
	return b.change(func() {
		inDefinition := map[*disk]bool{}
		for d, r := range b.pairs {
			inDefinition[r] = true
			if r.State == plugged {
				r.State = defined
			}
			if r.Removable && sameImage(d, r) {
				r.Former = nil
			}
		}
		for _, r := range b.Disks {
			if r.State == detached && !inDefinition[r] {
				r.State = unused
			}
		}
	})
}

// Accept ends a refusal: it changes the record to match the definition, for the disks with these targets, or for
// all if there are none. Each of the steps is a sentence about something that the guest stops using. With dryRun,
// it writes nothing.
func Accept(h guestlock.Host, definition []byte, targets []string, dryRun bool) (steps []string, err error) {
	b, err := Resolve(h, definition)
	if err != nil {
		return nil, err
	}
	if len(b.volumes) == 0 {
		return nil, fmt.Errorf("no writable image of %s is on a mounted OCFS2 volume: mount it", b.domain.Name)
	}
	if hosts, err := b.Hosts(); err != nil || len(hosts) > 0 {
		return nil, cmp.Or(err, fmt.Errorf("%s runs on %s: shut it down first",
			b.domain.Name, strings.Join(hosts, " and ")))
	}
	root, _ := guestlock.ParseElement(definition) // Resolve has edited its own copy
	unmerged := disksOf(h, root)
	for _, target := range targets {
		if !slices.ContainsFunc(slices.Concat(unmerged, b.added), func(d *disk) bool { return d.Target == target }) {
			return nil, fmt.Errorf("%s has no disk %q: name a disk as in <target dev=…>", b.domain.Name, target)
		}
	}
	chosen := func(d *disk) bool { return len(targets) == 0 || slices.Contains(targets, d.Target) }
	for _, d := range unmerged {
		if chosen(d) && b.hasWrongFormat(d) {
			return nil, fmt.Errorf("%s is a qcow2 image: change the driver type of %s from raw to qcow2",
				d.Image, d.Target)
		}
	}
	edit := func() {
		// images maps the image of each accepted disk to its target.
		images := map[string]string{}
		for i, d := range unmerged {
			if chosen(d) {
				steps = append(steps, b.accept(d, b.pairs[b.disks[i]])...)
				images[d.Image] = d.Target
			}
		}
		for _, r := range b.added {
			if chosen(r) && r.State == plugged {
				r.State = unused
				steps = append(steps, fmt.Sprintf("%s with %s is not attached again", r.Target, r.Image))
			}
		}
		b.restamp(nil, nil)
		// With a stamp, an overlay no longer causes a refusal, unless it is written again.
		for overlay := range b.overlays(images) {
			b.Stamps[overlay] = stamp(overlay)
			steps = append(steps, "the overlay "+overlay+" is ignored, and becomes invalid at the next boot")
		}
		if len(targets) == 0 {
			b.Seen = b.older // this ends a refusal that is due to a start by an older version
		}
	}
	if dryRun {
		edit()
		return steps, nil
	}
	err = b.change(edit)
	return steps, err
}

// accept stores the disk d of the definition in the record, in place of r. r is nil if the record does not know the
// image of d.
func (b *Boot) accept(d, r *disk) (steps []string) {
	// An unknown image takes over the history of the recorded disk with the same target, unless that is paired with
	// another disk.
	for _, other := range b.Disks {
		hasSameName := other.State == defined && other.Target == d.Target
		if r == nil && hasSameName && !slices.Contains(slices.Collect(maps.Values(b.pairs)), other) {
			r = other
		}
	}
	if r != nil && !sameImage(d, r) {
		steps = append(steps, fmt.Sprintf("%s uses %s in place of %s",
			d.Target, cmp.Or(d.Image, "no medium"), cmp.Or(r.Image, "no medium")))
	} else if r != nil {
		d.Backing = r.Backing
	}
	d.succeed(r)
	d.XML = portable(d.element)
	b.Disks = slices.Insert(slices.DeleteFunc(b.Disks, func(other *disk) bool { return other == r }), 0, d)
	for _, image := range d.Former {
		delete(b.Stamps, image)
	}
	return steps
}
