// SPDX-License-Identifier: Apache-2.0

package compare

import (
	"net/netip"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/o2net"
)

func TestConnections(t *testing.T) {
	at := netip.MustParseAddrPort
	all := byAddress([]procfs.Connection{
		{Local: at("10.9.0.1:7777"), Remote: at("0.0.0.0:0"), State: 10},
		{Local: at("10.9.0.1:7777"), Remote: at("10.9.0.2:53999"), State: o2net.Established},
		{Local: at("10.9.0.1:53249"), Remote: at("10.9.0.3:7777"), State: o2net.Established},
		{Local: at("10.9.0.1:53250"), Remote: at("10.9.0.4:7777"), State: 2},
		{Local: at("10.9.0.1:22"), Remote: at("10.9.0.5:36864"), State: o2net.Established},
		{Local: at("10.9.0.1:54414"), Remote: at("10.9.0.7:7777"), State: o2net.Established, Again: silentAfter},
		{Local: at("10.9.0.1:54415"), Remote: at("10.9.0.8:7777"), State: o2net.Established, Again: silentAfter - 1},
	})
	node := func(last byte) cluster.Node {
		return cluster.Node{Number: int(last), Address: netip.AddrFrom4([4]byte{10, 9, 0, last}), Port: 7777}
	}
	own := node(1)
	own.Name, own.Local = "own", true
	c := &cluster.Cluster{Nodes: []cluster.Node{own}}
	for last, want := range map[byte]bool{2: true, 3: true, 4: false, 5: false, 6: false, 7: true, 8: true} {
		if got := all.To(node(last), c); got != want {
			t.Errorf("connected to 10.9.0.%d: %t, want %t", last, got, want)
		}
		if got := all.Silent(node(last), c); got != (last == 7) {
			t.Errorf("10.9.0.%d is silent: %t", last, got)
		}
	}
}
