// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"fmt"
	"testing"
)

func TestGatewaysOf(t *testing.T) {
	// The gateways read the same in both byte orders.
	const routes = `Iface	Destination	Gateway 	Flags
eth0	00000000	0A01010A	0003
eth1	0000000A	00000000	0001
eth1	0000000B	0A02020A	0003
eth1	0000000C	0A02020A	0003
eth2	0000000D	00000000	0001
`
	for link, want := range map[string]string{"eth0": "[10.1.1.10]", "eth1": "[10.2.2.10]", "eth2": "[]", "": "[]"} {
		if got := fmt.Sprint(gatewaysOf(routes, link)); got != want {
			t.Errorf("%q has the gateways %s, want %s", link, got, want)
		}
	}
}
