// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
)

// This file compares the settings of a running server (served) with its line in the configuration (line), and opens
// the server's TCP sockets.

// sameSettings reports whether a server's settings match a line, except for those that can change while it runs.
func sameSettings(served, line config.Server) bool {
	// normal blanks out what may differ: the allowed clients, the group, and the path of the key file.
	normal := func(s config.Server) string {
		s.Allow = nil
		s.Group = ""
		s.Listen = listenAddresses(s)
		if s.TLS != "" {
			s.TLS = "on"
		}
		return s.String()
	}
	return normal(served) == normal(line)
}

// excessAccess describes the access that a running server grants and a line does not, or returns "".
func excessAccess(served, line config.Server) string {
	var all []string
	if served.Resource != line.Resource {
		all = append(all, "serves "+served.Resource)
	}
	if line.ReadOnly && !served.ReadOnly {
		all = append(all, "accepts writes")
	}
	if line.TLS != "" && served.TLS == "" {
		all = append(all, "accepts clients without TLS")
	}
	for _, old := range listenAddresses(served) {
		switch {
		case slices.ContainsFunc(listenAddresses(line), func(a netip.Addr) bool { return covers(a, old) }):
			// The line still listens on this address.
		case len(served.Listen) == 0:
			all = append(all, "listens on all addresses")
		default:
			all = append(all, "listens on "+old.String())
		}
	}
	if len(all) == 0 {
		return ""
	}
	return "contrary to its line, this server still " + strings.Join(all, " and ") +
		"; clients that were added to --allow are refused until it restarts"
}

// covers reports whether a socket on one address also accepts the connections to another.
func covers(socket, address netip.Addr) bool {
	socket, address = socket.Unmap(), address.Unmap()
	acceptsFamily := socket.Is6() || address.Is4()
	return socket == address || (socket.IsUnspecified() && acceptsFamily)
}

// listenAddresses returns the addresses on which a server needs a socket, sorted. It omits an address that a
// wildcard in the list covers, because the kernel would refuse that socket.
func listenAddresses(line config.Server) []netip.Addr {
	if len(line.Listen) == 0 {
		return []netip.Addr{netip.IPv6Unspecified()}
	}
	var all []netip.Addr
	for _, a := range line.Listen {
		if !slices.ContainsFunc(line.Listen, func(b netip.Addr) bool { return covers(b, a) && !covers(a, b) }) {
			all = append(all, a.Unmap())
		}
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

// listenAll opens the sockets of a server.
func listenAll(line config.Server) ([]net.Listener, error) {
	var all []net.Listener
	for _, address := range listenAddresses(line) {
		l, err := listenOn(netip.AddrPortFrom(address, uint16(line.Port)))
		if err != nil {
			for _, l := range all {
				_ = l.Close() // it had no client yet
			}
			return nil, err
		}
		all = append(all, l)
	}
	return all, nil
}

// listenOn opens one socket. If the port is in use, it retries for a second.
func listenOn(at netip.AddrPort) (net.Listener, error) {
	network, address := "tcp", at.String()
	if at.Addr().Is4() {
		network = "tcp4"
	} else if at.Addr().IsUnspecified() {
		address = fmt.Sprintf(":%d", at.Port()) // this form works on a machine without IPv6 too
	}
	var c net.ListenConfig
	c.SetMultipathTCP(false)
	l, err := c.Listen(context.Background(), network, address)
	// A process that was killed releases its port a moment after its lock.
	for deadline := time.Now().Add(time.Second); errors.Is(err, unix.EADDRINUSE) && time.Now().Before(deadline); {
		time.Sleep(20 * time.Millisecond)
		l, err = c.Listen(context.Background(), network, address)
	}
	switch {
	case errors.Is(err, unix.EADDRINUSE):
		return nil, fmt.Errorf("another program listens on port %d: stop it, or choose another port; to find it, type: ss -ltnp", at.Port())
	case errors.Is(err, unix.EADDRNOTAVAIL):
		return nil, fmt.Errorf("this machine does not have the address %s: correct --listen", at.Addr())
	}
	return l, err
}
