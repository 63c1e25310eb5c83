// SPDX-License-Identifier: Apache-2.0

package address

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/compare"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/operation"
)

// This file talks to the other machines on a link: with ARP for IPv4, and with neighbour discovery for IPv6. It asks
// whether an address is in use, and announces that an address has moved to this machine.

// Operations of ARP, RFC 826.
const (
	arpRequest = 1
	arpReply   = 2
)

// arpPacket returns an ARP packet for IPv4 on Ethernet.
func arpPacket(operation uint16, hardware net.HardwareAddr, sender, target netip.Addr) []byte {
	p := []byte{0, 1, 8, 0, 6, 4} // Ethernet, IPv4, and the lengths of their addresses
	p = binary.BigEndian.AppendUint16(p, operation)
	p = append(append(p, hardware...), sender.AsSlice()...)
	return append(append(p, make([]byte, 6)...), target.AsSlice()...) // the target's hardware address is zero
}

const arpPacketSize = 28

// openARP opens an ARP socket on an interface, and returns it with the broadcast address.
func openARP(link *net.Interface) (int, *unix.SockaddrLinklayer, error) {
	protocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ARP)) // in network byte order
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, int(protocol))
	if err != nil {
		return -1, nil, err
	}
	broadcast := [8]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	all := &unix.SockaddrLinklayer{Protocol: protocol, Ifindex: link.Index, Halen: 6, Addr: broadcast}
	if err := unix.Bind(fd, all); err != nil {
		_ = unix.Close(fd)
		return -1, nil, err
	}
	return fd, all, nil
}

// lacksARP reports whether an interface works without ARP, as the loopback and point-to-point links do.
func lacksARP(link *net.Interface) bool {
	return len(link.HardwareAddr) != 6 || link.Flags&(net.FlagLoopback|net.FlagPointToPoint) != 0
}

// Free returns an error if another machine on the link answers for an IPv4 address. It probes as in
// RFC 5227, but with shorter delays. IPv6 addresses are not probed, because the kernel does that
// when they are added.
func Free(a netip.Addr, link *net.Interface) error {
	if a.Is6() || lacksARP(link) {
		return nil
	}
	fd, broadcast, err := openARP(link)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	const probes, wait = 3, 200 * time.Millisecond
	// The sender 0.0.0.0 makes this a probe, which changes no neighbour's cache.
	probe := arpPacket(arpRequest, link.HardwareAddr, netip.IPv4Unspecified(), a)
	buffer := make([]byte, 2*arpPacketSize)
	for range probes {
		if err := unix.Sendto(fd, probe, 0, broadcast); err != nil {
			return fmt.Errorf("ask for %s on %s: %w", a, link.Name, err)
		}
		for until := time.Now().Add(wait); time.Now().Before(until); {
			left := max(time.Until(until), time.Millisecond)
			limit := unix.NsecToTimeval(int64(left))
			if err := unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &limit); err != nil {
				return err
			}
			n, _, err := unix.Recvfrom(fd, buffer, 0)
			if errors.Is(err, unix.EINTR) || errors.Is(err, unix.EAGAIN) {
				continue
			}
			if err != nil {
				return err
			}
			if n < arpPacketSize {
				continue
			}
			// The sender's hardware address is at offset 8, followed by its IP address.
			owner := buffer[8:14]
			if bytes.Equal(buffer[14:18], a.AsSlice()) && !bytes.Equal(owner, link.HardwareAddr) {
				return fmt.Errorf("%s answers on %s from %s", a, link.Name, net.HardwareAddr(owner))
			}
		}
	}
	return nil
}

// notifyNeighbours announces that the address is on this machine. It sends five copies, because packets can be
// lost.
func notifyNeighbours(a netip.Addr, link *net.Interface) error { return sendAnnouncements(a, link, 5) }

// sendAnnouncements sends the given number of announcements: gratuitous ARP for IPv4, or advertisements for IPv6.
func sendAnnouncements(a netip.Addr, link *net.Interface, times int) error {
	if lacksARP(link) {
		return nil
	}
	if a.Is6() {
		return advertise(a, link, times)
	}
	fd, broadcast, err := openARP(link)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	for range times {
		// Some neighbours update their cache only for a request, others only for a reply.
		for _, operation := range []uint16{arpRequest, arpReply} {
			err = errors.Join(err, unix.Sendto(fd, arpPacket(operation, link.HardwareAddr, a, a), 0, broadcast))
		}
	}
	return err
}

// advertise announces an IPv6 address with unsolicited neighbour advertisements. See RFC 4861.
func advertise(a netip.Addr, link *net.Interface, times int) error {
	fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.IPPROTO_ICMPV6)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	// The ICMPv6 type of an advertisement, its flag Override, the hop limit that receivers require, and the type of
	// the option with the hardware address.
	const kind, override, hops, linkAddress = 136, 0x20, 255, 2
	message := append([]byte{kind, 0, 0, 0, override, 0, 0, 0}, a.AsSlice()...) // the kernel adds the checksum
	message = append(append(message, linkAddress, 1), link.HardwareAddr...)     // 1: the option's length in units of 8 bytes
	err = errors.Join(unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_MULTICAST_HOPS, hops),
		unix.Bind(fd, &unix.SockaddrInet6{Addr: a.As16(), ZoneId: uint32(link.Index)}))
	all := &unix.SockaddrInet6{Addr: netip.IPv6LinkLocalAllNodes().As16(), ZoneId: uint32(link.Index)}
	for range times {
		err = errors.Join(err, unix.Sendto(fd, message, 0, all))
	}
	return err
}

const (
	defendInterval = time.Second
	// defendRounds is the number of announcements between two checks of the cluster, which are slow on a busy server.
	defendRounds = 15
)

// defend repeats the announcement for as long as a node of the cluster is missing. That node may be the previous
// owner, and only paused. When it resumes, it answers for the address until it resets. The neighbours would then
// send to a dead machine for up to a minute.
func defend(a netip.Addr, link *net.Interface) {
	if lacksARP(link) {
		return
	}
	repeatWhileMissing(nodeMissing, func() bool {
		time.Sleep(defendInterval)
		if !hasAddress(link, a) {
			return false
		}
		_ = sendAnnouncements(a, link, 1) // the link may be down for a moment
		return true
	})
}

// repeatWhileMissing calls announce until it returns false, or until two checks in a row find no node missing. One
// check is not enough, because a resumed node can be connected for a moment.
func repeatWhileMissing(missing func() bool, announce func() bool) {
	for now, before := missing(), false; now || before; now, before = missing(), now {
		for range defendRounds {
			if !announce() {
				return
			}
		}
	}
}

// nodeMissing reports whether the running cluster has a node to which this one is not connected.
func nodeMissing() bool {
	c, err := operation.ReadCluster(configfs.New("/sys/kernel/config"))
	if err != nil || c == nil || len(c.Regions) == 0 {
		return false
	}
	connections, known := compare.Connected("/")
	return known && slices.ContainsFunc(c.Nodes, func(n cluster.Node) bool { return !n.Local && !connections.To(n, c) })
}
