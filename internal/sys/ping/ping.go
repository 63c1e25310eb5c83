// SPDX-License-Identifier: Apache-2.0

// Package ping sends ICMP echo requests, and carries short messages in them. It needs CAP_NET_RAW.
package ping

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

// family is what differs between the two versions of ICMP.
type family struct {
	network, any   string // the network for icmp.ListenPacket, and its wildcard address
	protocol       int    // the IP protocol number
	request, reply icmp.Type
}

// families returns IPv4 and IPv6, in this order. Both use raw sockets, because Debian refuses ICMP datagram sockets
// even to root.
func families() [2]family {
	return [2]family{
		{
			network:  "ip4:icmp",
			any:      "0.0.0.0",
			protocol: 1,
			request:  ipv4.ICMPTypeEcho,
			reply:    ipv4.ICMPTypeEchoReply,
		},
		{
			network:  "ip6:ipv6-icmp",
			any:      "::",
			protocol: 58,
			request:  ipv6.ICMPTypeEchoRequest,
			reply:    ipv6.ICMPTypeEchoReply,
		},
	}
}

// Send sends one request to each address, and calls answered for each reply as it arrives, possibly from
// two goroutines. It returns when all have answered, or at the deadline. An address that cannot be reached
// is no error; a socket that cannot be opened is.
func Send(addresses []netip.Addr, deadline time.Time, answered func(netip.Addr)) error {
	var wait sync.WaitGroup
	var errs [2]error
	for i, f := range families() {
		asked := slices.DeleteFunc(slices.Clone(addresses), func(a netip.Addr) bool { return a.Is4() != (i == 0) })
		if len(asked) > 0 {
			wait.Go(func() { errs[i] = f.ping(asked, deadline, answered) })
		}
	}
	wait.Wait()
	return errors.Join(errs[:]...)
}

// ping is Send for the addresses of one family. The sequence number of a request is the index of its address.
func (f family) ping(asked []netip.Addr, deadline time.Time, answered func(netip.Addr)) error {
	conn, err := icmp.ListenPacket(f.network, f.any)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	id := rand.IntN(1 << 16)
	secret := binary.BigEndian.AppendUint64(nil, rand.Uint64()) // new in each call, so that a late reply to an earlier call does not count
	pending := make(map[netip.Addr]bool)
	for i, a := range asked {
		text, err := (&icmp.Message{Type: f.request, Body: &icmp.Echo{ID: id, Seq: i, Data: secret}}).Marshal(nil)
		if err != nil {
			continue
		}
		if _, err := conn.WriteTo(text, &net.IPAddr{IP: a.AsSlice(), Zone: a.Zone()}); err == nil {
			pending[a] = true
		}
	}
	buffer := make([]byte, 1500)
	for len(pending) > 0 {
		n, _, err := conn.ReadFrom(buffer)
		if err != nil {
			break
		}
		if i, ok := f.answer(buffer[:n], id, secret); ok && i < len(asked) && pending[asked[i]] {
			delete(pending, asked[i])
			answered(asked[i])
		}
	}
	return nil
}

// answer returns the number of the request that a packet answers.
func (f family) answer(packet []byte, id int, secret []byte) (int, bool) {
	m, err := icmp.ParseMessage(f.protocol, packet)
	if err != nil || m.Type != f.reply {
		return 0, false
	}
	echo, ok := m.Body.(*icmp.Echo)
	if !ok || echo.ID != id || string(echo.Data) != string(secret) {
		return 0, false
	}
	return echo.Seq, true
}

// Post sends a message to an IPv4 address in an echo request, so that it needs no port in a firewall. It may get lost.
func Post(to netip.Addr, message []byte) error {
	f := families()[0]
	conn, err := icmp.ListenPacket(f.network, f.any)
	if err != nil {
		return err
	}
	defer conn.Close()
	packet, err := (&icmp.Message{Type: f.request, Body: &icmp.Echo{Data: message}}).Marshal(nil)
	if err == nil {
		_, err = conn.WriteTo(packet, &net.IPAddr{IP: to.AsSlice()})
	}
	return err
}

// Receive calls got with the data of each IPv4 echo request. It returns nil when ctx ends.
func Receive(ctx context.Context, got func(message []byte)) error {
	f := families()[0]
	conn, err := icmp.ListenPacket(f.network, f.any)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	for buffer := make([]byte, 1500); ; {
		const header = 8
		n, _, err := conn.ReadFrom(buffer)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return err
		case n > header && buffer[0] == byte(ipv4.ICMPTypeEcho):
			got(buffer[header:n])
		}
	}
}
