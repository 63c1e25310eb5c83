// SPDX-License-Identifier: Apache-2.0

// Package guestdisk makes a libvirt guest boot from the disks that it last ran with. A snapshot, a block job or a
// hot plug changes the disks of a running guest, but not the file that defines it.
//
// The guest's holder calls [Follow], which writes the record .o2cb-guests/UUID/disks on each volume of the guest.
// [Resolve] merges a definition with that record. If the definition names an image that the guest has replaced, the
// boot uses the replacement. An image that the record does not know is an edit by the administrator, and stays.
// [Boot.Check] refuses the boot if the record may be stale, and [Accept] ends such a refusal.
//
// The package uses these words:
//
//   - The definition is the XML from which the guest is started.
//   - The holder is the process that holds the guest's locks while its QEMU runs.
//   - A target is the name of a disk in the guest, such as vda. An image is the file or device with the disk's
//     data.
//   - An overlay is a qcow2 image that names another image as its backing file, as after a snapshot.
//   - A former image of a disk is one that its current image has replaced.
//   - A stamp is the size and the modification time of a file. It shows whether the file was written later.
//   - A record is tainted if a user other than root can change it, and so could name any file in it.
//
// In the code, d is a disk of the XML, and r is the corresponding disk of the record.
package guestdisk

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/internal/sys/trust"
)

// record is the content of the file UUID/disks. Hosts with different versions share it, so its fields must keep their meaning.
type record struct {
	Serial  int      `json:"serial"`  // of several copies, the one with the highest number counts
	Host    string   `json:"host"`    // where the guest ran
	Disks   []*disk  `json:"disks"`   // those in use come first
	Volumes []string `json:"volumes"` // the mount points of the volumes that have had a copy
	// Stamps has the size and the time of each former image and each harmless overlay. A stamp is empty while QEMU may write the file.
	Stamps map[string]string `json:"stamps,omitempty"`
	// Seen has the starts by older versions that the record accounts for.
	Seen []guestlock.LastStart `json:"seen,omitempty"`
	// Tainted is set if users other than root can write the record, or the one from which it was copied.
	Tainted bool `json:"tainted,omitempty"`
}

// guest is the XML of a guest together with the newest copy of its record. Serial is 0 if there is no record.
type guest struct {
	record
	host    guestlock.Host
	domain  guestlock.Domain
	root    *guestlock.Element    // the parsed XML
	disks   []*disk               // the disks of the XML; Disks has those of the record
	volumes []guestlock.Volume    // the volumes that should have a copy of the record
	ran     bool                  // a hook has recorded a start
	older   []guestlock.LastStart // the last starts by versions that write no record
	serials []int                 // the Serial of each usable copy
	damage  error                 // why a copy of the record cannot be used
}

// open parses a domain, and reads the record from the volumes of its images and from those that the record names.
func open(h guestlock.Host, text []byte) (g *guest, err error) {
	g = &guest{host: h}
	if g.domain, err = guestlock.ParseDomain(text); err != nil {
		return nil, err
	}
	if g.root, err = guestlock.ParseElement(text); err != nil {
		return nil, err
	}
	if g.domain.UUID == "" {
		return nil, fmt.Errorf("the definition of %s has no <uuid>", g.domain.Name)
	}
	g.disks = disksOf(h, g.root)
	var places []string
	for _, d := range g.disks {
		if d.writable() {
			places = append(places, d.Image)
		}
	}
	// The list grows during the loop, because each copy of the record can name more volumes.
	for i := 0; i < len(places); i++ {
		v, found, err := h.VolumeOf(places[i])
		if err != nil {
			return nil, err
		}
		if found && !slices.Contains(g.volumes, v) {
			g.volumes = append(g.volumes, v)
			places = append(places, g.read(v)...)
		}
	}
	return g, nil
}

// read takes the record of a volume if it is the newest so far, and returns the volumes that it names.
func (g *guest) read(v guestlock.Volume) []string {
	if last, found := v.LastStart(g.domain.UUID); found {
		g.ran = true
		if !last.Recorded {
			g.older = append(g.older, last)
		}
	}
	var r record
	path := v.Path(g.domain.UUID, "disks")
	switch err := guestlock.ReadJSON(path, &r); {
	case errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0:
		// This volume has no copy, or none that an ordinary user may read.
		return nil
	case err != nil:
		g.damage = err
		return nil
	case r.Serial <= 0 || slices.Contains(r.Disks, nil):
		g.damage = errors.New(path + " is not a record of a guest's disks")
		return nil
	}
	g.serials = append(g.serials, r.Serial)
	r.Tainted = r.Tainted || trust.Check(path) != nil
	// Of two copies with the same serial number, prefer the one that is not tainted.
	replacesTainted := r.Serial == g.Serial && g.Tainted
	if r.Serial > g.Serial || replacesTainted {
		g.record = r
	}
	return r.Volumes
}

// olderHost returns a host with an older o2cb that has run the guest since the record was written, or "". Such a
// host did not update the record. Its start is stored on the volume, so it still counts after all hosts were upgraded:
// a guest that has stayed off since would boot stale disks.
func (g *guest) olderHost() string {
	for _, last := range g.older {
		isLastStart := func(s guestlock.LastStart) bool { return s.Host == last.Host && s.Time.Equal(last.Time) }
		if g.Serial > 0 && !slices.ContainsFunc(g.Seen, isLastStart) {
			return last.Host
		}
	}
	return ""
}

// change applies an edit to the record, and writes it to all volumes unless they have that content.
func (g *guest) change(edit func()) (err error) {
	before, _ := json.Marshal(g.record) // it has only plain types
	edit()
	for _, v := range g.volumes {
		if !slices.Contains(g.Volumes, v.Dir) {
			g.Volumes = append(g.Volumes, v.Dir)
		}
	}
	after, _ := json.Marshal(g.record)
	allCopiesCurrent := slices.Equal(g.serials, slices.Repeat([]int{g.Serial}, len(g.volumes)))
	if slices.Equal(before, after) && allCopiesCurrent {
		return nil
	}
	g.Serial++
	text, _ := json.MarshalIndent(g.record, "", " ")
	for _, v := range g.volumes {
		failed := v.MakeDirectory(g.domain.UUID)
		if failed == nil {
			failed = smallfile.Commit(v.Path(g.domain.UUID, "disks"), v.Path(g.domain.UUID), text, 0o600)
		}
		err = errors.Join(err, failed)
	}
	return err
}

// stamp returns a text that changes with each write to a file, or "" if there is no such file.
func stamp(path string) string {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return ""
	}
	return fmt.Sprint(info.Size(), " ", info.ModTime().UnixNano())
}

// deleted is the stamp of a former image that was gone before it could be stamped. It matches no file.
const deleted = "deleted"

// usesImage reports whether a recorded disk is in use with that image.
func (g *guest) usesImage(path string) bool {
	return slices.ContainsFunc(g.Disks, func(d *disk) bool { return d.inUse() && d.Image == path })
}

// restamp brings Stamps up to date. It stamps the files that QEMU has closed, and forgets the overlays that are
// gone. busy lists the files that QEMU may still write. renew lists those that QEMU may have written since they
// were stamped.
func (g *guest) restamp(busy, renew []string) {
	stamps := map[string]string{}
	var former []string
	for _, d := range g.Disks {
		former = append(former, d.Former...)
	}
	for _, path := range slices.AppendSeq(slices.Concat(busy, former), maps.Keys(g.Stamps)) {
		switch current, recorded := stamp(path), g.Stamps[path]; {
		case slices.Contains(busy, path):
			stamps[path] = "" // its stamp is taken once QEMU has closed it
		case g.usesImage(path):
			// A current image needs no stamp, because the guest is expected to write it.
		case current == "":
			// The file is gone.
			if slices.Contains(former, path) { // a new file of that name must not pass for the former image
				stamps[path] = cmp.Or(recorded, deleted)
			}
		case current != recorded && (recorded == "" || slices.Contains(renew, path)):
			// The file has no stamp yet, or QEMU itself may have changed it.
			stamps[path] = current
			if info, err := os.Stat(path); err == nil && !g.Tainted { // after a direct write, OCFS2 has the time only in memory
				_ = os.Chtimes(path, time.Time{}, info.ModTime())
			}
		default:
			// Keep the old stamp, so that a change by another program stays visible.
			stamps[path] = recorded
		}
	}
	g.Stamps = stamps
}

// Moment is a point in the life of a guest's QEMU.
type Moment int

// The moments at which a holder records the disks.
const (
	Booted  Moment = iota // other disks than the recorded ones come from an edit of the definition
	Running               // the disks may have changed by a snapshot, a block job or a hot plug
	Ended                 // QEMU has exited
)

// maxUnused bounds the disks that the record keeps for their history.
const maxUnused = 64

// Follow records the disks of a guest on this host. Only the guest's holder may call it, and not during a migration.
func Follow(h guestlock.Host, live guestlock.Live, at Moment) error {
	g, err := open(h, live.XML)
	if err != nil {
		return err
	}
	var busy, backing []string
	for _, path := range live.Scratch {
		busy = append(busy, realPath(path))
	}
	for _, d := range g.disks {
		if at == Ended && d.element.First("mirror").Attr("ready") != "pivot" {
			d.Mirror = "" // the job has ended with QEMU
		}
		// The search for overlays compares modification times. After the clock was set back, the time of an image
		// can lie in the future, so correct it.
		if info, err := os.Stat(d.Image); err == nil && d.writable() && time.Until(info.ModTime()) > staleAfter/2 {
			_ = os.Chtimes(d.Image, time.Time{}, time.Now()) // the guest's next write does the same
		}
		d.XML = portable(d.element)
	}
	return g.change(func() {
		g.follow(at)
		for _, d := range g.disks {
			backing = append(backing, d.Backing...)
		}
		if live.BlockJob { // a commit writes to the backing files
			busy = append(busy, backing...)
		}
		g.restamp(busy, backing)
		g.Host = h.Name()
		g.Seen = g.older
		g.Tainted = false
	})
}

// follow replaces the recorded disks with those of the XML. The history of each disk carries over.
func (g *guest) follow(at Moment) {
	booted := at == Booted || g.Serial == 0
	// Find the recorded disk that each disk continues. In order of preference, it has the same image and target,
	// the same target in a guest that has kept running, the same image, or an image that has become a backing file.
	pairs, left := pair(g.disks, g.Disks,
		func(d, r *disk) bool { return sameImage(d, r) && d.Target == r.Target },
		func(d, r *disk) bool { return !booted && r.inUse() && d.Target == r.Target },
		sameImage,
		func(d, r *disk) bool { return slices.Contains(d.Backing, r.Image) })
	for _, d := range g.disks {
		r := pairs[d]
		if at == Ended && r != nil && sameImage(d, r) { // libvirt omits the chain that it has read from the images
			d.Backing = r.Backing
		}
		d.succeed(r)
		// A disk that was in use keeps its state. One that appears while the guest runs was plugged in, unless it
		// is a detached disk of the definition that has returned.
		if r != nil && r.inUse() {
			d.State = r.State
		} else if !booted && (r == nil || r.State != detached) {
			d.State = plugged
		}
	}
	// The guest no longer has the remaining disks of the record.
	for _, r := range left {
		if r.State == defined && !booted {
			r.State = detached
		} else if r.inUse() {
			r.State = unused
		}
		r.Mirror = ""
		if g.Tainted { // once the record is trusted again, a forged history could redirect a boot to any file
			r.Former = nil
		}
	}
	left = slices.DeleteFunc(left, func(r *disk) bool { return r.State == unused && r.Removable })
	g.Disks = slices.Concat(g.disks, left[:min(len(left), maxUnused)])
}
