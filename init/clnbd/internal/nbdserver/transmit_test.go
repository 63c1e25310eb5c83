// SPDX-License-Identifier: Apache-2.0

package nbdserver

import (
	"bytes"
	"math"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"testing"
)

func TestConnectionsShareTheDisk(t *testing.T) {
	f := prepare(t, image(t, 1<<20), false, false).listen()
	first, second := f.attach(), f.attach()
	first.write(0, 1000, "hello")
	if got := second.read(1000, 5); got != "hello" {
		t.Errorf("read %q", got)
	}
	if s := f.Status(); len(s.Clients) != 1 || s.Connections != 2 || s.Errors != 0 {
		t.Errorf("status: %+v", s)
	}
}

func TestInvalidRequestsKeepTheConnection(t *testing.T) {
	const size = 2 * maxPayload
	f := prepare(t, image(t, size), false, false).listen()
	c := f.attach()
	for _, bad := range []struct {
		request
		want uint32
	}{
		{request{command: 5}, errInvalid},
		{request{command: cmdRead, flags: cmdFlagNoHole, length: 1}, errInvalid},
		{request{command: cmdWrite, flags: 1 << 9, length: 4}, errInvalid},
		{request{command: cmdRead, length: maxPayload + 1}, errInvalid},
		{request{command: cmdRead, offset: size, length: 1}, errInvalid},
		{request{command: cmdTrim, offset: size - 1, length: 2}, errInvalid},
		{request{command: cmdWrite, offset: size - 1, length: 2}, errNoSpace},
		{request{command: cmdWrite, offset: math.MaxUint64, length: 2}, errNoSpace},
		{request{command: cmdWriteZeroes, offset: 1, length: math.MaxUint32}, errNoSpace},
	} {
		var payload []byte
		if bad.command == cmdWrite {
			payload = []byte(strings.Repeat("x", int(bad.length)))
		}
		c.expect(bad.want, bad.request, payload)
	}
	if got := c.read(size-2, 2) + c.read(0, 2); got != "\x00\x00\x00\x00" || must(f.disk.size()) != size || f.Status().Errors != 0 {
		t.Errorf("read %q; status %+v", got, f.Status())
	}
}

func TestBrokenRequestsEndTheConnection(t *testing.T) {
	f := prepare(t, image(t, page), false, false).listen()
	for _, broken := range [][]byte{make([]byte, requestSize), encodeRequest(request{command: cmdWrite, length: maxPayload + 1}, nil)} {
		c := f.attach()
		must(c.Write(broken))
		c.expectEnd()
	}
}

func TestPartOfAWriteIsNotWritten(t *testing.T) {
	f := prepare(t, image(t, page), false, false).listen()
	c := f.attach()
	c.read(0, 1)
	c.post(request{command: cmdWrite, length: 8}, []byte("half"))
	c.Close()
	until(t, "the connection ends", func() bool { return f.Status().Connections == 0 })
	if got := f.attach().read(0, 4); got != "\x00\x00\x00\x00" {
		t.Errorf("read %q", got)
	}
}

func TestReadOnly(t *testing.T) {
	c := prepare(t, image(t, page), true, true).listen().attach()
	c.write(errPerm, 0, "x")
	c.expect(errPerm, request{command: cmdTrim, length: 1}, nil)
	c.expect(errPerm, request{command: cmdWriteZeroes, length: 1}, nil)
	c.expect(0, request{command: cmdFlush}, nil)
	if got := c.read(0, 1); got != "\x00" {
		t.Errorf("read %q", got)
	}
}

func TestNewConnectionSeesNewSize(t *testing.T) {
	path := image(t, page)
	f := prepare(t, path, false, false).listen()
	old := f.attach()
	if err := os.Truncate(path, 2*page); err != nil {
		t.Fatal(err)
	}
	f.attach().write(0, page, "x")
	old.write(errNoSpace, page, "y")
	if err := os.Truncate(path, 0); err != nil {
		t.Fatal(err)
	}
	old.expect(errIO, request{command: cmdRead, length: 1}, nil)
}

func TestGateStopsEveryChange(t *testing.T) {
	f := prepare(t, image(t, page), false, false)
	var open atomic.Int32
	f.config.Gate = funcGate{begin: func(client netip.Addr) bool {
		return client.String() == "127.0.0.1" && open.Add(1) > 0
	}, end: func() { open.Add(-1) }}.open
	syncs := f.holdSyncs()
	f.listen()
	alive, fenced := f.attach(), f.attachFrom("127.0.0.2")
	alive.post(writing(0, "kept"))
	sync := receive(t, syncs)
	if open.Load() != 1 {
		t.Error("the gate takes a write for finished that is not durable")
	}
	sync <- nil
	alive.result()
	fenced.write(errPerm, 0, "lost")
	fenced.expect(errPerm, request{command: cmdTrim, length: page}, nil)
	fenced.expect(errPerm, request{command: cmdWriteZeroes, length: page}, nil)
	if got := fenced.read(0, 4); got != "kept" || open.Load() != 0 || f.Status().Errors != 0 {
		t.Errorf("read %q; %d open writes; status %+v", got, open.Load(), f.Status())
	}
}

// The first copy of a write is slow, and its client repeats it on a new connection.
func TestSlowWriteDoesNotOvertakeItsRepetition(t *testing.T) {
	f := prepare(t, image(t, page), false, false)
	held, resume := f.holdFirstWrite()
	old := f.listen().attach()
	old.post(writing(0, "old"))
	receive(t, held)
	old.Close()
	c := f.attach()
	c.post(writing(0, "new"))
	f.queued(2)
	resume()
	c.result()
	f.queued(0)
	if got := f.content(0, 3); got != "new" {
		t.Errorf("the disk has %q", got)
	}
}

func TestBurstOfReadsIsAnswered(t *testing.T) {
	c := prepare(t, image(t, page), false, false).listen().attach()
	c.write(0, 0, "x")
	read := encodeRequest(request{command: cmdRead, length: 1}, nil)
	const count = 2*maxRequests + 3
	// The last request is incomplete, and must not hold the other replies back.
	must(c.Write(append(bytes.Repeat(read, count), read[:requestSize-1]...)))
	if want := bytes.Repeat(append(appendReply(nil, 0, 0), 'x'), count); !bytes.Equal(c.take(len(want)), want) {
		t.Error("wrong replies")
	}
}
