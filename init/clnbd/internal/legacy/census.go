// SPDX-License-Identifier: Apache-2.0

package legacy

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clnbd/tcp"
	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/internal/sockdiag"
)

// A client that runs clnbd survives the loss of its connection, and others do not. The protocol does not
// name the program, but clnbd has a second connection on which it reads the disk's identity every five
// seconds, and does nothing else. That connection exists only while clnbd's kernel has one too. So if an
// address has such a connection and exactly one other, both are clnbd's.

// The bytes of one reading of the identity, in all versions: two requests for 16 KiB in all. A request has
// 28 bytes, the header of a reply 16, and a TLS record adds 22.
const (
	pollRequests    = 2 * 28
	pollRequestsTLS = 2 * (28 + 22)
	pollReplies     = 16<<10 + 2*16
	maxTLSOverhead  = 512
)

// pollsNeeded is how many consecutive samples must show only that reading.
const pollsNeeded = 3

// connHistory is what the samples of a connection have shown. A "poll" is one reading of the identity.
type connHistory struct {
	traffic     // the counters at the last sample
	polls   int // consecutive samples whose new traffic consisted only of polls
}

// next returns the history after another sample.
func (h connHistory) next(now traffic) connHistory {
	received, sent := now.received-h.received, now.sent-h.sent
	if received == 0 && sent == 0 {
		// An idle interval says nothing about the client.
		return h
	}
	// n is the number of polls that would explain the bytes sent. Check that the other numbers fit it.
	n := sent / pollReplies
	plain := received == n*pollRequests && sent == n*pollReplies
	encrypted := received == n*pollRequestsTLS && sent <= n*(pollReplies+maxTLSOverhead)
	if n > 0 && (plain || encrypted) {
		return connHistory{now, h.polls + 1}
	}
	return connHistory{traffic: now}
}

// Census finds the clients of an nbd-server that run clnbd. The zero value is ready.
type Census struct {
	seen map[string]connHistory // by socket
}

// Sample takes another sample of the connections, and returns the addresses whose connections are known to be
// clnbd's. successor is the process that has the port now: a client can have connections to both.
func (c *Census) Sample(s Server, successor int) ([]netip.Addr, error) {
	all, err := s.processes()
	if err != nil {
		return nil, err
	}
	dir := procfs.New(s.Root).Process(successor)
	stat, err := procfs.ReadStat(dir)
	if err != nil {
		return nil, err
	}
	open, err := sockets(append(all, process{successor, dir, stat.Start}))
	if err != nil {
		return nil, err
	}
	before := c.seen
	c.seen = make(map[string]connHistory)
	// For each address, count the connections that only poll, and all others.
	polling, others := make(map[netip.Addr]int), make(map[netip.Addr]int)
	var clients []netip.Addr
	for _, socket := range open {
		if socket.listening {
			continue
		}
		h, known := before[socket.name]
		if now, err := readTraffic(socket.ends); err == nil {
			if !known {
				h.traffic = now
			}
			c.seen[socket.name] = h.next(now)
		}
		if c.seen[socket.name].polls >= pollsNeeded {
			polling[socket.client]++
		} else {
			others[socket.client]++
		}
		if socket.owner.pid != successor && !slices.Contains(clients, socket.client) {
			clients = append(clients, socket.client)
		}
	}
	// Keep the clients of nbd-server that have exactly one connection of each kind.
	return slices.DeleteFunc(clients, func(a netip.Addr) bool { return polling[a] != 1 || others[a] != 1 }), nil
}

// Disconnect ends the connections of a client.
func (s Server) Disconnect(client netip.Addr, timeout time.Duration) error {
	return s.killIf(timeout, func(c socket) bool { return !c.listening && c.client == client })
}

// traffic counts the bytes of a connection, as the server sees them.
type traffic struct{ received, sent uint64 }

// readTraffic asks the kernel for the counters of any process's connection. See sock_diag(7).
func readTraffic(ends tcp.Ends) (traffic, error) {
	query := sockdiag.Query{Local: ends.Local, Remote: ends.Remote, States: sockdiag.AnyState, Cookie: sockdiag.AnyCookie}
	found, err := query.Send(nil, unix.SOCK_DIAG_BY_FAMILY, 0)
	if len(found) == 0 {
		return traffic{}, cmp.Or(err, errors.New("the kernel has no counters for the connection"))
	}
	info := found[0].Info
	return traffic{info.Bytes_received, info.Bytes_sent - info.Bytes_retrans}, nil
}
