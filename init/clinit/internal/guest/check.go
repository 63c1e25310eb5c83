// SPDX-License-Identifier: Apache-2.0

package guest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/libvirt/guestdisk"
	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// This file checks the definitions of guests without starting them. Check finds what would keep a guest from starting
// on this host. Losses finds the data that a guest would lose if it started on another one.

// mistake is something wrong with a definition: what was found, what was expected, and how to fix it.
type mistake struct{ found, expected, fix string }

func (m *mistake) Error() string { return m.found + ": " + m.fix }

// mistakes holds all errors of a definition.
type mistakes []*mistake

// Error returns one line, because it goes into logs and into the status.
func (all mistakes) Error() string {
	var texts []string
	for _, m := range all {
		texts = append(texts, m.Error())
	}
	return strings.Join(texts, "; ")
}

// load reads the definition of a guest, or the text that is about to replace it. It gives the guest the disks that it last ran with.
// If only the name or the UUID is wrong, it also returns a Boot, of which only the fields XML and Domain may be used.
func load(locks guestlock.Host, name string, g cltab.Guest) (*guestdisk.Boot, mistakes) {
	file := g.File
	const expected = "the XML definition of a libvirt guest"
	// The definition may have a password. The file may be its only copy, so a virsh that fails must not empty it.
	write := fmt.Sprintf("(umask 077; virsh dumpxml --inactive --security-info %s >%s.new && mv %[2]s.new %[2]s)",
		shellword.Quote(name), shellword.Quote(file))
	if info, err := os.Stat(file); err == nil && (!info.Mode().IsRegular() || info.Size() > guestlock.MaxDefinition) {
		return nil, mistakes{&mistake{file + " is not a small regular file", expected, "name the XML file, not the image"}}
	}
	text, err := os.ReadFile(file)
	switch {
	case g.Proposed != "":
		text = []byte(g.Proposed)
	case errors.Is(err, fs.ErrNotExist) && g.Copied():
		return nil, mistakes{&mistake{file + " does not exist", expected,
			"correct the path, or get it with clbuild from the node that has it, or type: mkdir -p " +
				shellword.Quote(filepath.Dir(file)) + " && " + write}}
	case errors.Is(err, fs.ErrNotExist):
		return nil, mistakes{&mistake{file + " does not exist", expected,
			"mount its volume, correct the path, or type: " + write}}
	case err != nil:
		return nil, mistakes{&mistake{err.Error(), expected, "make the file readable"}}
	}
	var wrong mistakes
	d, err := guestlock.ParseDomain(text)
	hasUUID := d.UUID != ""
	if err != nil {
		wrong = append(wrong, &mistake{file + ": " + err.Error(), expected, "correct it, or type: " + write})
		invalid, isXML := errors.AsType[*guestlock.IdentityError](err)
		if !isXML {
			return nil, wrong
		}
		d, hasUUID = invalid.Rest, invalid.Rest.UUID != "" || invalid.UUID != nil
		d.Name = cmp.Or(d.Name, name)
	}
	if d.Name != name {
		wrong = append(wrong, &mistake{fmt.Sprintf("%s defines the guest %q", file, d.Name),
			fmt.Sprintf("the name %q", name), "use the same name in the table and in the file"})
	}
	if !hasUUID {
		wrong = append(wrong, &mistake{file + " has no <uuid>", "one UUID for all hosts, which names the guest's lock",
			"add a line <uuid>…</uuid> with the output of uuidgen"})
	}
	if err != nil || !hasUUID { // the record of its disks cannot be looked up
		return &guestdisk.Boot{XML: text, Domain: d}, wrong
	}
	b, err := guestdisk.Resolve(locks, text)
	if err != nil {
		return nil, append(wrong, &mistake{err.Error(), "a readable volume", "check the volume: o2cb_ctl doctor"})
	}
	return b, wrong
}

// unsafeBoot returns a mistake if a boot from this definition could lose data, and otherwise nil. running says that
// the guest is taken to run on some host.
func unsafeBoot(b *guestdisk.Boot, file string, running bool) *mistake {
	if r := b.Check(running); r != nil {
		return &mistake{"a boot of " + b.Domain.Name + " that could lose data: " + r.Found,
			"the images that it last ran with", r.Fix(file, "")}
	}
	return nil
}

// snapshots reports a guest for which libvirt has a list of snapshots on this host. libvirt refuses to migrate it.
func snapshots(root, name string) *mistake {
	entries, _ := os.ReadDir(filepath.Join(root, "var/lib/libvirt/qemu/snapshot", name)) // only root can
	if len(entries) == 0 {
		return nil
	}
	snapshot := strings.TrimSuffix(entries[0].Name(), ".xml")
	return &mistake{"the snapshot " + snapshot + " keeps " + name + " from migrating", "no snapshot in libvirt's list",
		"to remove it from libvirt's list and keep all data, type on its host: virsh snapshot-delete --metadata " +
			shellword.Quote(name) + " " + shellword.Quote(snapshot)}
}

// unshared reports a guest that the hook ignores. Nothing would tell where such a guest runs, or keep it from running twice.
func unshared(locks guestlock.Host, d guestlock.Domain) *mistake {
	const expected = "a writable image on an OCFS2 volume"
	switch images, err := locks.Shared(d); {
	case err != nil:
		return &mistake{err.Error(), expected, "check the volume: o2cb_ctl doctor"}
	case len(images) == 0:
		return &mistake{"no writable image of " + d.Name + " is on a mounted OCFS2 volume", expected,
			"mount the volume, or move the image there"}
	}
	return nil
}

// withoutLibvirt reports a host without libvirt. Such a host has the hook too.
func withoutLibvirt() *mistake {
	if _, err := exec.LookPath("virsh"); err == nil {
		return nil
	}
	return &mistake{"virsh is missing", "a host with libvirt", "install the packages of libvirt, as on the other hosts"}
}

// Check compares the guests that a node may run with their definitions, and with the machine whose files are below root.
func Check(root, node string, table *cltab.Table) (findings conf.Findings) {
	locks := guestlock.New(root)
	warned := locks.Enabled() // a missing hook gets one warning, at the first guest
	for _, l := range table.Lines {
		if l.GuestAction() != cltab.GuestStart || !table.Policy(l.Group).Allows(node) {
			continue
		}
		report := func(severity cluster.Severity, m *mistake) {
			if m != nil {
				findings = append(findings, conf.Finding{
					Pos:      l.Pos,
					File:     l.Pos.File,
					Line:     l.Pos.Line,
					Column:   l.Pos.Column,
					Severity: severity,
					Code:     cltab.CodeGuest,
					Found:    m.found,
					Expected: m.expected,
					Mend:     m.fix,
				})
			}
		}
		lacks := func(m lack) {
			findings = append(findings, cluster.Violation{
				Severity: cluster.SeverityWarning,
				Code:     cltab.CodeMissing,
				Missing:  m.what,
				Found:    m.found,
				Expected: m.expected,
				Mend:     m.fix,
			}.At(l.Pos.File, l.Pos.Line, l.Pos.Column))
		}
		b, wrong := load(locks, l.Group, l.Guest)
		for _, m := range wrong {
			report(cluster.SeverityError, m)
		}
		if b != nil {
			var refusal *mistake
			if wrong == nil {
				hosts, _ := b.Hosts() // a volume that fails is reported below
				refusal = unsafeBoot(b, l.Guest.File, len(hosts) > 0)
			}
			if refusal != nil {
				lacks(lack{mistake: *refusal})
			} else {
				report(cluster.SeverityError, unshared(locks, b.Domain))
			}
			for _, m := range missing(root, l.Guest.File, b.XML, b.Domain) {
				// After a refusal, it is not known which images the guest needs.
				if refusal == nil || !isImage(locks, b.Domain, m.what) {
					lacks(m)
				}
			}
		}
		if _, err := os.Lstat(filepath.Join(root, "etc/libvirt/qemu/autostart", l.Group+".xml")); err == nil {
			report(cluster.SeverityWarning,
				&mistake{"libvirt starts " + l.Group + " at boot",
					"a guest that only clinit starts", "run virsh autostart --disable " + l.Group})
		}
		if _, runs := locks.Process(l.Group); runs {
			report(cluster.SeverityWarning, snapshots(root, l.Group))
		}
		if m := withoutLibvirt(); m != nil && root == "/" {
			lacks(lack{*m, "virsh"})
		}
		if !warned {
			warned = true
			report(cluster.SeverityWarning,
				&mistake{"no libvirt hook on this host, so it starts no guest",
					"the hook", "run o2cb_ctl libvirt enable"})
		}
	}
	return findings
}

// isImage reports whether a path is a writable image of a guest, or one of their backing files.
func isImage(locks guestlock.Host, d guestlock.Domain, path string) bool {
	return slices.ContainsFunc(slices.Concat(d.Writable, d.Backing), func(image guestlock.Image) bool {
		return locks.Path(image) == path
	})
}

// The places in a definition that name a file of the host: a path of elements, and an attribute after "@".
const (
	installedFiles = "devices/emulator os/loader os/nvram@template devices/*/rom@file devices/filesystem/binary@path"
	otherFiles     = "os/kernel os/initrd os/dtb os/shim os/acpi/table sysinfo/entry@file devices/disk/source@file devices/disk/source@dev " +
		"devices/disk/source@dir devices/disk/source/config@file devices/disk/source/identity@keyfile devices/disk/source/knownHosts@path " +
		"devices/filesystem/source@dir devices/filesystem/source@file devices/interface/script@path devices/input/source@dev " +
		"devices/input/source@evdev devices/rng/backend devices/tpm/backend/device@path devices/memory/source/path " +
		"devices/smartcard/database devices/graphics/gl@rendernode devices/video/model/acceleration@rendernode"
)

// values returns the texts at some places, which spaces separate. It omits what the guest can start without.
func values(doc *guestlock.Element, places string) (all []string) {
	for place := range strings.FieldsSeq(places) {
		path, attr, _ := strings.Cut(place, "@")
		for _, e := range doc.All(path) {
			value := e.Attr(attr)
			if attr == "" {
				value = e.Content()
			}
			if value != "" && e.Attr("startupPolicy") != "optional" && !slices.Contains(all, value) {
				all = append(all, value)
			}
		}
	}
	return all
}

// lack is a mistake about something that the definition names and this machine does not have.
type lack struct {
	mistake
	what string // the missing path, or a description; may be empty
}

// missing returns what a definition names and the machine below root lacks.
func missing(root, file string, text []byte, d guestlock.Domain) (all []lack) {
	doc, _ := guestlock.ParseElement(text) // d was parsed from it
	// need reports what as missing, unless one of the paths exists. Without paths it always reports it.
	need := func(what, fix string, paths ...string) {
		if !slices.ContainsFunc(paths, func(path string) bool {
			_, err := os.Stat(filepath.Join(root, path))
			return !errors.Is(err, fs.ErrNotExist)
		}) {
			all = append(all, lack{mistake{what + " is missing", "all that " + file + " names", fix}, what})
		}
	}
	change := ", or change " + file
	// Files and programs.
	for _, path := range values(doc, installedFiles) {
		need(path, "install the package that has it on the other hosts"+change, path)
	}
	var images []string
	for _, image := range slices.Concat(d.Writable, d.Backing) {
		if path := guestlock.New(root).Path(image); path != "" { // otherwise its pool is missing, or has no files
			images = append(images, path)
			need(path, "mount its volume, or move the image to an OCFS2 volume and correct "+file, path)
		}
	}
	for _, path := range values(doc, otherFiles) {
		if !slices.Contains(images, path) {
			need(path, "provide it on every host"+change, path)
		}
	}
	if doc.First("os").Attr("firmware") == "efi" {
		need("the UEFI firmware", "install the package ovmf or edk2-ovmf",
			"usr/share/qemu/firmware", "etc/qemu/firmware")
	}
	emulatesTPM := slices.Contains(values(doc, "devices/tpm/backend@type"), "emulator")
	if _, err := exec.LookPath("swtpm_setup"); err != nil && emulatesTPM {
		need("swtpm_setup", "install the packages swtpm and swtpm-tools")
	}
	// Objects of libvirt. A network or a pool with autostart counts as active, because it starts as soon as a call
	// starts libvirt's daemon.
	const activate = "define it as on the other hosts, and type: virsh %[1]s-start %[2]s && virsh %[1]s-autostart %[2]s"
	for _, name := range values(doc, "devices/interface/source@network devices/graphics/listen@network") {
		need("the active network "+name, fmt.Sprintf(activate, "net", shellword.Quote(name)),
			"run/libvirt/network/"+name+".xml", "etc/libvirt/qemu/networks/autostart/"+name+".xml")
	}
	for _, name := range values(doc, "devices/disk/source@pool") {
		need("the active storage pool "+name, fmt.Sprintf(activate, "pool", shellword.Quote(name)),
			"run/libvirt/storage/"+name+".xml", "etc/libvirt/storage/autostart/"+name+".xml")
	}
	for _, name := range values(doc, "devices/interface/filterref@filter") {
		need("the network filter "+name, "define it as on the other hosts, with virsh nwfilter-define",
			"etc/libvirt/nwfilter/"+name+".xml")
	}
	for _, name := range missingSecrets(doc) {
		need("the secret "+name, "define it as on the other hosts, with virsh secret-define and virsh secret-set-value")
	}
	// Devices of the host.
	for _, device := range doc.All("devices/*") {
		source, kind := device.First("source"), device.Attr("type")
		// QEMU creates these files, but not their folders.
		created := values(device, "log@file")
		address := source.First("address")
		usesHostLink := device.Name == "interface" && (kind == "bridge" || kind == "direct")
		pciDevice := device.Name == "hostdev" && kind == "pci"
		pciInterface := kind == "hostdev" && address.Attr("type") == "pci"
		switch {
		case source.Attr("startupPolicy") == "optional":
			// The guest starts without this device.
		case usesHostLink && source.Attr("network") == "":
			name := cmp.Or(source.Attr("bridge"), source.Attr("dev"))
			need("the interface "+name, "create it as on the other hosts"+change, "sys/class/net/"+name)
		case kind == "dev":
			need(source.Attr("path"), "connect the device"+change, source.Attr("path"))
		case kind == "file":
			created = append(created, values(device, "source@path")...)
		case kind == "mdev":
			need("the mediated device "+address.Attr("uuid"), "create it with mdevctl"+change,
				"sys/bus/mdev/devices/"+address.Attr("uuid"))
		case pciDevice || pciInterface:
			name := fmt.Sprintf("%04x:%02x:%02x.%x",
				number(address, "domain"), number(address, "bus"), number(address, "slot"), number(address, "function"))
			need("the PCI device "+name, "install the device"+change, "sys/bus/pci/devices/"+name)
		case kind == "usb" && source.First("vendor") != nil:
			vendor := number(source.First("vendor"), "id")
			product := number(source.First("product"), "id")
			if !hasUSB(root, vendor, product) {
				need(fmt.Sprintf("the USB device %04x:%04x", vendor, product),
					"connect it, or add startupPolicy='optional' to its <source> in "+file)
			}
		}
		for _, path := range created {
			need(filepath.Dir(path), "create this folder"+change, filepath.Dir(path))
		}
	}
	return all
}

// number returns 0 for an invalid attribute, which libvirt reports itself.
func number(e *guestlock.Element, attr string) uint64 {
	n, _ := strconv.ParseUint(e.Attr(attr), 0, 32)
	return n
}

func hasUSB(root string, vendor, product uint64) bool {
	files, _ := filepath.Glob(filepath.Join(root, "sys/bus/usb/devices/*/modalias"))
	return slices.ContainsFunc(files, func(file string) bool {
		text, _ := os.ReadFile(file)
		return strings.HasPrefix(string(text), fmt.Sprintf("usb:v%04Xp%04X", vendor, product))
	})
}

// missingSecrets asks libvirt, because an ephemeral secret has no file. It finds nothing if libvirt does not answer.
func missingSecrets(doc *guestlock.Element) []string {
	names := values(doc,
		"devices/tpm/backend/encryption@secret devices/*/*/secret@uuid devices/*/*/secret@usage devices/*/source/*/secret@uuid devices/*/source/*/secret@usage")
	if len(names) == 0 || os.Geteuid() != 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), callLimit)
	defer cancel()
	list, err := host{}.virsh(ctx, "secret-list")
	return slices.DeleteFunc(names, func(name string) bool {
		return err != nil || strings.Contains(strings.ToLower(list), strings.ToLower(name))
	})
}

// Losses warns of the state that a guest has only on this machine, whose files are below root. The guest would start
// on another host, but without that state.
func Losses(root, node string, table *cltab.Table) (findings conf.Findings) {
	locks := guestlock.New(root)
	for _, l := range table.Lines {
		policy := table.Policy(l.Group)
		if l.GuestAction() != cltab.GuestStart || !policy.Allows(node) || len(policy.Only) == 1 {
			continue
		}
		b, wrong := load(locks, l.Group, l.Guest)
		if wrong != nil || unshared(locks, b.Domain) != nil { // Check reports it
			continue
		}
		warn := func(code cluster.Code, found, fix string) {
			findings = append(findings, cluster.Violation{
				Severity: cluster.SeverityWarning,
				Code:     code,
				Found:    found,
				Expected: "a guest that keeps its state on every host",
				Mend:     fix,
			}.At(l.Pos.File, l.Pos.Line, l.Pos.Column))
		}
		d := b.Domain
		doc, _ := guestlock.ParseElement(b.XML) // d was parsed from it
		// Collect the paths to which the guest writes, and warn of those that only this machine has.
		written := values(doc, "devices/pstore/path devices/memory/source/path")
		for _, share := range doc.All("devices/filesystem") {
			if share.First("readonly") == nil {
				written = append(written, values(share, "source@dir source@file")...)
			}
		}
		live, err := locks.Live(d.Name)
		_, runs := locks.Process(d.Name)
		runs = runs && err == nil
		if runs {
			d = live.Domain
			for _, image := range b.Unrecorded(live) {
				warn(cltab.CodeGuest,
					"data that a failover would lose: "+d.Name+" writes to "+image+", which is neither recorded nor in its definition",
					"make sure that the volume has room, and type: o2cb_ctl libvirt disable && o2cb_ctl libvirt enable")
			}
		}
		for _, image := range d.Writable {
			written = append(written, locks.Path(image))
		}
		for _, path := range written {
			if isLocal(path) && table.Policy(l.Group).With == "" { // another group can bring the file system along
				warn(cltab.CodeGuest,
					"data that a failover would lose: "+d.Name+" writes to "+path+", which is not on shared storage",
					"stop the guest, move it to an OCFS2 volume, and correct "+l.Guest.File)
			}
		}
		// Check the files with the state of the TPM (*.permall) and the UEFI variables.
		for _, file := range d.Firmware {
			if shared, _ := locks.Locate([]guestlock.Image{{File: file}}); len(shared) == 0 {
				if fix := unsaved(root, d, file, runs, live); fix != "" {
					warn(guestlock.CodeUnsaved,
						"a TPM or UEFI variables that a failover would lose: the volume has no current copy of "+file,
						fix)
				}
			} else if filepath.Ext(file) == ".permall" && !swtpmMigrates() {
				warn(cltab.CodeGuest,
					"a guest that libvirt cannot migrate: "+file+" is on a volume, which needs swtpm 0.8",
					"stop the guest, remove the link, the mount or the <source> that puts its TPM there, and copy that file with its folders to /var/lib/libvirt/swtpm on the host that starts it next")
			}
		}
	}
	return findings
}

// isLocal reports whether a file or a folder is on a file system of one machine.
func isLocal(path string) bool {
	var fs unix.Statfs_t
	// The magic numbers of statfs(2) for further shared file systems.
	const gfs2, gpfs, lustre, beegfs = 0x01161970, 0x47504653, 0x0bd00bd0, 0x19830326
	info, err := os.Stat(path)
	if err != nil || info.Mode()&os.ModeDevice != 0 || unix.Statfs(path, &fs) != nil {
		return false
	}
	sharedTypes := []uint32{
		unix.OCFS2_SUPER_MAGIC, unix.NFS_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC,
		unix.SMB2_SUPER_MAGIC, unix.FUSE_SUPER_MAGIC, gfs2, gpfs, lustre, beegfs,
	}
	return !slices.Contains(sharedTypes, uint32(fs.Type))
}

// copyLimit is much longer than the hook takes to copy a change.
const copyLimit = 10 * time.Second

// unsaved returns a fix if this host has firmware state that the volume lacks, and otherwise "".
// file is the state of a TPM or the UEFI variables, which the hook copies to the volume. live is valid only if runs is
// set.
func unsaved(root string, d guestlock.Domain, file string, runs bool, live guestlock.Live) string {
	locks, path := guestlock.New(root), filepath.Join(root, file)
	local, _ := os.ReadFile(path)
	saved, _, err := locks.SavedFirmware(d, file)
	info, _ := os.Stat(path)
	hasLocalState := info != nil && len(local) > 0
	runsSteadily := runs && live.Running && !live.Migrating
	switch hosts, _ := locks.Hosts(d); {
	case err != nil && !os.IsPermission(err):
		return err.Error()
	case err != nil || !hasLocalState || bytes.Equal(local, saved):
		// The copy is current, there is nothing to copy, or this user may not read the copy.
	case runsSteadily && time.Since(info.ModTime()).Abs() > copyLimit:
		// The hook should have copied the last change by now.
		return "make sure that the volume has room, and type: o2cb_ctl libvirt disable && o2cb_ctl libvirt enable"
	case !runs && saved == nil && len(hosts) == 0:
		// The guest runs nowhere, and the volume has no copy at all.
		return fmt.Sprintf("if %s last ran on this host, start it here once, with virsh start %[1]s, so that the hook copies the file; otherwise rename the file", d.Name)
	}
	return ""
}

// swtpmMigrates reports whether libvirt migrates a TPM that is on shared storage. Check reports a missing swtpm.
func swtpmMigrates() bool {
	out, err := exec.Command("swtpm", "socket", "--print-capabilities").Output()
	return err != nil || bytes.Contains(out, []byte("cmdarg-migration"))
}
