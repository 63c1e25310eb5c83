// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/o2cb-go/o2cb/init/clnbd/driver"
	"github.com/o2cb-go/o2cb/init/clnbd/export"
	"github.com/o2cb-go/o2cb/init/clnbd/identity"
	"github.com/o2cb-go/o2cb/init/clnbd/tcp"
	"github.com/o2cb-go/o2cb/internal/patience"
)

// revive gives the kernel another connection, however long it takes to get one.
func (d *disk) revive(ctx context.Context) {
	d.mu.Lock()
	socket, ends := d.socket, d.saved.Ends
	d.socket = nil
	d.view.close()
	d.view = nil
	if d.state == Attached {
		d.since = time.Now()
	}
	d.state, d.why = Stalled, "the connection has died"
	d.mu.Unlock()
	var f farewell
	var err error
	if socket != nil {
		if health, err := socket.Health(); err == nil && health.Slow() {
			d.log.Warnf("the server took longer than %v for a request: raise -t if that happens again", d.snapshot().Timeout)
		}
		if f, err = reset(socket); err != nil {
			d.log.Warnf("%v; waiting until it ends by itself", err)
		}
		_ = socket.Close() // nothing is lost with it
	}
	if socket == nil || err != nil {
		if f, err = outlast(ctx, d.config, ends); err != nil {
			return
		}
	}
	d.log.Warn("the connection has died: reads and writes wait for the server")
	for ctx.Err() == nil && d.attached() {
		if d.attempt(ctx, func(ctx context.Context) error { return d.reattach(ctx, f) }) {
			return
		}
	}
}

// reattach makes one attempt.
func (d *disk) reattach(ctx context.Context, old farewell) error {
	s := d.snapshot()
	o, err := s.reach(ctx, d.config.pace.contact)
	if err != nil {
		return err
	}
	if err := s.accept(o); err != nil {
		return errors.Join(err, o.socket.Close())
	}
	if largest, err := driver.Largest(d.config.Root, s.Client.Device); err == nil && o.export.MaxBlock != 0 && largest > int(o.export.MaxBlock) {
		return errors.Join(&otherDiskError{found: fmt.Sprintf("a disk that takes %d bytes in a request", o.export.MaxBlock), wanted: fmt.Sprintf("sent up to %d", largest)}, o.socket.Close())
	}
	v := d.open(ctx, &s, d.config.pace.quiet)
	health, err := o.socket.Health()
	if err == nil {
		err = patience.Sleep(ctx, time.Until(old.until(health.RoundTrip, d.config.pace.quiet)))
	}
	// Until now only the old connection could have been the kernel's.
	before := s.Ends
	s.Ends = append([]tcp.Ends{o.socket.Ends()}, before...)
	if err == nil {
		err = s.write(d.config.Dir)
	}
	if err == nil {
		err = d.hand(ctx, &s, o.socket)
	}
	if err != nil {
		v.close()
		return errors.Join(err, o.socket.Close())
	}
	s.Ends = s.Ends[:1]
	s.Reattached++
	if waiting, err := driver.Waiting(d.config.Root, s.Client.Device); err == nil {
		s.Resent += waiting
	}
	if err := s.write(d.config.Dir); err != nil {
		d.log.Error(err)
	}
	stall := d.connected(s, o, v).Round(time.Second)
	d.log.Infof("the server is back, at %s, after %v", s.Routes[0], stall)
	return nil
}

// hand gives the kernel a socket. The driver says yes also while it has not noticed the end
// of the old one, and takes nothing: so it is asked again.
func (d *disk) hand(ctx context.Context, s *saved, socket *tcp.Socket) error {
	for range 10 {
		if err := d.kernel.Reconnect(s.Client.Device, s.Backend, socket.FD()); err != nil {
			return err
		}
		if taken, err := socket.Taken(); taken || err != nil {
			return err
		}
		if err := patience.Sleep(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
	return errors.New("the kernel does not take the new connection")
}

// otherDiskError is that the server gives another disk than the one that is attached.
type otherDiskError struct {
	found, wanted string
	uuid          string // of what lies on the disk that was found, if that is the difference
}

func (e *otherDiskError) Error() string {
	text := fmt.Sprintf("the server has %s, and the disk here is %s: what reads and writes it waits until the server has that one again", e.found, e.wanted)
	if e.uuid != "" {
		text += fmt.Sprintf("; if it was being formatted when the server stopped, write -i %s into its line and type clnbd start", e.uuid)
	}
	return text
}

// accept compares what a server gives with what is attached, or wanted, and takes over what
// is new about it.
func (s *saved) accept(o *offer) error {
	attached := s.Backend != ""
	if o.export.Flags&export.ReadOnly != 0 && !s.Client.ReadOnly {
		if attached {
			return &otherDiskError{found: "a read-only disk", wanted: "writable"}
		}
		return &export.Refused{Why: "the server gives the disk read-only", Mend: "attach it with -r, or let the server have it writable"}
	}
	if pinned := s.Client.Identity; pinned != "" && o.identity.UUID == "" {
		return &otherDiskError{found: "a disk on which clnbd knows no UUID, so that -i cannot be used", wanted: pinned}
	} else if pinned != "" && !identity.Same(pinned, o.identity.UUID) {
		return &otherDiskError{"a disk with the identity " + o.identity.String(), pinned, o.identity.UUID}
	}
	if attached {
		if err := s.compare(o); err != nil {
			return err
		}
	} else {
		s.Export = o.export
	}
	s.Identity, s.Cipher, s.Gate = o.identity, o.cipher, o.gate
	return nil
}

// compare finds differences that the kernel would not survive.
func (s *saved) compare(o *offer) error {
	if o.export.Size != s.Export.Size {
		return &otherDiskError{found: fmt.Sprintf("a disk of %d bytes", o.export.Size), wanted: fmt.Sprintf("one of %d", s.Export.Size)}
	}
	if s.Identity.UUID != "" && !identity.Same(s.Identity.UUID, o.identity.UUID) {
		return &otherDiskError{"a disk with the identity " + o.identity.String(), s.Identity.String(), o.identity.UUID}
	}
	if o.export.MinBlock > s.block() {
		return &otherDiskError{found: fmt.Sprintf("a disk with blocks of %d bytes", o.export.MinBlock), wanted: fmt.Sprintf("one with %d", s.block())}
	}
	// The driver keeps its flags, and a request that the server does not know is an I/O error. Trim is an
	// exception, because it is only advice. Our server stops offering it when its line gets --group, and still obeys it.
	const asked = export.Flush | export.FUA | export.WriteZeroes
	if lost := s.Export.Flags & asked &^ o.export.Flags; lost != 0 {
		return &otherDiskError{found: "a disk without " + lost.String(), wanted: "one with that"}
	}
	return nil
}

// A connection that the driver gave up can still deliver what is queued in it. The kernel
// sends the same requests again over the next one, and writes newer data; then the old
// write arrives, and the newer one is gone. So the old connection has to be silent before
// the kernel gets another one.

// farewell says when an old connection is silent.
type farewell struct {
	from      time.Time // when it was reset, or had ended
	roundTrip time.Duration
	abandoned bool // the server had closed it, and reads nothing from it any more
}

// until returns the time from which on another connection is safe, given its round trip:
// the network may have become slow since the old one's was measured.
func (f farewell) until(roundTrip, least time.Duration) time.Time {
	if f.abandoned {
		return f.from
	}
	return f.from.Add(max(least, 3*f.roundTrip, 3*roundTrip))
}

// reset ends a connection whose socket we have.
func reset(socket *tcp.Socket) (farewell, error) {
	health, err := socket.Health()
	if err != nil {
		return farewell{}, err
	}
	if err := socket.Reset(); err != nil {
		return farewell{}, err
	}
	return farewell{time.Now(), health.RoundTrip, health.State.Abandoned()}, nil
}

// outlast waits for the end of connections that another supervisor has handed over, and of
// which nobody can reset one. TCP gives them up by itself when nothing is acknowledged.
func outlast(ctx context.Context, c Config, all []tcp.Ends) (farewell, error) {
	f := farewell{abandoned: true}
	for _, ends := range all {
		for {
			state, err := tcp.Find(c.Root, ends)
			if err != nil {
				return f, err
			}
			if state.Abandoned() {
				break
			}
			f.abandoned = false
			// What was sent has arrived, or will never.
			if state == tcp.Closed || state == tcp.TimeWait || state == tcp.FinWait2 {
				break
			}
			if err := patience.Sleep(ctx, c.pace.retry); err != nil {
				return f, err
			}
		}
	}
	f.from = time.Now()
	return f, nil
}
