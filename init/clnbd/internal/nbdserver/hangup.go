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

// overwrittenAt reports whether a newer connection of the same address may have written to a place.
func (c *conn) overwrittenAt(place *span) bool {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	return c.overwritten.overlaps(place)
}

// noteWrite tells the older connections of the same address about a write.
func (c *conn) noteWrite(place *span) {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	for _, older := range c.server.conns {
		if older == c {
			break
		}
		if o := &older.overwritten; older.client == c.client {
			o.from, o.to = min(o.from, place.from), max(o.to, place.to)
		}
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
// socket's buffer, so reading it does not wait, and only moves that memory from the kernel to this process.
func (in *input) endsWithDisconnect() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !in.drained {
		rest, _ := io.ReadAll(in.source) // a reset ends the stream too
		in.remember(rest)
		in.source, in.drained = bytes.NewReader(rest), true
	}
	r, err := parseRequest(in.tail[:])
	return err == nil && r.command == cmdDisconnect
}
