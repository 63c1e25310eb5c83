// SPDX-License-Identifier: Apache-2.0

package nbdserver

import (
	"bytes"
	"errors"
	"io"
	"net"
	"sync"

	"golang.org/x/sys/unix"
)

// history has the places of the latest writes. The server's mu protects it.
type history struct {
	count  uint64 // of all writes so far
	writes [4096]pastWrite
}

type pastWrite struct {
	by       uint64
	from, to int64
}

// overwrittenAt reports whether another connection may have written to a place since this client has hung up.
func (c *conn) overwrittenAt(place *span) bool {
	h := &c.server.history
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	if h.count-c.safe > uint64(len(h.writes)) {
		return true
	}
	for i := c.safe; i < h.count; i++ {
		if w := h.writes[i%uint64(len(h.writes))]; w.by != c.id && w.from < place.to && place.from < w.to {
			return true
		}
	}
	return false
}

// noteWrite adds a write to the history. Now and then it looks which clients are still there, because the writes
// so far cannot make their requests stale.
func (c *conn) noteWrite(place *span) {
	h := &c.server.history
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	if h.count%256 == 0 {
		for _, other := range c.server.conns {
			if !other.hungUp() {
				other.safe = h.count
			}
		}
	}
	h.writes[h.count%uint64(len(h.writes))] = pastWrite{c.id, place.from, place.to}
	if h.count++; c.safe == h.count-1 {
		c.safe = h.count
	}
}

// hungUp reports whether the end of the client's stream has arrived.
func (c *conn) hungUp() bool {
	poll := []unix.PollFd{{Events: unix.POLLRDHUP}}
	err := c.control(func(fd int) error {
		poll[0].Fd = int32(fd)
		_, err := unix.Poll(poll, 0)
		return err
	})
	return poll[0].Revents != 0 || errors.Is(err, net.ErrClosed)
}

// input is the stream of requests. It can look at its end while the reader waits for earlier requests to finish.
type input struct {
	mu      sync.Mutex
	source  io.Reader
	tail    [requestSize]byte // the last bytes from the client
	drained bool              // source is a copy of the rest of the stream
	size    int               // of that copy
}

func (in *input) Read(p []byte) (int, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	n, err := in.source.Read(p)
	if !in.drained {
		in.remember(p[:n])
	}
	return n, err
}

func (in *input) remember(p []byte) {
	n := min(len(p), requestSize)
	copy(in.tail[copy(in.tail[:], in.tail[n:]):], p[len(p)-n:])
}

// endsWithDisconnect may be called only after the client has hung up. The rest of the stream is then in the
// socket's buffer, so reading it does not wait. It reports false if there is no room for that rest.
func (c *conn) endsWithDisconnect() bool {
	in := &c.input
	in.mu.Lock()
	defer in.mu.Unlock()
	if !in.drained {
		var size int
		_ = c.control(func(fd int) (err error) { size, err = unix.IoctlGetInt(fd, unix.SIOCINQ); return err }) // else the read fails too
		if c.server.drained.Add(int64(size)) > maxDrained {
			c.server.drained.Add(-int64(size))
			return false
		}
		rest := bytes.NewBuffer(make([]byte, 0, size+inputBuffer)) // TLS has a buffer too
		_, _ = rest.ReadFrom(in.source)                            // a reset ends the stream too
		in.remember(rest.Bytes())
		in.source, in.drained, in.size = rest, true, size
	}
	r, err := parseRequest(in.tail[:])
	return err == nil && r.command == cmdDisconnect
}
