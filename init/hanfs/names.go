// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/init/hanfs/internal/exports"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/program"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/settings"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/state"
)

// This file resolves the clients that EXPORT lines give by host name.
//
// exportfs skips a name that it cannot resolve. Usually that host then only loses its access. But a restricted
// host has less access than a network, wildcard or netgroup of the same directory, and could get that wider
// access instead. So a restricted host is also exported by its addresses. They are recorded in STATE, for a
// start during which DNS is down.

// getent returns the output of getent(1), which asks the C library as nfs-utils does. Go's own resolver does
// not know every source in nsswitch.conf(5). A key that is not found adds nothing to the result.
func getent(database string, keys ...string) string {
	found, _ := program.Output(time.Minute, "getent", append([]string{database, "--"}, keys...)...)
	return found
}

// addressesOf returns the addresses of a host, sorted as text.
func addressesOf(name string) []netip.Addr {
	var all []netip.Addr
	for line := range strings.Lines(getent("ahosts", name)) {
		first, _, _ := strings.Cut(line, " ")
		if a, err := netip.ParseAddr(first); err == nil {
			all = append(all, a)
		}
	}
	slices.SortFunc(all, func(a, b netip.Addr) int { return strings.Compare(a.String()+"/", b.String()+"/") })
	return slices.Compact(all)
}

// cachingResolver returns a resolver that asks for each name once. While DNS is down, each lookup waits for a timeout.
func cachingResolver() exports.Resolver {
	known := map[string][]netip.Addr{}
	return func(name string) []netip.Addr {
		if _, asked := known[name]; !asked {
			known[name] = addressesOf(name)
		}
		return known[name]
	}
}

// resolved has the addresses of the clients that are given by name.
type resolved struct {
	byName     map[string][]netip.Addr       // the result of each lookup; empty if the name cannot be resolved
	restricted map[string][]netip.Addr       // the last known addresses of the restricted hosts
	addresses  map[exports.Host][]netip.Addr // the addresses that get their own lines in the table of exports
	problems   []string                      // one for each restricted host that could get more access than it should
}

// resolveHosts resolves all clients that are given by name.
//
// Restricted hosts are exported by address too. If one cannot be resolved, it keeps the addresses that the
// previous server has recorded, as it would if that server still ran.
//
// With namespace, all hosts are exported by address too. A new namespace has no address from which to ask DNS,
// and it never reaches a resolver on the node's loopback interface.
func resolveHosts(s *settings.Settings, list *exports.List, namespace bool) resolved {
	hosts := list.Hosts()
	r := resolved{
		byName:     lookUpAll(hosts),
		restricted: map[string][]netip.Addr{},
		addresses:  map[exports.Host][]netip.Addr{},
	}
	for _, host := range hosts {
		if host.Restricted || namespace {
			r.addresses[host] = r.byName[host.Name]
		}
		if !host.Restricted {
			continue
		}
		r.restricted[host.Name] = r.byName[host.Name]
		if len(r.byName[host.Name]) > 0 {
			continue
		}
		// This restricted host cannot be resolved. Use its recorded addresses, if that is safe.
		r.restricted[host.Name] = state.Dir(s.State).Addresses(host.Name)
		safe := false
		r.addresses[host], safe = list.Substitutes(host, r.restricted[host.Name])
		if !safe {
			r.problems = append(r.problems,
				fmt.Sprintf("%s cannot be resolved, so it could get the wider access of other clients to %s: "+
					"write its address in EXPORT, or remove it", host.Name, host.Directory))
		}
	}
	return r
}

// lookUpAll returns the addresses of the hosts, by name. It looks up each name once.
func lookUpAll(hosts []exports.Host) map[string][]netip.Addr {
	byName := map[string][]netip.Addr{}
	var names []string
	for _, host := range hosts {
		names = append(names, host.Name)
	}
	// Run up to 32 lookups at once, because each one waits for a timeout while DNS is down.
	for batch := range slices.Chunk(slices.Compact(slices.Sorted(slices.Values(names))), 32) {
		found := make([][]netip.Addr, len(batch))
		var lookups sync.WaitGroup
		for i, name := range batch {
			lookups.Go(func() { found[i] = addressesOf(name) })
		}
		lookups.Wait()
		for i, name := range batch {
			byName[name] = found[i]
		}
	}
	return byName
}

// recordHosts records the addresses of the restricted hosts in STATE. A failure is only a warning.
func (p *Package) recordHosts(s *settings.Settings, r resolved) {
	if err := state.Dir(s.State).RecordAddresses(r.restricted); err != nil {
		p.logf("%s: the package cannot move while DNS is down: %v", p.name, err)
	}
}

// omissions returns warnings about the clients that exportfs will leave out: names that cannot be resolved, and
// twins, which are two clients of one directory that are the same machine. The other clients keep their access.
func (r resolved) omissions(list *exports.List) (unresolved, twins []string) {
	for _, o := range list.Table(false, nil).Omissions(func(name string) []netip.Addr { return r.byName[name] }) {
		if o.Twin == "" {
			unresolved = append(unresolved,
				"the NFS client "+o.Client+" cannot be resolved: add it to DNS or /etc/hosts, or write its address in EXPORT")
		} else {
			twins = append(twins, fmt.Sprintf("%s and %s are one machine, and for %s only the options of %[1]s apply: remove one of the two",
				o.Twin, o.Client, o.Directory))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(unresolved))), twins
}

// hostsLines converts the output of "getent ahosts" to the format of hosts(5). That output has a line "ADDRESS
// TYPE [NAME]" for each address and socket type, and only the first line of a host has the name. Taking the
// lines of the type STREAM gives each address once.
func hostsLines(ahosts string) string {
	var lines strings.Builder
	name := ""
	for line := range strings.Lines(ahosts) {
		f := strings.Fields(line)
		if len(f) > 2 {
			name = f[2]
		}
		if len(f) > 1 && f[1] == "STREAM" {
			fmt.Fprintln(&lines, f[0], name)
		}
	}
	return lines.String()
}
