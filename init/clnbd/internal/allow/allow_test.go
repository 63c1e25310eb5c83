// SPDX-License-Identifier: Apache-2.0

package allow

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// admits models how nbd-server 3.24, 3.25 and 3.26 check a client. Its address is as the socket reports
// it. A comparison that runs past the end of the addresses has no defined result, and counts as overrun.
func admits(version int, list string, client netip.Addr, overrun bool) bool {
	for entry := range strings.FieldsSeq(list) {
		word, length, network := strings.Cut(entry, "/")
		a, bits := netip.MustParseAddr(word), client.BitLen()
		if network {
			bits, _ = strconv.Atoi(length)
		}
		if version >= 26 && bits > client.BitLen() {
			continue
		}
		c := client
		if a.Is4() != c.Is4() {
			if c.Is4() || version >= 25 {
				bits += 96
			}
			a, c = netip.AddrFrom16(a.As16()), netip.AddrFrom16(c.As16())
		}
		if netip.PrefixFrom(a, min(bits, a.BitLen())).Contains(c) && (bits <= a.BitLen() || overrun) {
			return true
		}
	}
	return false
}

// TestText: every version of nbd-server admits exactly the listed clients, on every kind of socket.
func TestText(t *testing.T) {
	var clients []netip.Addr
	for word := range strings.FieldsSeq("192.0.2.0 192.0.2.1 192.0.2.10 192.0.2.255 192.0.3.1 10.9.0.1 127.0.0.1 fd00::1 fd00::2 fd01::1 2001:db8::1 fe80::1 ::1") {
		clients = append(clients, netip.MustParseAddr(word))
	}
	for _, line := range []string{"", "192.0.2.1", "192.0.2.0/24", "192.0.2.0/24 fd00::/64", "192.0.2.1 fd00::1", "::ffff:192.0.2.0/120",
		"::ffff:10.9.0.1", "192.0.2.8/29", "10.0.0.0/8", "128.0.0.0/1", "0.0.0.0/0", "::/0", "::/64", "0.0.0.0/0 ::/0"} {
		l := Parse(line)
		wide := slices.ContainsFunc(l, func(p netip.Prefix) bool { return p.Addr().Is4() && p.Bits() < widestExpanded })
		for _, sockets := range []Sockets{IPv4, IPv6, Separate} {
			for _, client := range clients {
				seen := client
				switch {
				case sockets == IPv4 && client.Is6():
					continue
				case sockets == IPv6:
					seen = netip.AddrFrom16(client.As16())
				}
				for version := 24; version <= 26; version++ {
					// clnbd.conf(5) describes this exception.
					want := l.Contains(client) || version == 24 && sockets == Separate && wide && client == netip.IPv6Loopback()
					if got := admits(version, l.Text(sockets), seen, !want); got != want {
						t.Errorf("3.%d, sockets %d, list %q: %s admitted: %t", version, sockets, line, client, got)
					}
					if !l.Contains(client) && admits(version, l.Text(IPv6), client, true) {
						t.Errorf("3.%d, list %q for unknown sockets: %s admitted", version, line, client)
					}
				}
			}
		}
	}
}

// TestRandom: a list keeps its clients through Text and Parse, and Intersect keeps the common ones.
func TestRandom(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	address := func() netip.Addr {
		if last := byte(random.IntN(256)); random.IntN(2) == 0 {
			return netip.AddrFrom4([4]byte{192, 0, 2, last})
		}
		return netip.AddrFrom16([16]byte{0: 0xfd, 15: byte(random.IntN(256))})
	}
	list := func() List {
		var networks []netip.Prefix
		for range random.IntN(5) {
			a := address()
			networks = append(networks, netip.PrefixFrom(a, a.BitLen()-random.IntN(9)))
		}
		return New(networks)
	}
	for range 300 {
		a, b := list(), list()
		read := Parse(a.Text(Sockets(random.IntN(3))))
		both := b.Intersect(read)
		for range 30 {
			if c := address(); read.Contains(c) != a.Contains(c) || both.Contains(c) != (a.Contains(c) && b.Contains(c)) {
				t.Fatalf("%s in %v and %v: read %v, common %v", c, a, b, read, both)
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("192.0.2.1\n::ffff:192.0.2.0/120\n::/0\nfe80::1%eth0\n# text", uint32(0xc0000201))
	f.Fuzz(func(t *testing.T, text string, n uint32) {
		l, client := Parse(text), netip.AddrFrom4([4]byte{byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)})
		for _, sockets := range []Sockets{IPv4, IPv6, Separate} {
			if Parse(l.Text(sockets)).Contains(client) != l.Contains(client) {
				t.Errorf("sockets %d: %s in %v", sockets, client, l)
			}
		}
	})
}
