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
	messageSize   = 72 // struct inet_diag_msg
	messageRemote = 24 // idiag_dst
	attributeInfo = 2  // INET_DIAG_INFO, a struct tcp_info
)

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
	Remote [16]byte // an IPv4 address has the first four bytes
	Info   unix.TCPInfo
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
		attributes, _ := netlink.UnmarshalAttributes(m.Data[min(messageSize, len(m.Data)):])
		for _, a := range attributes {
			if a.Type == attributeInfo {
				s := Socket{Remote: [16]byte(m.Data[messageRemote:])}
				copy(unsafe.Slice((*byte)(unsafe.Pointer(&s.Info)), unsafe.Sizeof(s.Info)), a.Data)
				found = append(found, s)
			}
		}
	}
	return found, err
}

// request returns a struct inet_diag_req_v2.
func (q Query) request() []byte {
	b := []byte{unix.AF_INET, unix.IPPROTO_TCP, 1 << (attributeInfo - 1), 0}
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
