// SPDX-License-Identifier: Apache-2.0

package address

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
)

func TestChoose(t *testing.T) {
	links := []net.Interface{{Index: 1, Name: "eth0"}, {Index: 2, Name: "eth1"}}
	for _, c := range []struct {
		name, wanted, eth0, eth1 string
		route                    route
		want                     string
	}{
		{"one network", "10.0.1.9", "", "10.0.1.1/24", route{24, 2, false}, "10.0.1.9/24@eth1"},
		{"the longer prefix", "10.0.1.9", "10.0.0.1/16", "10.0.1.1/24", route{24, 2, false}, "10.0.1.9/24@eth1"},
		{"the lower metric", "10.0.1.9", "10.0.1.2/24", "10.0.1.1/24", route{24, 2, false}, "10.0.1.9/24@eth1"},
		{"a host route", "10.0.1.9", "10.0.0.1/16", "10.0.1.1/24", route{32, 1, false}, "10.0.1.9/16@eth0"},
		{"a length of its own", "10.0.1.9/32", "", "10.0.1.1/24", route{24, 2, false}, "10.0.1.9/32@eth1"},
		{"a length that names the network", "10.0.1.9/16", "10.0.0.1/16", "10.0.1.1/24", route{24, 2, false}, "10.0.1.9/16@eth0"},
		{"it is here", "10.0.1.9", "10.0.1.9/16", "10.0.1.1/24", route{}, "10.0.1.9/16@eth0"},
		{"policy routing", "10.0.1.9", "", "10.0.1.1/24", route{0, 1, true}, "10.0.1.9/24@eth1"},
		{"a route without an address", "2001:db8::9", "", "", route{64, 2, false}, "2001:db8::9/64@eth1"},
		{"the default gateway", "10.0.1.9", "", "", route{0, 1, true}, "only through a gateway"},
		{"a gateway within the network", "10.0.1.9", "10.0.0.1/16", "", route{24, 1, true}, "like 10.0.1.9/24@eth0"},
		{"a named network, and a route to the last owner", "10.0.1.9/24", "", "10.0.1.1/24", route{32, 1, true}, "10.0.1.9/24@eth1"},
		{"a tunnel for everything", "2001:db8::9", "", "", route{0, 1, false}, "like 2001:db8::9/64@eth0"},
		{"no route", "10.0.1.9", "", "", route{}, "no interface is in its network: check that its link is up"},
	} {
		var all []network
		for i, own := range []string{c.eth0, c.eth1} {
			if own != "" {
				all = append(all, network{netip.MustParsePrefix(own), &links[i]})
			}
		}
		wanted, _ := parse(c.wanted)
		prefix, link, err := choose(wanted, links, all, c.route)
		got := fmt.Sprint(err)
		if err == nil {
			got = prefix.String() + "@" + link.Name
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}
