// SPDX-License-Identifier: Apache-2.0

// Package sockdiag asks the kernel about the TCP connections of any process. See sock_diag(7).
package sockdiag

import (
	"encoding/binary"
	"net/netip"
	"unsafe"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// From include/uapi/linux/inet_diag.h.
const (
	attributeInfo   = 2 // INET_DIAG_INFO, a struct tcp_info
	attributeMemory = 7 // INET_DIAG_SKMEMINFO, an array of uint32
)

// Destroy is the message that aborts a connection: SOCK_DESTROY of include/uapi/linux/sock_diag.h. It needs
// CAP_NET_ADMIN, and a kernel with CONFIG_INET_DIAG_DESTROY.
const Destroy = 21

// header is struct inet_diag_msg. Its ports and addresses are in network byte order.
type header struct {
	Family, State, _, _   uint8
	LocalPort, RemotePort [2]byte
	Local, Remote         [16]byte // an IPv4 address has the first four bytes
	_                     uint32
	Cookie                [2]uint32
	_, _, Queued, _, _    uint32
}

// end returns one end of the connection.
func (h header) end(address [16]byte, port [2]byte) netip.AddrPort {
	a := netip.AddrFrom16(address)
	if h.Family == unix.AF_INET {
		a = netip.AddrFrom4([4]byte(address[:]))
	}
	return netip.AddrPortFrom(a, binary.BigEndian.Uint16(port[:]))
}

// Values of a Query that match every connection.
const (
	AnyState  = ^uint32(0)
	AnyCookie = ^uint64(0)
)

// Query selects connections. In a dump, only the states and the ports that are not zero count.
type Query struct {
	Local, Remote netip.AddrPort
	States        uint32 // a bit for each TCP state
	Cookie        uint64 // see SO_COOKIE
}

// Socket is one connection in the kernel's answer.
type Socket struct {
	Query          // selects only this socket
	Queued     int // bytes that the other end has not acknowledged; for a listener, its backlog
	SendBuffer int // in bytes
	Info       unix.TCPInfo
}

// Send sends the query as a message of the given type, and returns the connections that have statistics.
func (q Query) Send(config *netlink.Config, kind netlink.HeaderType, flags netlink.HeaderFlags) (found []Socket, err error) {
	conn, err := netlink.Dial(unix.NETLINK_SOCK_DIAG, config)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	messages, err := conn.Execute(netlink.Message{
		Header: netlink.Header{Type: kind, Flags: netlink.Request | flags},
		Data:   q.request(),
	})
	for _, m := range messages {
		if s, hasInfo := parse(m.Data); hasInfo {
			found = append(found, s)
		}
	}
	return found, err
}

func parse(message []byte) (s Socket, hasInfo bool) {
	var h header
	size, err := binary.Decode(message, binary.NativeEndian, &h)
	if err != nil {
		return s, false
	}
	s.Local, s.Remote = h.end(h.Local, h.LocalPort), h.end(h.Remote, h.RemotePort)
	s.States = 1 << h.State
	s.Cookie = uint64(h.Cookie[1])<<32 | uint64(h.Cookie[0])
	s.Queued = int(h.Queued)
	attributes, _ := netlink.UnmarshalAttributes(message[size:])
	for _, a := range attributes {
		const sendBuffer = 3 * 4 // SK_MEMINFO_SNDBUF
		switch {
		case a.Type == attributeInfo:
			copy(unsafe.Slice((*byte)(unsafe.Pointer(&s.Info)), unsafe.Sizeof(s.Info)), a.Data)
			hasInfo = true
		case a.Type == attributeMemory && len(a.Data) >= sendBuffer+4:
			s.SendBuffer = int(binary.NativeEndian.Uint32(a.Data[sendBuffer:]))
		}
	}
	return s, hasInfo
}

// request returns a struct inet_diag_req_v2.
func (q Query) request() []byte {
	// The fields are the family, the protocol, a bit for each requested attribute, and padding.
	b := []byte{unix.AF_INET, unix.IPPROTO_TCP, 1<<(attributeInfo-1) | 1<<(attributeMemory-1), 0}
	if q.Local.Addr().Is6() {
		b[0] = unix.AF_INET6
	}
	b = binary.NativeEndian.AppendUint32(b, q.States)
	b = binary.BigEndian.AppendUint16(b, q.Local.Port())
	b = binary.BigEndian.AppendUint16(b, q.Remote.Port())
	for _, end := range []netip.AddrPort{q.Local, q.Remote} {
		var address [16]byte
		copy(address[:], end.Addr().AsSlice())
		b = append(b, address[:]...)
	}
	b = binary.NativeEndian.AppendUint32(b, 0) // over any interface
	b = binary.NativeEndian.AppendUint32(b, uint32(q.Cookie))
	return binary.NativeEndian.AppendUint32(b, uint32(q.Cookie>>32))
}
