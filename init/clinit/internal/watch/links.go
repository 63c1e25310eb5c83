// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"context"
	"encoding/binary"
	"io"
	"slices"
	"strings"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/address"
	"github.com/o2cb-go/o2cb/init/hanfs"
)

// linkScanner finds the faults of links.
type linkScanner struct {
	wasDown map[string]bool // the addresses whose link was down at the last scan
}

// scan returns the faults by group. It also announces each address whose link has returned: the neighbours have
// missed it if the address has moved here meanwhile.
func (s *linkScanner) scan(ctx context.Context, needs map[string]Needs) (map[string][]Fault, error) {
	links, err := readLinks()
	if err != nil {
		return nil, err
	}
	faults, down := make(map[string][]Fault), make(map[string]bool)
	for group, n := range needs {
		for _, text := range n.allAddresses() {
			name := interfaceOf(text)
			switch at := slices.IndexFunc(links, func(l link) bool { return l.name == name }); {
			case at < 0:
				faults[group] = append(faults[group], Fault{NoLink, text})
			case !links.works(links[at]):
				faults[group], down[text] = append(faults[group], Fault{LinkDown, name}), true
			case s.wasDown[text]:
				go announce(ctx, text)
			}
		}
	}
	s.wasDown = down
	return faults, nil
}

func announce(ctx context.Context, text string) {
	if prefix, link, err := address.Find(text); err == nil {
		_ = address.Announce(ctx, prefix.Addr(), link) // the caches of the neighbours expire eventually
	}
}

func (n Needs) allAddresses() []string {
	all := slices.Clone(n.Addresses)
	for _, name := range n.Packages {
		if p, err := hanfs.New(name, io.Discard, func(string) {}); err == nil {
			addresses, _ := p.Addresses() // the standby checks report wrong settings
			all = append(all, addresses...)
		}
	}
	return all
}

// interfaceOf returns the name of the interface that has an address or would get it, or "".
func interfaceOf(text string) string {
	if _, name, named := strings.Cut(text, "@"); named {
		return name
	}
	if _, link, _ := address.Locate(text); link != nil {
		return link.Name
	}
	return ""
}

// link is a network interface.
type link struct {
	name, kind            string
	index, parent, master uint32
	running               bool // it is up, and has a carrier or cannot tell
}

type linkTable []link

// works reports whether an interface may reach other machines. Its own state is not enough: a bridge keeps its carrier
// while a guest is attached, and so does a bond that does not monitor its ports. The kernel allows no cycles.
func (t linkTable) works(l link) bool {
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

// readLinks returns the interfaces of this machine. See rtnetlink(7).
func readLinks() (linkTable, error) {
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
	links := make(linkTable, len(messages))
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
