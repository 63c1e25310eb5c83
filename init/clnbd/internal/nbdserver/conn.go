// SPDX-License-Identifier: Apache-2.0

package nbdserver

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	maxConns       = 256
	maxClientConns = 64 // from one address
	// silenceTimeout ends a connection whose client is unreachable or takes no replies, so that the others get its
	// memory. It is long, because some clients cannot reconnect, and should survive a short outage of the network.
	silenceTimeout = 10 * time.Minute
)

// conn is a connection of an admitted client.
type conn struct {
	server *Server
	id     uint64
	client netip.Addr
	socket net.Conn
	stream net.Conn // the socket, or TLS on it
	size   uint64   // of the disk, as told to the client
	gate   Gate     // may be nil

	ctx      context.Context
	cancel   context.CancelFunc
	finished chan struct{} // closed when no request is left

	transmitting atomic.Bool
	active       atomic.Int64 // when the last requests arrived, in Unix nanoseconds

	safe uint64 // no write in the history before this one makes a request stale; the server's mu protects it

	input    input
	account  account
	requests sync.WaitGroup
	replies  replyQueue
}

// admit starts to serve a new connection, or closes it.
func (s *Server) admit(socket net.Conn) {
	c := &conn{server: s, socket: socket, stream: socket, finished: make(chan struct{})}
	if remote, is := socket.RemoteAddr().(*net.TCPAddr); is {
		c.client = remote.AddrPort().Addr().Unmap().WithZone("")
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.active.Store(time.Now().UnixNano())

	s.mu.Lock()
	allowed := s.allows(c.client)
	if !allowed || s.isStopped() {
		s.mu.Unlock()
		c.close()
		if !allowed {
			s.log.printf("refused %s, which is not in --allow", c.client)
		}
		return
	}
	evicted := s.victim(c.client)
	if evicted != nil {
		evicted.cancel() // so that another listener does not count it
	}
	s.admitted++
	c.id, c.safe = s.admitted, s.history.count
	s.conns = append(s.conns, c)
	s.mu.Unlock()

	if evicted != nil {
		evicted.close()
		s.log.printf("too many connections: closed an idle one of %s", evicted.client)
	}
	go c.serve()
}

// victim returns the connection that has to make room for a new one, or nil. A new connection is never
// refused, because a client may have left any number of dead ones behind.
func (s *Server) victim(client netip.Addr) *conn {
	open := slices.DeleteFunc(slices.Clone(s.conns), (*conn).closed)
	counts := make(map[netip.Addr]int)
	for _, c := range open {
		counts[c.client]++
	}
	if counts[client] < maxClientConns {
		if len(open) < maxConns {
			return nil
		}
		for other, n := range counts {
			if n > counts[client] {
				client = other
			}
		}
	}
	var victim *conn
	for _, c := range open {
		if c.client == client && (victim == nil || c.lessUsefulThan(victim)) {
			victim = c
		}
	}
	return victim
}

// lessUsefulThan puts handshakes first, so that a peer without the key cannot evict one that has it.
func (c *conn) lessUsefulThan(o *conn) bool {
	if mine, theirs := c.transmitting.Load(), o.transmitting.Load(); mine != theirs {
		return theirs
	}
	return c.active.Load() < o.active.Load()
}

func (c *conn) serve() {
	s := c.server
	if tcp, is := c.socket.(*net.TCPConn); is {
		// The limit on connections covers a failure of these calls.
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: time.Minute, Interval: time.Minute, Count: 9})
		_ = c.control(func(fd int) error {
			return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(s.silenceTimeout.Milliseconds()))
		})
	}
	if remote, is := c.socket.RemoteAddr().(*net.TCPAddr); is && s.config.Gate != nil {
		c.gate = s.config.Gate(remote.AddrPort())
		defer c.gate.Close()
	}
	err := c.handshake()
	if err == nil {
		c.transmitting.Store(true)
		err = c.transmit()
	}
	if errors.Is(err, errDisconnect) {
		c.requests.Wait()
		_ = c.stream.Close() // TLS says goodbye; the client may be gone already
	}
	c.end(err)
	c.requests.Wait()
	s.drained.Add(-int64(c.input.size))
	s.mu.Lock()
	s.conns = slices.DeleteFunc(s.conns, func(o *conn) bool { return o == c })
	s.mu.Unlock()
	close(c.finished)
}

// errDisconnect is the client's own request to end the session.
var errDisconnect = errors.New("the client has disconnected")

// end closes the connection, and logs an unusual reason.
func (c *conn) end(reason error) {
	ordinary := []error{errDisconnect, io.EOF, syscall.ECONNRESET, syscall.EPIPE}
	report := !c.closed() && !slices.ContainsFunc(ordinary, func(end error) bool { return errors.Is(reason, end) })
	if c.close(); report {
		c.server.log.printf("closed the connection of %s: %v", c.client, reason)
	}
}

// close drops the connection. Writes that have not reached the disk yet are dropped with it.
func (c *conn) close() {
	c.cancel()
	_ = c.socket.Close() // it may be closed already
	c.server.budget.close(&c.account)
}

func (c *conn) closed() bool { return c.ctx.Err() != nil }

// control calls f with the socket's descriptor, if it has one.
func (c *conn) control(f func(fd int) error) error {
	socket, is := c.socket.(syscall.Conn)
	if !is {
		return nil
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	closed := raw.Control(func(fd uintptr) { err = retry(func() error { return f(int(fd)) }) })
	return errors.Join(closed, err)
}
