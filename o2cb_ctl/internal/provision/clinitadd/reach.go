// SPDX-License-Identifier: Apache-2.0

package clinitadd

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// tryAddresses makes another node connect to the group's addresses and ports, and leaves a warning for each that does
// not answer. owner is the node that runs the group. The group's own checks cannot find this fault, because their
// packets never leave the owner.
func (a *addition) tryAddresses(ctx context.Context, owner string) {
	at := slices.IndexFunc(a.all, func(n string) bool { return n != owner && a.allows(n) })
	if at < 0 || !a.spec.Has("address", "nfs") {
		return
	}
	question := machine.ServiceAddresses{Addresses: a.spec.Values("address"), Ports: urlPorts(a.parsed, a.group)}
	if a.spec.Has("nfs") {
		question.Package = a.group
	}
	silent, _ := a.Call(ctx, a.all[at], machine.StepTryAddresses, question) // a failed try is no reason for a warning
	for _, address := range silent {
		if port, err := netip.ParseAddrPort(address); err == nil {
			a.Leave(owner, fmt.Sprintf("%s cannot connect to %s, so try it from a client. If firewalld blocks the port, type on every node: "+
				"firewall-cmd --add-port=%d/tcp && firewall-cmd --permanent --add-port=%[3]d/tcp", a.all[at], port, port.Port()))
			continue
		}
		a.Leave(owner, fmt.Sprintf("%s cannot reach the address %s, so try it from a client. A firewall or a missing route may be the cause. "+
			"In a cloud, an address works only after the provider has assigned it to the machine.", a.all[at], address))
	}
}

// urlPorts returns the ports of a group's URL checks that name an IP address. It omits TCP checks, because MariaDB
// blocks a machine that often connects without a login.
func urlPorts(table *cltab.Table, group string) (ports []netip.AddrPort) {
	for _, l := range table.Lines {
		words := l.Own()
		if l.Group != group || len(words) != 3 || words[0] != cltab.CheckProgram || words[1] != cltab.CheckHTTP {
			continue
		}
		u, err := url.Parse(words[2])
		if err != nil {
			continue
		}
		defaultPort := "80"
		if u.Scheme == "https" {
			defaultPort = "443"
		}
		port, err := netip.ParseAddrPort(net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), defaultPort)))
		if err == nil && !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}
	return ports
}
