// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/init/hanfs"
	"github.com/o2cb-go/o2cb/internal/sys/ping"
)

// This file tests from another node whether the addresses of a service can be reached.

// StepTryAddresses calls TryAddresses.
var StepTryAddresses = query("try-addresses", (*Machine).TryAddresses)

// ServiceAddresses names the addresses of a service that runs on another node.
type ServiceAddresses struct {
	Addresses []string         // as in the setting address
	Package   string           // of hanfs; may be empty
	Ports     []netip.AddrPort `json:",omitempty"` // TCP ports on these addresses
}

// TryAddresses returns the addresses that do not answer this machine. For the others, it returns the ports that
// accept no connection, as ADDRESS:PORT.
func (m *Machine) TryAddresses(ctx context.Context, s ServiceAddresses) (silent []string, err error) {
	// An NFS package has its addresses in its own file. New fails if s names no package.
	if p, err := hanfs.New(s.Package, io.Discard, func(string) {}); err == nil {
		if s.Addresses, err = p.Addresses(); err != nil {
			return nil, err
		}
	}
	for _, text := range s.Addresses {
		// An address has the form ADDRESS[/LENGTH][@INTERFACE].
		text, _, _ = strings.Cut(text, "@")
		text, _, _ = strings.Cut(text, "/")
		a, err := netip.ParseAddr(text)
		if err != nil || !a.IsGlobalUnicast() {
			continue
		}
		if closed, anyOpen := tryPorts(ctx, a, s.Ports); anyOpen || addressAnswers(ctx, a) {
			silent = append(silent, closed...)
		} else {
			silent = append(silent, text)
		}
	}
	return silent, ctx.Err()
}

// tryPorts connects to the ports of one address. By default, firewalld allows pings and ssh, but no service.
func tryPorts(ctx context.Context, a netip.Addr, ports []netip.AddrPort) (closed []string, anyOpen bool) {
	for _, port := range ports {
		switch {
		case port.Addr() != a:
			// The port belongs to another address.
		case tryPort(ctx, port) == nil:
			anyOpen = true
		default:
			closed = append(closed, port.String())
		}
	}
	return closed, anyOpen
}

const reachTimeout = 3 * time.Second

func tryPort(ctx context.Context, port netip.AddrPort) error {
	conn, err := (&net.Dialer{Timeout: reachTimeout}).DialContext(ctx, "tcp", port.String())
	if err == nil {
		_ = conn.Close()
	}
	return err
}

// addressAnswers pings an address. Many firewalls drop that, so it also tries the port of ssh, which the nodes need for
// each other. A refusal is an answer too.
func addressAnswers(ctx context.Context, a netip.Addr) (answered bool) {
	if err := ping.Send([]netip.Addr{a}, time.Now().Add(reachTimeout), func(netip.Addr) { answered = true }); err == nil && answered {
		return true
	}
	err := tryPort(ctx, netip.AddrPortFrom(a, 22))
	return err == nil || errors.Is(err, syscall.ECONNREFUSED)
}
