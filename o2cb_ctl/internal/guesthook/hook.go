// SPDX-License-Identifier: Apache-2.0

package guesthook

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// This file handles the calls of libvirt. A start calls "prepare", "start" and "started". An incoming migration
// calls "migrate" before these, and a start from saved memory calls "restore". "release" follows the end of QEMU. A
// daemon that has restarted calls "reconnect" for each running guest.

const (
	// startLimit is longer than the time for which a volume blocks after a node has died, with the default timeouts.
	startLimit = 3 * time.Minute
	// shortLimit applies to waits after which the holder finishes the work by itself. It is short, because libvirt
	// blocks the guest during a call of the hook.
	shortLimit = 10 * time.Second
)

// ErrUndecided marks an error of [Host.Hook] that can also affect a guest without an image on a volume. The program
// must not exit with [Refused] then, so that the script decides.
var ErrUndecided = errors.New("the hook of o2cb has failed")

func undecided(err error) error { return fmt.Errorf("%w: %w", ErrUndecided, err) }

// Hook handles one call of libvirt's QEMU hook, with the guest's XML as its input. An error refuses
// a start, a restore or a migration. The hook's script ignores errors of other operations, because libvirt
// kills a guest if "reconnect" fails. See https://libvirt.org/hooks.html.
func (h Host) Hook(ctx context.Context, operation string, in io.Reader, out io.Writer) error {
	handle, known := map[string]func(context.Context, call) error{
		"migrate": h.onMigrate, "prepare": h.onPrepare, "start": h.onStart, "started": h.onStarted,
		"restore": h.onRestore, "reconnect": h.onReconnect, "release": h.onRelease,
	}[operation]
	if !known {
		return nil
	}
	if h.root == "/" && os.Geteuid() != 0 {
		return nil // libvirt also runs the hook for qemu:///session, whose user cannot take our locks
	}
	text, err := io.ReadAll(in)
	if err != nil {
		return undecided(err)
	}
	d, err := guestlock.ParseDomain(text)
	if err != nil {
		return undecided(err)
	}
	if d.UUID == "" {
		return undecided(fmt.Errorf("the XML of %s has no <uuid>", d.Name))
	}
	if _, err := h.Volumes(); err != nil {
		return undecided(err)
	}
	return handle(ctx, call{d, text, out})
}

// call is one call of the hook.
type call struct {
	guestlock.Domain
	XML []byte    // the guest's XML, as libvirt has passed it
	out io.Writer // libvirt reads changed XML from here
}

// onMigrate puts a ticket into the XML of an incoming migration, if the guest has images on OCFS2.
func (h Host) onMigrate(_ context.Context, c call) error {
	images, err := h.Shared(c.Domain)
	if err != nil {
		return err
	}
	if len(images) == 0 {
		// libvirt may still create images on a volume, and copy the disks into them.
		if len(c.Direct) > 0 {
			_ = h.leaveHint(c.UUID, copyHint) // an error must not refuse a guest on local disks
		}
		return nil
	}
	ticketed, err := h.issueTicket(c.Domain, c.XML)
	if err == nil {
		_, err = c.out.Write(ticketed)
	}
	return err
}

// onPrepare takes the guest's locks. Only with a valid ticket may another host hold them too.
func (h Host) onPrepare(ctx context.Context, c call) error {
	m := starting
	if h.hasTicket(c.Domain, c.XML) {
		m = incoming
	}
	h.dropTicket(c.Domain)
	return h.lockForStart(ctx, c, m)
}

// onStart covers images that were missing at "prepare", because another hook has mounted their volume since.
func (h Host) onStart(ctx context.Context, c call) error {
	if h.hasHolder(c.UUID) {
		return nil
	}
	return h.lockForStart(ctx, c, starting)
}

// lockForStart starts a new holder, and waits until it has the guest's locks.
func (h Host) lockForStart(ctx context.Context, d call, m mode) error {
	// First stop an old holder. One remains if libvirtd has died during the guest's last start or stop.
	short, cancel := context.WithTimeoutCause(ctx, shortLimit,
		errors.New("its previous QEMU on this host has not exited, or its volume does not respond: run o2cb_ctl status"))
	defer cancel()
	err := h.stopHolder(short, d.UUID, cmdRelease)
	if err == nil {
		long, cancel := context.WithTimeoutCause(ctx, startLimit,
			errors.New("its volume does not respond: run o2cb_ctl status"))
		defer cancel()
		err = h.startHolder(long, d, m)
	}
	if err != nil {
		return fmt.Errorf("cannot start %s: %w", d.Name, err)
	}
	return nil
}

// onStarted tells the holder that the guest runs. If there is no holder, as when the start began before the hook
// was enabled, it adopts the guest.
func (h Host) onStarted(ctx context.Context, c call) error {
	if h.tell(c.UUID, cmdStarted) {
		return nil
	}
	return h.onReconnect(ctx, c)
}

func (h Host) onReconnect(ctx context.Context, c call) error {
	ctx, cancel := context.WithTimeout(ctx, shortLimit)
	defer cancel()
	return h.adopt(ctx, c.Domain)
}

// adopt gives a running guest a holder, unless it has one.
func (h Host) adopt(ctx context.Context, d guestlock.Domain) error {
	if h.hasHolder(d.UUID) {
		return nil
	}
	if err := h.startHolder(ctx, call{Domain: d}, adopting); !errors.Is(err, errHasHolder) {
		return err
	}
	return nil
}

// onRelease passes the guest's final XML to the holder, and waits until the holder has released the locks.
func (h Host) onRelease(ctx context.Context, c call) error {
	// Drop the hint of a restore that has not happened: libvirt also calls "restore" for a guest that runs here,
	// and then fails.
	h.takeHint(c.UUID, restoreHint)
	h.takeHint(c.UUID, copyHint)
	if h.hasHolder(c.UUID) {
		_ = smallfile.Write(h.statePath(c.UUID, ".xml"), c.XML, 0o600) // without it, the last record stays
	}
	ctx, cancel := context.WithTimeout(ctx, shortLimit)
	defer cancel()
	err := h.stopHolder(ctx, c.UUID, cmdRelease)
	if err != nil {
		return errors.Join(err, h.rescueTPM(c.Domain))
	}
	return nil
}

// A hint is an empty file with which one call tells the next calls what kind of start follows.
const (
	restoreHint = ".restore" // from saved memory
	copyHint    = ".copy"    // an incoming migration that has no ticket, because it has no image to lock yet
)

func (h Host) leaveHint(uuid, hint string) error {
	if _, err := smallfile.MakeDirectory(h.path(stateDir)); err != nil {
		return err
	}
	return smallfile.Write(h.statePath(uuid, hint), nil, 0o600)
}

// hasHint ignores an old hint, because a start can fail without any further call.
func (h Host) hasHint(uuid, hint string) bool {
	info, err := os.Stat(h.statePath(uuid, hint))
	return err == nil && time.Since(info.ModTime()) <= ticketLife
}

// takeHint is like hasHint, but also removes the hint.
func (h Host) takeHint(uuid, hint string) bool {
	found := h.hasHint(uuid, hint)
	_ = os.Remove(h.statePath(uuid, hint))
	return found
}

// libvirt does not tell the call "prepare" whether it is for a start or for an incoming migration.
// So the call "migrate", which comes first, puts a random ticket into the guest's metadata. A marker
// file alone would be unsafe: "virsh migrate --offline" calls only "migrate", and the next start
// would find the marker.

const (
	ticketSpace = "https://github.com/o2cb-go/o2cb/libvirt" // the XML namespace of the ticket
	// ticketLife covers the time in which libvirt probes a new QEMU between the two calls.
	ticketLife = 2 * time.Minute
)

// issueTicket returns the XML of an incoming migration with a new ticket.
func (h Host) issueTicket(d guestlock.Domain, text []byte) ([]byte, error) {
	ticket := rand.Text()
	ticketed, err := withTicket(text, ticket)
	if err != nil {
		return nil, err
	}
	if _, err := smallfile.MakeDirectory(h.path(stateDir)); err != nil {
		return nil, err
	}
	return ticketed, smallfile.Write(h.statePath(d.UUID, ".ticket"), []byte(ticket), 0o600)
}

// hasTicket reports whether the XML is that of a migration which is arriving now.
func (h Host) hasTicket(d guestlock.Domain, text []byte) bool {
	path := h.statePath(d.UUID, ".ticket")
	info, err := os.Stat(path)
	ticket, _ := os.ReadFile(path)
	if err != nil || len(ticket) == 0 || time.Since(info.ModTime()) > ticketLife {
		return false
	}
	// An offline migration stores its XML, with the ticket, as the guest's definition. A start from that definition
	// must not count as a migration.
	defined, _ := os.ReadFile(h.path("etc/libvirt/qemu", d.Name+".xml"))
	return bytes.Contains(text, ticket) && !bytes.Contains(defined, ticket)
}

func (h Host) dropTicket(d guestlock.Domain) { _ = os.Remove(h.statePath(d.UUID, ".ticket")) }

// withTicket inserts a ticket into the <metadata> of a guest's XML, or replaces the ticket of an earlier migration.
// It leaves all other bytes as they are.
func withTicket(text []byte, ticket string) ([]byte, error) {
	element := fmt.Sprintf(`<o2cb:incoming xmlns:o2cb=%q>%s</o2cb:incoming>`, ticketSpace, ticket)
	splice := func(from, to int64, insert string) ([]byte, error) {
		return slices.Concat(text[:from], []byte(insert), text[to:]), nil
	}
	d := xml.NewDecoder(bytes.NewReader(text))
	depth := 0       // 1 within <domain>, 2 within its <metadata>
	var opened int64 // the offset at which the enclosing element begins
	for {
		before := d.InputOffset()
		token, err := d.Token()
		if err != nil {
			return nil, fmt.Errorf("read the guest's XML: %w", err)
		}
		switch t := token.(type) {
		case xml.StartElement:
			// Enter <domain> and its <metadata>, and skip all other elements.
			if depth == 0 || depth == 1 && t.Name == (xml.Name{Local: "metadata"}) {
				depth, opened = depth+1, before
				continue
			}
			if err := d.Skip(); err != nil {
				return nil, fmt.Errorf("read the guest's XML: %w", err)
			}
			if depth == 2 && t.Name.Space == ticketSpace {
				return splice(before, d.InputOffset(), element)
			}
		case xml.EndElement:
			// No old ticket was found. The decoder reads no input for the end of an empty element such as
			// <metadata/>.
			switch empty := before == d.InputOffset(); {
			case depth == 1 && empty:
				return nil, fmt.Errorf("the guest's XML is empty")
			case depth == 1: // </domain>, without any <metadata>
				return splice(before, before, "<metadata>"+element+"</metadata>")
			case empty: // <metadata/>
				return splice(opened, before, "<metadata>"+element+"</metadata>")
			}
			return splice(before, before, element) // before </metadata>
		}
	}
}
