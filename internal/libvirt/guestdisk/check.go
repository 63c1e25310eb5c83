// SPDX-License-Identifier: Apache-2.0

package guestdisk

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/internal/sys/trust"
)

// This file decides whether a boot could lose data, because the guest would write to an image that lacks its latest
// writes. Each check stores its finding in Boot.doubt.

// Refusal says why a boot could lose data.
type Refusal struct {
	Found string // a sentence for the administrator
	Disk  string // the target of the disk; empty if the doubt is about all disks

	hint   string // which images to consider
	rescue string // what to do instead, while the guest runs
}

// Fix returns the advice for the administrator. file is the path of the guest's definition. editor follows it in
// the text, and may say how to change that file.
func (r *Refusal) Fix(file, editor string) string {
	if r.rescue != "" {
		return r.rescue
	}
	fix := "make sure that " + file + editor + " names the image to use for " + cmp.Or(r.Disk, "each disk")
	if r.hint != "" {
		fix += " (" + r.hint + ")"
	}
	fix += ", and type: o2cb_ctl libvirt accept " + shellword.Quote(file)
	if r.Disk != "" {
		fix += " " + shellword.Quote(r.Disk)
	}
	return fix
}

// Check returns why the boot could lose data, or nil. running says that the guest runs now. Check then skips the
// checks that a backup in progress would fail.
func (b *Boot) Check(running bool) *Refusal {
	if b.damage != nil {
		b.doubt = &Refusal{Found: "the record of its disks cannot be used: " + b.damage.Error()}
	} else if host := b.olderHost(); host != "" {
		b.doubt = &Refusal{Found: "an older o2cb on " + host + " has run it last, and has not recorded its disks"}
	} else {
		b.checkImages(running)
	}
	if b.doubt == nil {
		return nil
	}
	refusal := *b.doubt
	lacks := b.lackedImages(refusal.Disk)
	if refusal.hint == "" && len(lacks) > 0 {
		refusal.hint = "it lacks " + strings.Join(lacks, " and ") + ", which the guest was last known to use"
	}
	return &refusal
}

// lackedImages returns the images that the guest has last used, and that the definition does not name. It considers the
// disk with a target, or all disks if target is empty.
func (b *Boot) lackedImages(target string) []string {
	var lacks []string
	for _, d := range slices.Concat(b.disks, b.added) {
		r := cmp.Or(b.pairs[d], d)
		isMissing := !sameImage(d, r) || (r.State == plugged && d == r) // d == r for a disk of b.added
		isFixedDisk := r.inUse() && !r.Removable
		isInDoubt := cmp.Or(target, d.Target) == d.Target
		if isMissing && isFixedDisk && isInDoubt {
			lacks = append(lacks, r.Image)
		}
	}
	return lacks
}

// checkImages checks each image that the guest would write, and sets b.doubt if one is unsafe.
func (b *Boot) checkImages(running bool) {
	images := map[string]string{} // the target of each image that the guest will write
	for _, d := range b.disks {
		r := b.pairs[d]
		switch {
		case r == nil:
			// The record does not know the disk, so the definition applies.
			r = d
		case r.State == detached:
			continue
		case !sameImage(d, r):
			b.checkImage(d.Target, r)
		}
		if sameImage(d, r) && b.hasWrongFormat(d) {
			b.doubt = cmp.Or(b.doubt, &Refusal{
				Found: d.Image + " is a qcow2 image, but its driver type is raw",
				Disk:  d.Target,
				hint:  "with driver type qcow2",
			})
		}
		if d.writable() && r != d {
			b.checkOlderImages(d, r)
		}
		if d.writable() {
			images[r.Image] = d.Target
		}
	}
	for _, r := range b.added {
		b.checkImage(r.Target, r)
		if !r.Removable {
			images[r.Image] = r.Target
		}
	}
	if running {
		b.checkVanishedImages(images)
		return
	}
	// The remaining checks could fail merely because a backup or a block job is in progress.
	for _, r := range b.Disks {
		if target, used := images[r.Image]; used && r.Mirror != "" {
			b.refuse(target, "its host failed while a block job copied %s to %s. The first file is current, unless the job has pivoted. "+
				"The second one can have another driver type", r.Image, r.Mirror)
		}
	}
	// A guest that has run before may have made a snapshot that the record has missed.
	if b.doubt == nil && (b.ran || b.Serial > 0) {
		for overlay, image := range b.overlays(images) {
			b.doubt = &Refusal{Found: overlay + " is an overlay of " + image + ", and can have newer data", Disk: images[image],
				hint: overlay + " with driver type qcow2 to keep that data, otherwise " + image}
		}
	}
}

// checkVanishedImages looks for an image of the running guest that is gone from its volume. Only QEMU still has the data
// of a deleted image, so the guest must not stop. images maps each image that the guest writes to its target.
func (b *Boot) checkVanishedImages(images map[string]string) {
	for _, r := range b.Disks {
		_, err := os.Stat(r.Image)
		hasVanished := images[r.Image] != "" && errors.Is(err, fs.ErrNotExist)
		if _, shared, _ := b.host.VolumeOf(r.Image); shared && r.inUse() && hasVanished {
			b.doubt = &Refusal{Found: r.Image + " was deleted or renamed while the guest runs",
				rescue: "do not stop the guest, which still has the data; type on its host: " +
					fmt.Sprintf("virsh blockcopy %s %s %s --wait --pivot --transient-job",
						shellword.Quote(b.domain.Name), shellword.Quote(r.Target), shellword.Quote(r.Image+".saved"))}
		}
	}
}

// checkOlderImages checks that the images which the recorded disk r has replaced are unchanged. Otherwise an
// administrator may have restored one, and expects the guest to use it.
func (b *Boot) checkOlderImages(d, r *disk) {
	for _, image := range append([]string{d.Image}, r.Backing...) {
		recorded, known := b.Stamps[image]
		if !known && image == d.Image && !b.usesImage(image) {
			recorded = deleted // older versions drop the stamp of a deleted file
		}
		current := stamp(image)
		changed := current != "" && recorded != "" && current != recorded
		if changed && image != r.Image {
			b.refuse(d.Target, "%s has changed since %s last used %s", image, d.Target, r.Image)
		}
	}
}

// checkImage refuses an image that the record has chosen if it is missing, or if its path may now mean other data.
// That applies to a device without a stable name, and to a local file of another host.
func (b *Boot) checkImage(target string, r *disk) {
	if r.Removable || !filepath.IsAbs(r.Image) {
		return
	}
	info, err := os.Stat(r.Image)
	if err != nil {
		b.refuse(target, "%s last used %s, which is missing", target, r.Image)
		return
	}
	name, _ := strings.CutPrefix(r.Image, "/dev/disk/by-")
	isDevice := info.Mode()&os.ModeDevice != 0
	hasStableName := slices.Contains([]string{"id", "uuid", "partuuid"}, filepath.Dir(name))
	if isDevice && !hasStableName {
		b.refuse(target, "%s last used %s, and that name can mean another device now; a name in /dev/disk/by-id cannot",
			target, r.Image)
		return
	}
	_, shared, _ := b.host.VolumeOf(r.Image)
	isLocalFile := !shared && info.Mode().IsRegular()
	if isLocalFile && b.Host != b.host.Name() {
		b.refuse(target, "%s last used %s on %s, and that file is not on an OCFS2 volume", target, r.Image, b.Host)
	}
}

// Unrecorded returns the images that the guest writes on this host, and that its next boot would lack although no edit
// of the definition has removed them. A holder from before an upgrade records nothing.
func (b *Boot) Unrecorded(live guestlock.Live) (images []string) {
	root, _ := guestlock.ParseElement(live.XML) // Live has parsed it
	for _, d := range disksOf(b.host, root) {
		isItsRecord := func(r *disk) bool { return r.inUse() && sameImage(d, r) }
		if d.writable() && !live.Migrating && !slices.ContainsFunc(slices.Concat(b.disks, b.Disks), isItsRecord) {
			images = append(images, d.Image)
		}
	}
	return images
}

// Verify is like [Boot.Check] for a start that uses the definition as it is, such as virsh start. It refuses a
// definition that names a replaced image, because nothing will correct that.
func Verify(h guestlock.Host, definition []byte) (*Refusal, error) {
	b, err := Resolve(h, definition)
	if err != nil {
		return nil, err
	}
	b.doubt, b.added = nil, nil // a start without a plugged disk loses no data
	for _, d := range b.disks {
		switch r := b.pairs[d]; {
		case !d.writable():
			delete(b.pairs, d)
		case r == nil:
			// The record does not know the image, so the administrator has chosen it.
		case !sameImage(d, r):
			b.refuse(d.Target, "%s last used %s, but this definition names the older image %s",
				d.Target, r.Image, d.Image)
		case r.State == detached:
			// This start attaches the disk again. Check would skip it in the state detached.
			r.State = unused
		}
	}
	return b.Check(false), nil
}

const (
	// staleAfter is how long an image must have been written after its overlay, before the overlay counts as a leftover.
	// QEMU still flushes an image just after a snapshot.
	staleAfter = time.Minute
	// maxSearch is how many files are examined outside the folders of the guest's images.
	maxSearch = 1000
	maxChain  = 200 // libvirt's own limit
)

// leadsTo reports whether a file is an overlay of an image, directly or through other overlays. Each overlay must
// be on OCFS2, and either in the folder of the image or in one that only root can change. A user who can create
// such an overlay could thus replace the image too.
func (g *guest) leadsTo(overlay, image string) bool {
	for range maxChain {
		if _, shared, _ := g.host.VolumeOf(overlay); !shared || stamp(overlay) == "" || overlay != realPath(overlay) {
			return false
		}
		if dir := filepath.Dir(overlay); dir != filepath.Dir(image) && trust.Check(dir) != nil {
			return false
		}
		overlay, _ = readHeader(overlay)
		if overlay == image {
			return true
		}
	}
	return false
}

// overlays searches for files that can have newer data than one of the images, and maps each to that image. images
// maps the path of each image to its target.
//
// It reads the whole of each folder in which the guest has had images. It then searches the guest's volumes breadth
// first, but examines only maxSearch more entries.
func (g *guest) overlays(images map[string]string) map[string]string {
	var imageDirs []string
	for _, d := range slices.Concat(g.disks, g.Disks) {
		for _, image := range append([]string{d.Image}, d.Former...) {
			_, shared, _ := g.host.VolumeOf(image)
			if shared && !d.Removable && !slices.Contains(imageDirs, filepath.Dir(image)) {
				imageDirs = append(imageDirs, filepath.Dir(image))
			}
		}
	}
	dirs := slices.Clone(imageDirs)
	for _, v := range g.volumes {
		if !slices.Contains(dirs, v.Dir) {
			dirs = append(dirs, v.Dir)
		}
	}
	found, rawImages := map[string]string{}, sync.OnceValue(g.rawImages)
	// The list grows during the loop, as subfolders are found.
	for i, budget := 0, maxSearch; i < len(dirs); i++ {
		limit := budget
		if i < len(imageDirs) {
			limit = -1 // all entries
		} else if budget <= 0 {
			break
		}
		entries := list(dirs[i], limit)
		if limit > 0 {
			budget -= len(entries)
		}
		for _, entry := range entries {
			path := filepath.Join(dirs[i], entry.Name())
			mayHoldImages := entry.IsDir() && entry.Name() != ".o2cb-guests"
			if mayHoldImages && !slices.Contains(dirs[:len(imageDirs)], path) && len(dirs) < maxSearch {
				dirs = append(dirs, path)
			} else if entry.Type().IsRegular() {
				image, _ := readHeader(path)
				namesImage := image != "" && images[image] != ""
				// A guest can write a qcow2 header to its raw disk, so a raw image is never an overlay.
				if namesImage && g.isNewer(path, image) && !rawImages()[path] {
					found[path] = image
				}
			}
		}
	}
	return found
}

// list returns up to limit entries of a folder, or all if limit is negative.
func list(dir string, limit int) []os.DirEntry {
	f, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	entries, _ := f.ReadDir(limit) // the start reports a volume that fails
	return entries
}

// isNewer reports whether an overlay can have newer data than its image.
func (g *guest) isNewer(overlay, image string) bool {
	// An overlay is harmless if it is unchanged since it was stamped, or if its stamp is empty, as for the file of
	// a backup job.
	if recorded, known := g.Stamps[overlay]; known && (recorded == "" || recorded == stamp(overlay)) {
		return false
	}
	overlayInfo, err := os.Stat(overlay)
	imageInfo, imageErr := os.Stat(image)
	return err == nil && (imageErr != nil || imageInfo.ModTime().Sub(overlayInfo.ModTime()) < staleAfter)
}
