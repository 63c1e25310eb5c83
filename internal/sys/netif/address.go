// SPDX-License-Identifier: Apache-2.0

// Package netif reads the network interfaces: their IP addresses, the removal of an address, and whether a link works.
// Use it in place of package net, which can miss an address while another one is removed, and reads the whole list
// again for each interface.
package netif

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// ByIndex returns the addresses by the index of their interface, in the kernel's order. See rtnetlink(7).
func ByIndex() (map[int][]netip.Prefix, error) {
	all := make(map[int][]netip.Prefix)
	// In a list of all families, the kernel can lose the flag that dump looks for.
	for _, family := range []int{syscall.AF_INET, syscall.AF_INET6} {
		entries, err := complete(func() (listing, error) { return dump(family) })
		if err != nil {
			return nil, fmt.Errorf("list the IP addresses: %w", err)
		}
		for _, e := range entries {
			all[e.index] = append(all[e.index], e.prefix)
		}
	}
	return all, nil
}

// All returns the addresses of all interfaces, in the order of the interfaces.
func All() ([]netip.Prefix, error) {
	byIndex, err := ByIndex()
	var all []netip.Prefix
	for _, index := range slices.Sorted(maps.Keys(byIndex)) {
		all = append(all, byIndex[index]...)
	}
	return all, err
}

// Interface returns the name of an interface that has an address, or "".
func Interface(a netip.Addr) string {
	byIndex, _ := ByIndex() // after an error there are none
	for _, index := range slices.Sorted(maps.Keys(byIndex)) {
		if !slices.ContainsFunc(byIndex[index], func(p netip.Prefix) bool { return p.Addr() == a }) {
			continue
		}
		if link, err := net.InterfaceByIndex(index); err == nil {
			return link.Name
		}
	}
	return ""
}

// entry is an address of the interface with an index.
type entry struct {
	index  int
	prefix netip.Prefix
}

// listing is one answer of the kernel.
type listing struct {
	entries     []entry
	inParts     bool // it is so long that the kernel may have sent it in parts
	interrupted bool // the kernel has flagged a change between two parts
}

const (
	// maxDumps limits the attempts to read a list that keeps changing.
	maxDumps = 1000
	// onePart is a size in bytes that always fits into the first part. See NLMSG_GOODSIZE in linux/netlink.h.
	onePart = 3000
)

// complete reads until a listing is known to lack no address. The kernel skips one if another is removed between two
// parts. It then sets a flag, but it counts the removal only a moment after it has made it, so a listing can end
// without the flag. Such a listing still has the removed address, and so differs from the next one.
func complete(read func() (listing, error)) ([]entry, error) {
	var previous []entry
	for range maxDumps {
		l, err := read()
		if err != nil {
			return nil, err
		}
		if !l.interrupted && (!l.inParts || slices.Equal(l.entries, previous)) {
			return l.entries, nil
		}
		previous = l.entries
	}
	return nil, errors.New("they keep changing")
}

// dump lists the addresses of one family.
func dump(family int) (listing, error) {
	data, err := syscall.NetlinkRIB(syscall.RTM_GETADDR, family)
	if err != nil {
		return listing{}, err
	}
	messages, err := syscall.ParseNetlinkMessage(data)
	if err != nil {
		return listing{}, err
	}
	l := listing{inParts: len(data) > onePart}
	for _, m := range messages {
		l.interrupted = l.interrupted || m.Header.Flags&unix.NLM_F_DUMP_INTR != 0
		// A kernel without IPv6 answers a request for it with the addresses of IPv4.
		if m.Header.Type != syscall.RTM_NEWADDR || len(m.Data) < syscall.SizeofIfAddrmsg || int(m.Data[0]) != family {
			continue
		}
		attributes, err := syscall.ParseNetlinkRouteAttr(&m)
		if err != nil {
			return listing{}, fmt.Errorf("parse an address: %w", err)
		}
		if a := localAddress(attributes); a.IsValid() {
			const lengthAt, indexAt = 1, 4 // in struct ifaddrmsg
			index := int(binary.NativeEndian.Uint32(m.Data[indexAt:]))
			l.entries = append(l.entries, entry{index, netip.PrefixFrom(a, int(m.Data[lengthAt]))})
		}
	}
	return l, nil
}

// localAddress prefers IFA_LOCAL, because on a point-to-point link IFA_ADDRESS is the peer.
func localAddress(attributes []syscall.NetlinkRouteAttr) (a netip.Addr) {
	for _, attribute := range attributes {
		if kind := attribute.Attr.Type; kind == syscall.IFA_LOCAL || kind == syscall.IFA_ADDRESS && !a.IsValid() {
			a, _ = netip.AddrFromSlice(attribute.Value)
		}
	}
	return a
}
