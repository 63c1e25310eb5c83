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
	// In a list of all families, the kernel can lose the flag that dump looks for.
	var messages []syscall.NetlinkMessage
	for _, family := range []int{syscall.AF_INET, syscall.AF_INET6} {
		part, err := dump(family)
		if err != nil {
			return nil, fmt.Errorf("list the IP addresses: %w", err)
		}
		messages = append(messages, part...)
	}
	all := make(map[int][]netip.Prefix)
	for _, m := range messages {
		if m.Header.Type != syscall.RTM_NEWADDR || len(m.Data) < syscall.SizeofIfAddrmsg {
			continue
		}
		attributes, err := syscall.ParseNetlinkRouteAttr(&m)
		if err != nil {
			return nil, fmt.Errorf("parse an IP address: %w", err)
		}
		if a := localAddress(attributes); a.IsValid() {
			const lengthAt, indexAt = 1, 4 // in struct ifaddrmsg
			index := int(binary.NativeEndian.Uint32(m.Data[indexAt:]))
			all[index] = append(all[index], netip.PrefixFrom(a, int(m.Data[lengthAt])))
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

// maxDumps limits the attempts to read a list that keeps changing.
const maxDumps = 1000

// dump lists the addresses of one family. The kernel sends a long list in parts, and skips an address if another one is
// removed between two parts. It then sets a flag, which package net ignores.
func dump(family int) ([]syscall.NetlinkMessage, error) {
	interrupted := func(m syscall.NetlinkMessage) bool { return m.Header.Flags&unix.NLM_F_DUMP_INTR != 0 }
	// A kernel without IPv6 answers a request for it with the addresses of IPv4.
	otherFamily := func(m syscall.NetlinkMessage) bool { return len(m.Data) == 0 || int(m.Data[0]) != family }
	for range maxDumps {
		data, err := syscall.NetlinkRIB(syscall.RTM_GETADDR, family)
		if err != nil {
			return nil, err
		}
		messages, err := syscall.ParseNetlinkMessage(data)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(messages, interrupted) {
			return slices.DeleteFunc(messages, otherFamily), nil
		}
	}
	return nil, errors.New("they keep changing")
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
