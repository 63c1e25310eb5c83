// SPDX-License-Identifier: Apache-2.0

package address

import (
	"encoding/binary"
	"net/netip"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// route is an entry of the kernel's routing tables.
type route struct {
	bits    int // the prefix length; 0 for a default route
	link    int // the index of the interface
	gateway bool
}

// routeTo returns the route that "ip route get fibmatch" shows, or the zero route if the kernel names none. See rtnetlink(7).
func routeTo(a netip.Addr) (r route) {
	conn, err := netlink.Dial(unix.NETLINK_ROUTE, nil)
	if err != nil {
		return r
	}
	defer conn.Close()
	request := []byte{unix.AF_INET6, byte(a.BitLen()), 0, 0, 0, 0, 0, 0} // struct rtmsg, up to its flags
	if a.Is4() {
		request[0] = unix.AF_INET
	}
	request = binary.NativeEndian.AppendUint32(request, unix.RTM_F_FIB_MATCH)
	destination, _ := netlink.MarshalAttributes([]netlink.Attribute{{Type: unix.RTA_DST, Data: a.AsSlice()}}) // it has a valid length
	answer, err := conn.Execute(netlink.Message{Header: netlink.Header{Type: unix.RTM_GETROUTE, Flags: netlink.Request}, Data: append(request, destination...)})
	const lengthAt, typeAt = 1, 7
	if err != nil || len(answer) == 0 || len(answer[0].Data) < unix.SizeofRtMsg || answer[0].Data[typeAt] != unix.RTN_UNICAST {
		return r
	}
	r.bits = int(answer[0].Data[lengthAt])
	attributes, _ := netlink.UnmarshalAttributes(answer[0].Data[unix.SizeofRtMsg:]) // after an error there are none
	for _, attribute := range attributes {
		switch attribute.Type {
		case unix.RTA_OIF:
			r.link = int(binary.NativeEndian.Uint32(attribute.Data))
		case unix.RTA_GATEWAY, unix.RTA_VIA, unix.RTA_MULTIPATH:
			r.gateway = true
		}
	}
	return r
}
