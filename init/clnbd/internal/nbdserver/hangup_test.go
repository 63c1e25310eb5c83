// SPDX-License-Identifier: Apache-2.0

package nbdserver

import (
	"net"
	"strings"
	"testing"
)

// stalled attaches a client. The server starts none of its requests until resume is called.
func (f *fixture) stalled() (c *client, server *conn, resume func()) {
	c = f.attach()
	f.mu.Lock()
	server = f.conns[len(f.conns)-1]
	f.mu.Unlock()
	for range maxRequests {
		f.budget.acquire(&server.account, 0, false)
	}
	return c, server, func() {
		until(f.t, "the server's kernel sees the end", server.hungUp)
		f.budget.release(&server.account, maxRequests, maxRequests*cost(0))
	}
}

// A client queues more writes than the server takes at once, and disconnects. libnbd then waits for the replies.
func TestDisconnectFinishesEarlierRequests(t *testing.T) {
	const count = 3 * maxRequests
	for _, how := range []string{"alone", "newer connection", "no wait"} {
		t.Run(how, func(t *testing.T) {
			f := prepare(t, image(t, page), false, false).listen()
			c, server, resume := f.stalled()
			if how != "alone" {
				f.attach().write(0, count, "y")
			}
			for at := range uint64(count) {
				c.post(writing(at, "x"))
			}
			c.post(request{command: cmdDisconnect}, nil)
			if how == "no wait" {
				c.Close()
				resume()
			} else {
				c.Conn.(*net.TCPConn).CloseWrite()
				resume()
				for range count {
					if _, code := c.result(); code != 0 {
						t.Fatalf("error %d", code)
					}
				}
				c.expectEnd()
			}
			receive(t, server.finished)
			if got := strings.Count(f.content(0, count), "x"); got != count {
				t.Errorf("the disk has %d of %d writes", got, count)
			}
		})
	}
}

// Writes wait in the socket while their client closes it, reconnects and writes newer data.
func TestAbandonedSocketOverwritesNothing(t *testing.T) {
	for disconnect, want := range map[bool]string{false: "new\x00", true: "new!"} {
		f := prepare(t, image(t, page), false, false).listen()
		old, server, resume := f.stalled()
		for range 2 * maxRequests { // the end of the stream alone might stop a few writes in time
			old.post(writing(0, "old"))
			old.post(writing(3, "!"))
		}
		if disconnect {
			old.post(request{command: cmdDisconnect}, nil)
		}
		old.Close()
		f.attach().write(0, 0, "new")
		resume()
		receive(t, server.finished)
		if got := f.content(0, 4); got != want {
			t.Errorf("disconnect %t: the disk has %q, want %q", disconnect, got, want)
		}
	}
}

// A node is detached by force while its writes wait, and another node takes its place.
func TestLeftClientOverwritesNoOtherNode(t *testing.T) {
	for disconnect, want := range map[bool]string{false: "new\x00end", true: "new!end"} {
		f := prepare(t, image(t, page), false, false).listen()
		other := f.attachFrom("127.0.0.2")
		old, server, resume := f.stalled()
		for range 2 * maxRequests {
			old.post(writing(0, "old"))
			old.post(writing(3, "!"))
		}
		if disconnect {
			old.post(request{command: cmdDisconnect}, nil)
		}
		old.Close()
		other.write(0, 0, "new")
		other.write(0, 4, "end")
		resume()
		receive(t, server.finished)
		if got := f.content(0, 7); got != want || f.drained.Load() != 0 {
			t.Errorf("disconnect %t: the disk has %q, want %q; %d bytes are left", disconnect, got, want, f.drained.Load())
		}
	}
}

// Other clients' writes from before a hang-up do not make the last requests stale.
func TestDisconnectOnABusyDisk(t *testing.T) {
	f := prepare(t, image(t, page), false, true).listen()
	c, server, resume := f.stalled()
	other := f.attachFrom("127.0.0.2")
	other.write(0, 0, "a")
	for range len(f.writeHistory.writes) {
		other.write(0, 1, "b")
	}
	c.post(writing(0, "x"))
	c.post(request{command: cmdDisconnect}, nil)
	c.Close()
	resume()
	if receive(t, server.finished); f.content(0, 2) != "xb" {
		t.Errorf("the disk has %q", f.content(0, 2))
	}
}

// The kernel counts the unread bytes in a C int. A wrong count would make a clean disconnect look like an abort.
func TestDisconnectIsFoundInTheSocket(t *testing.T) {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	client := must(net.Dial("tcp", listener.Addr().String()))
	socket := must(listener.Accept())
	defer socket.Close()
	must(client.Write(encodeRequest(request{command: cmdDisconnect}, nil)))
	client.Close()
	c := &conn{server: new(Server), socket: socket, input: input{source: socket}}
	until(t, "the server's kernel sees the end", c.hungUp)
	if found, counted := c.endsWithDisconnect(), c.server.drained.Load(); !found || counted != requestSize {
		t.Errorf("found the disconnect: %t, in %d bytes; want %d", found, counted, requestSize)
	}
}

func TestReadAheadIsLimited(t *testing.T) {
	f := prepare(t, image(t, page), false, false).listen()
	f.drained.Store(maxDrained + 1)
	c, server, resume := f.stalled()
	c.post(writing(0, "x"))
	c.post(request{command: cmdDisconnect}, nil)
	c.Close()
	resume()
	if receive(t, server.finished); f.content(0, 1) != "\x00" || f.drained.Load() != maxDrained+1 {
		t.Errorf("the server has read ahead, and counts %d bytes", f.drained.Load())
	}
}

func TestDisconnectDoesNotOpenTheGate(t *testing.T) {
	f := prepare(t, image(t, page), false, false)
	f.config.Gate = funcGate{begin: only("127.0.0.2/32")}.open
	fenced, server, resume := f.listen().stalled()
	f.attach()
	fenced.post(writing(0, "x"))
	fenced.post(request{command: cmdDisconnect}, nil)
	fenced.Close()
	resume()
	if receive(t, server.finished); f.content(0, 1) != "\x00" {
		t.Error("a fenced client has written")
	}
}
