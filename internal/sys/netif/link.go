// SPDX-License-Identifier: Apache-2.0

package netif

import (
	"encoding/binary"
	"io"
	"slices"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// link is a network interface.
type link struct {
	name, kind string // kind is that of ip-link(8), such as "bridge"
	// parent is the index of the interface below a VLAN, and master that of the bridge or bond that has this port.
	// 0 means none.
	index, parent, master uint32
	running               bool // it is up, and has a carrier or cannot tell
}

// Links has the interfaces of this machine.
type Links []link

// Works reports whether the named interface exists, and whether it may reach other machines.
func (t Links) Works(name string) (exists, works bool) {
	at := slices.IndexFunc(t, func(l link) bool { return l.name == name })
	return at >= 0, at >= 0 && t.works(t[at])
}

// works reports whether an interface may reach other machines. Its own state is not enough: a bridge keeps its
// carrier while a guest is attached, and so does a bond that does not monitor its ports. So if it has uplinks, one
// of them must work too. The recursion ends, because the kernel allows no cycles.
func (t Links) works(l link) bool {
	var uplinks []link
	for _, other := range t {
		isParent := other.index == l.parent && slices.Contains([]string{"vlan", "macvlan", "ipvlan"}, l.kind)
		mayBeGuest := l.kind == "bridge" && (other.kind == "tun" || other.kind == "veth")
		isPort := other.master == l.index && (l.kind == "bridge" || l.kind == "bond")
		if isParent || isPort && !mayBeGuest {
			uplinks = append(uplinks, other)
		}
	}
	return l.running && (len(uplinks) == 0 || slices.ContainsFunc(uplinks, t.works))
}

// ReadLinks returns the interfaces of this machine. See rtnetlink(7).
func ReadLinks() (Links, error) {
	conn, err := netlink.Dial(unix.NETLINK_ROUTE, nil)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	header := netlink.Header{Type: unix.RTM_GETLINK, Flags: netlink.Request | netlink.Dump}
	messages, err := conn.Execute(netlink.Message{Header: header, Data: make([]byte, unix.SizeofIfInfomsg)})
	if err != nil {
		return nil, err
	}
	links := make(Links, len(messages))
	for i, m := range messages {
		if links[i], err = parseLink(m.Data); err != nil {
			return nil, err
		}
	}
	return links, nil
}

// parseLink parses a struct ifinfomsg and its attributes.
func parseLink(data []byte) (link, error) {
	if len(data) < unix.SizeofIfInfomsg {
		return link{}, io.ErrUnexpectedEOF
	}
	const indexAt, flagsAt = 4, 8
	l := link{
		index:   binary.NativeEndian.Uint32(data[indexAt:]),
		running: binary.NativeEndian.Uint32(data[flagsAt:])&unix.IFF_RUNNING != 0,
	}
	attributes, err := netlink.NewAttributeDecoder(data[unix.SizeofIfInfomsg:])
	if err != nil {
		return l, err
	}
	parentInOtherNamespace := false
	for attributes.Next() {
		switch attributes.Type() {
		case unix.IFLA_IFNAME:
			l.name = attributes.String()
		case unix.IFLA_MASTER:
			l.master = attributes.Uint32()
		case unix.IFLA_LINK:
			l.parent = attributes.Uint32()
		case unix.IFLA_LINK_NETNSID:
			parentInOtherNamespace = true
		case unix.IFLA_LINKINFO:
			attributes.Nested(func(info *netlink.AttributeDecoder) error {
				for info.Next() {
					if info.Type() == unix.IFLA_INFO_KIND {
						l.kind = info.String()
					}
				}
				return nil
			})
		}
	}
	if parentInOtherNamespace {
		l.parent = 0
	}
	return l, attributes.Err()
}
