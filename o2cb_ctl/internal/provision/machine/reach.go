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
	"github.com/o2cb-go/o2cb/internal/ping"
)

// StepTryAddresses is unknown to older machines.
var StepTryAddresses = answer("try-addresses", (*Machine).TryAddresses)

// ServiceAddresses names the addresses of a service that runs on another node.
type ServiceAddresses struct {
	Addresses []string // as in the setting address
	Package   string   // of hanfs; may be empty
}

// TryAddresses returns the addresses that do not answer this machine.
func (m *Machine) TryAddresses(ctx context.Context, s ServiceAddresses) (silent []string, err error) {
	if p, err := hanfs.New(s.Package, io.Discard, func(string) {}); err == nil {
		if s.Addresses, err = p.Addresses(); err != nil {
			return nil, err
		}
	}
	for _, text := range s.Addresses {
		text, _, _ = strings.Cut(text, "@")
		text, _, _ = strings.Cut(text, "/")
		if a, err := netip.ParseAddr(text); err == nil && a.IsGlobalUnicast() && !addressAnswers(ctx, a) {
			silent = append(silent, text)
		}
	}
	return silent, ctx.Err()
}

// addressAnswers pings an address. Many firewalls drop that, so it also tries the port of ssh, which the nodes need for
// each other. A refusal is an answer too.
func addressAnswers(ctx context.Context, a netip.Addr) (answered bool) {
	const timeout = 3 * time.Second
	if err := ping.Send([]netip.Addr{a}, time.Now().Add(timeout), func(netip.Addr) { answered = true }); err == nil && answered {
		return true
	}
	conn, err := (&net.Dialer{Timeout: timeout}).DialContext(ctx, "tcp", netip.AddrPortFrom(a, 22).String())
	if err == nil {
		_ = conn.Close()
	}
	return err == nil || errors.Is(err, syscall.ECONNREFUSED)
}
