// SPDX-License-Identifier: Apache-2.0

package nbdserver

import (
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/nbd/nbdclient"
)

// patience is how long a test waits for something that has to happen.
const patience = 2 * time.Minute

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func image(t testing.TB, size int64) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "disk.img")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(path, size); err != nil {
		t.Fatal(err)
	}
	return path
}

func anyClient(netip.Addr) bool { return true }

// fixture is a server on 127.0.0.1.
type fixture struct {
	*Server
	t       testing.TB
	disk    *Disk
	address string
}

// prepare returns a server that does not listen yet, so that a test can change it.
func prepare(t testing.TB, path string, readOnly, cache bool) *fixture {
	t.Helper()
	disk := must(Open(path, readOnly, cache))
	f := &fixture{Server: New(Config{Name: "data", Disk: disk, Allow: anyClient}), t: t, disk: disk}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		if err := f.Shutdown(ctx); err != nil {
			t.Fatal(err)
		}
		if f.budget.used != 0 || len(disk.ranges.spans) != 0 {
			t.Errorf("%d bytes and %d ranges are still held", f.budget.used, len(disk.ranges.spans))
		}
		disk.file.Close()
	})
	return f
}

func (f *fixture) listen() *fixture {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	f.address = l.Addr().String()
	go f.Serve(l)
	return f
}

// client sends what a test tells it to, right or wrong.
type client struct {
	net.Conn
	t      testing.TB
	export nbdclient.Export
	cookie uint64
}

// dial connects from an address of the loopback network.
func (f *fixture) dial(from string) *client {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	socket := must(dialer.Dial("tcp", f.address))
	f.t.Cleanup(func() { socket.Close() })
	socket.SetDeadline(time.Now().Add(patience))
	return &client{Conn: socket, t: f.t}
}

func (f *fixture) attachFrom(from string) *client {
	c := f.dial(from)
	c.export = must(nbdclient.Negotiate(c, "data"))
	return c
}

func (f *fixture) attach() *client { return f.attachFrom("127.0.0.1") }

func encodeRequest(r request, payload []byte) []byte {
	b := be.AppendUint16(be.AppendUint16(be.AppendUint32(nil, magicRequest), r.flags), r.command)
	return append(be.AppendUint32(be.AppendUint64(be.AppendUint64(b, r.cookie), r.offset), r.length), payload...)
}

// post sends a request and returns its cookie.
func (c *client) post(r request, payload []byte) uint64 {
	c.cookie++
	r.cookie = c.cookie
	must(c.Write(encodeRequest(r, payload)))
	return r.cookie
}

func (c *client) take(n int) []byte {
	b := make([]byte, n)
	must(io.ReadFull(c, b))
	return b
}

func (c *client) result() (cookie uint64, code uint32) {
	c.t.Helper()
	b := c.take(replySize)
	if be.Uint32(b) != magicReply {
		c.t.Fatalf("the reply is %x", b)
	}
	return be.Uint64(b[8:]), be.Uint32(b[4:])
}

// expect sends a request and checks the code of its reply.
func (c *client) expect(want uint32, r request, payload []byte) {
	c.t.Helper()
	sent := c.post(r, payload)
	if cookie, code := c.result(); cookie != sent || code != want {
		c.t.Fatalf("%+v: reply %d has the error %d, want reply %d with %d", r, cookie, code, sent, want)
	}
}

func writing(at uint64, text string) (request, []byte) {
	return request{command: cmdWrite, offset: at, length: uint32(len(text))}, []byte(text)
}

func (c *client) write(want uint32, at uint64, text string) {
	c.t.Helper()
	r, payload := writing(at, text)
	c.expect(want, r, payload)
}

func (c *client) read(at uint64, n int) string {
	c.t.Helper()
	c.expect(0, request{command: cmdRead, offset: at, length: uint32(n)}, nil)
	return string(c.take(n))
}

// expectEnd checks that the server closes the connection and sends nothing before that.
func (c *client) expectEnd() {
	c.t.Helper()
	if rest, err := io.ReadAll(c); len(rest) > 0 || os.IsTimeout(err) {
		c.t.Fatalf("want the end of the connection, got %q, %v", rest, err)
	}
}

// until waits for a condition.
func until(t testing.TB, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !done(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timeout: %s", what)
		}
	}
}

// receive waits for a value.
func receive[T any](t testing.TB, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(patience):
		t.Fatal("timeout")
	}
	return value
}

// content reads the image, past the server.
func (f *fixture) content(at, n int) string {
	return string(must(os.ReadFile(f.disk.file.Name()))[at : at+n])
}

// queued waits until n writes have arrived and not finished.
func (f *fixture) queued(n int) {
	f.t.Helper()
	until(f.t, "the writes are queued", func() bool {
		f.disk.ranges.mu.Lock()
		defer f.disk.ranges.mu.Unlock()
		return len(f.disk.ranges.spans) == n
	})
}

// holdSyncs lets the test decide when each sync ends, and how. A sync sends the channel for its result.
func (f *fixture) holdSyncs() <-chan chan<- error {
	calls := make(chan chan<- error)
	f.disk.syncer.call = func() error {
		result := make(chan error)
		select {
		case calls <- result:
		case <-f.t.Context().Done():
		}
		select {
		case err := <-result:
			return err
		case <-f.t.Context().Done():
			return nil
		}
	}
	return calls
}

// funcGate is a Gate made of functions, which may be nil.
type funcGate struct {
	begin  func(netip.Addr) bool
	end    func()
	option func(ctx context.Context, option uint32, data []byte) ([]byte, bool)
	client netip.Addr
}

func (g funcGate) open(client netip.AddrPort) Gate {
	g.client = client.Addr().Unmap()
	return g
}

func (g funcGate) BeginWrite() bool { return g.begin == nil || g.begin(g.client) }

func (g funcGate) EndWrite() {
	if g.end != nil {
		g.end()
	}
}

func (g funcGate) Option(ctx context.Context, option uint32, data []byte) ([]byte, bool) {
	return g.option(ctx, option, data)
}

func (funcGate) Close() {}

// holdFirstWrite stops the first write just before the disk, until resume is called.
func (f *fixture) holdFirstWrite() (held <-chan struct{}, resume func()) {
	ctx, resume := context.WithCancel(f.t.Context())
	reached := make(chan struct{})
	var seen atomic.Bool
	f.config.Gate = funcGate{begin: func(netip.Addr) bool {
		if !seen.Swap(true) {
			close(reached)
			<-ctx.Done()
		}
		return true
	}}.open
	return reached, resume
}
