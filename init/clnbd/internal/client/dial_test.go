// SPDX-License-Identifier: Apache-2.0

package client

import (
	"net/netip"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/init/clnbd/internal/tcp"
)

// TestSameMachine: a failed look-up does not admit a second server, whose cache may be stale.
func TestSameMachine(t *testing.T) {
	r := record{Backend: "clnbd data 1", Server: tcp.Machine{Address: netip.MustParseAddr("192.0.2.1"), Link: 2, Hardware: "a"}}
	for name, c := range map[string]struct {
		found    tcp.Machine
		err      error
		accepted bool
	}{
		"the same card":    {found: tcp.Machine{Link: 2, Hardware: "a"}, accepted: true},
		"behind a router":  {accepted: true},
		"another card":     {found: tcp.Machine{Link: 2, Hardware: "b"}},
		"a failed look-up": {err: syscall.ENOBUFS},
	} {
		err := r.checkSameMachine(netip.MustParseAddr("192.0.2.2"), func(netip.Addr) (tcp.Machine, error) { return c.found, c.err })
		if (err == nil) != c.accepted {
			t.Errorf("%s: %v", name, err)
		}
	}
}
