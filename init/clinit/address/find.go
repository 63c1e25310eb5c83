// SPDX-License-Identifier: Apache-2.0

package address

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/netif"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/operation"
)

// The table may give an address without its prefix length or its interface. This file completes it from the addresses
// and routes of this machine. A link is a network interface.

var (
	// ErrSyntax is returned for a text that does not have the form ADDRESS[/LENGTH][@INTERFACE].
	ErrSyntax = errors.New("not an IP address")
	// ErrNotHere is returned by Find for an address that this machine does not have.
	ErrNotHere = errors.New("no interface of this machine has it")
)

// Find returns an address with its prefix length, and the interface that has it. The text has the
// form ADDRESS[/LENGTH][@INTERFACE].
func Find(text string) (netip.Prefix, *net.Interface, error) {
	wanted, links, err := candidateLinks(text)
	if err != nil {
		return wanted, nil, err
	}
	all, err := networks(wanted.Addr(), links)
	if at := slices.IndexFunc(all, func(n network) bool { return n.prefix.Addr() == wanted.Addr() }); at >= 0 {
		return all[at].prefix, all[at].link, nil
	}
	return wanted, nil, cmp.Or(err, fmt.Errorf("%s: %w", wanted.Addr(), ErrNotHere))
}

// Locate is like Find, for an address that this machine is about to take. If the text has no INTERFACE, Locate uses
// the interface of the kernel's route to the address. If it has no LENGTH, Locate uses the length of the interface's
// network. It refuses an address that is only reachable through a gateway. Like Take, it refuses the address of a node.
func Locate(text string) (netip.Prefix, *net.Interface, error) {
	prefix, link, err := locate(text)
	if err == nil {
		err = refuseNode(prefix.Addr())
	}
	return prefix, link, err
}

// refuseNode returns an error if an address belongs to a node of the cluster.
func refuseNode(a netip.Addr) error {
	if node, found := nodeWith("/", a); found {
		return fmt.Errorf("%s is the address of node %s in cluster.conf; choose an unused one", a, node.Name)
	}
	return nil
}

// parse parses ADDRESS[/LENGTH]. The length is 0 if the text has none.
func parse(text string) (netip.Prefix, error) {
	if prefix, err := netip.ParsePrefix(text); err == nil {
		return prefix, nil
	}
	a, err := netip.ParseAddr(text)
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("%q is %w: write it like 192.0.2.9 or 192.0.2.9/24@eth0", text, ErrSyntax)
	}
	return netip.PrefixFrom(a, 0), nil
}

// candidateLinks parses ADDRESS[/LENGTH][@INTERFACE]. It returns the named interface, or all if the text names
// none.
func candidateLinks(text string) (netip.Prefix, []net.Interface, error) {
	text, name, _ := strings.Cut(text, "@")
	wanted, err := parse(text)
	if err != nil {
		return wanted, nil, err
	}
	links, err := net.Interfaces()
	return wanted, slices.DeleteFunc(links, func(l net.Interface) bool { return name != "" && l.Name != name }), err
}

// network is an address or a route of an interface.
type network struct {
	prefix netip.Prefix
	link   *net.Interface
}

// networks returns the addresses of the interfaces whose network contains a.
func networks(a netip.Addr, links []net.Interface) (found []network, err error) {
	all, err := netif.ByIndex()
	if err != nil {
		return nil, err
	}
	for _, link := range links {
		for _, own := range all[link.Index] {
			if own.Contains(a) {
				found = append(found, network{own, &link})
			}
		}
	}
	return found, nil
}

// locate is Locate without the check for the address of a node.
func locate(text string) (netip.Prefix, *net.Interface, error) {
	wanted, links, err := candidateLinks(text)
	_, name, _ := strings.Cut(text, "@")
	switch {
	case err != nil:
		return wanted, nil, err
	case name != "" && len(links) == 0:
		return wanted, nil, fmt.Errorf("%s: this machine has no interface %s; to list the interfaces, type: ip link",
			wanted.Addr(), name)
	case name != "" && wanted.Bits() > 0:
		if err := requireOwnAddress("/", wanted); err != nil {
			return wanted, nil, err
		}
		return wanted, &links[0], nil
	}
	all, err := networks(wanted.Addr(), links)
	if err != nil {
		return wanted, nil, err
	}
	return choose(wanted, links, all, routeTo(wanted.Addr()))
}

// requireOwnAddress fails if this node's cluster address belongs to the wanted network, but is not configured at the
// moment. With DHCP that is the case for some seconds. A floating address that is added first would become the source
// of all new connections, and these would break at the next move.
func requireOwnAddress(root string, wanted netip.Prefix) error {
	own, _ := os.Readlink(filepath.Join(root, "proc/thread-self/ns/net"))
	host, _ := os.Readlink(filepath.Join(root, "proc/1/ns/net"))
	if own != host { // the node's address is never in the namespace of an NFS package
		return nil
	}
	c, err := operation.ReadCluster(configfs.New(filepath.Join(root, "sys/kernel/config")))
	if err != nil || c == nil {
		return nil
	}
	for _, node := range c.Nodes {
		if !node.Local || !wanted.Contains(node.Address) {
			continue
		}
		if _, _, err := Find(node.Address.String()); errors.Is(err, ErrNotHere) {
			return fmt.Errorf("%s: this node lacks its own address %s in that network; check that its link is up",
				wanted.Addr(), node.Address)
		}
	}
	return nil
}

// choose completes the wanted address with the prefix length and the interface of the best network that contains it.
// links are the candidate interfaces, all are their networks that contain the address, and r is the kernel's route to
// it. A prefix length of 0 in wanted means that none was given.
//
// A network counts even without a route, because with policy routing the main table may not have one.
func choose(wanted netip.Prefix, links []net.Interface, all []network, r route) (netip.Prefix, *net.Interface, error) {
	a := wanted.Addr()
	if at := slices.IndexFunc(all, func(n network) bool { return n.prefix.Addr() == a }); at >= 0 {
		return all[at].prefix, all[at].link, nil // this machine already has the address
	}
	routed := func(n network) bool { return n.link.Index == r.link && !r.gateway && r.bits > 0 }
	for _, link := range links {
		// An interface can have a route to a network without an address in it, as after DHCPv6.
		if n := (network{netip.PrefixFrom(a, r.bits), &link}); routed(n) && !slices.ContainsFunc(all, routed) {
			all = append(all, n)
		}
	}
	// The requested prefix length counts most, then the kernel's route, then the longest prefix (at most 128).
	const requestedBonus, routedBonus = 2000, 1000
	rank := func(n network) int {
		rank := n.prefix.Bits()
		if routed(n) {
			rank += routedBonus
		}
		if n.prefix.Bits() == wanted.Bits() {
			rank += requestedBonus
		}
		return rank
	}
	if len(all) > 0 {
		best := slices.MaxFunc(all, func(x, y network) int { return rank(x) - rank(y) })
		// A more specific route through a gateway means that the address is not on this link. But it may be a route
		// to the previous owner, so ignore it if there is only one candidate interface or the prefix length matches.
		named := len(links) == 1 || wanted.Bits() == best.prefix.Bits()
		if named || !r.gateway || r.bits <= best.prefix.Bits() {
			return netip.PrefixFrom(a, cmp.Or(wanted.Bits(), best.prefix.Bits())), best.link, nil
		}
	}
	why := "no interface is in its network"
	if r.gateway {
		why = "this machine reaches it only through a gateway"
	}
	return wanted, nil, fmt.Errorf("%s: %s: check that its link is up, or choose an address in a network that ip address lists; "+
		"if this node never has an address in that network, write it like %[1]s/%[3]d@eth0", a, why, min(a.BitLen()-8, 64))
}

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
	query := []netlink.Attribute{{Type: unix.RTA_DST, Data: a.AsSlice()}}
	destination, _ := netlink.MarshalAttributes(query) // it has a valid length
	header := netlink.Header{Type: unix.RTM_GETROUTE, Flags: netlink.Request}
	answer, err := conn.Execute(netlink.Message{Header: header, Data: append(request, destination...)})
	const lengthAt, typeAt = 1, 7 // the offsets of rtm_dst_len and rtm_type in struct rtmsg
	answered := err == nil && len(answer) > 0 && len(answer[0].Data) >= unix.SizeofRtMsg
	if !answered || answer[0].Data[typeAt] != unix.RTN_UNICAST {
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
