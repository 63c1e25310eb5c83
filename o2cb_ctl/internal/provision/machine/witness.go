// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"cmp"
	"context"
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/internal/sys/netif"
	"github.com/o2cb-go/o2cb/internal/sys/ping"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// clinit's witness pings a third address, the known connection, to decide which of two nodes survives a split of the
// network. This file finds gateways that can serve as that address, and starts the witness.

// EmptyTable is the cltab of a cluster that runs clinit only for its witness. The service does not start without a table.
const EmptyTable = "# The groups of clinit: see cltab(5). The daemon also watches the known connections, so keep this file.\n"

// FindGateways returns the gateways that answer a ping through the interface with an address. A gateway on another
// interface would still answer when the cluster's cable is pulled.
func (m *Machine) FindGateways(_ context.Context, own netip.Addr) ([]netip.Addr, error) {
	link := netif.Interface(own)
	routes, _ := smallfile.Read(m.path("/proc/net/route")) // without it there is nothing to offer
	return slices.DeleteFunc(gatewaysOf(routes, link), func(gateway netip.Addr) bool {
		return netif.Interface(sourceFor(gateway)) != link || !answersPing(gateway)
	}), nil
}

// gatewaysOf returns the gateways of an interface in the text of /proc/net/route, which begins with the default routes.
func gatewaysOf(routes, link string) (gateways []netip.Addr) {
	const linkField, gatewayField = 0, 2
	for line := range strings.Lines(routes) {
		fields := strings.Fields(line)
		if len(fields) <= gatewayField || fields[linkField] != link {
			continue
		}
		// The kernel prints the address as a hexadecimal number in the machine's byte order.
		number, err := strconv.ParseUint(fields[gatewayField], 16, 32)
		gateway, _ := netip.AddrFromSlice(binary.NativeEndian.AppendUint32(nil, uint32(number)))
		if err == nil && !gateway.IsUnspecified() && !slices.Contains(gateways, gateway) {
			gateways = append(gateways, gateway)
		}
	}
	return gateways
}

// sourceFor returns the address from which this machine reaches another one. It sends nothing.
func sourceFor(target netip.Addr) netip.Addr {
	conn, err := net.Dial("udp4", net.JoinHostPort(target.String(), Port))
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}

func answersPing(address netip.Addr) (answers bool) {
	for attempt := 0; attempt < 2 && !answers; attempt++ {
		_ = ping.Send([]netip.Addr{address}, time.Now().Add(time.Second), func(netip.Addr) { answers = true }) // an error is no answer
	}
	return answers
}

// StartWitness writes the configuration, and starts clinit now and at each boot. An existing table stays.
func (m *Machine) StartWitness(ctx context.Context, c Membership) error {
	if err := m.configure(ctx, c); err != nil {
		return err
	}
	config, err := build.Read(m.root)
	if err != nil {
		return err
	}
	config.Table = cmp.Or(config.Table, EmptyTable)
	if _, err := config.Write(ctx, m.root); err != nil {
		return err
	}
	return m.UseTable(ctx, Clinit{Enabled: true, Running: true})
}
