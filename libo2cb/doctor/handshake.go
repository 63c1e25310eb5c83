// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"slices"

	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// The handshake is the first exchange on a connection between two nodes. In it
// their kernels compare their timeouts.

// handshakeSettings must be equal on two nodes, or their kernels refuse the connection (o2net_check_handshake).
var handshakeSettings = []cluster.Setting{cluster.DeadThreshold, cluster.IdleTimeout, cluster.KeepaliveDelay}

// adviseOnHandshake replaces the advice about a node that cannot connect because of a timeout. The network is not the
// cause, and apply cannot change these settings while a heartbeat runs.
func adviseOnHandshake(results []Result, peers libo2cb.PeerReport) {
	// fixes has the new advice, by node name.
	fixes := map[string]string{}
	for _, p := range peers.Peers {
		for _, d := range p.Differences {
			if setting := cluster.Setting(d.Setting); slices.Contains(handshakeSettings, setting) {
				fixes[p.Name] = "nodes with different timeouts cannot connect: correct " +
					settings.Variable(setting) + " on the node where it is wrong, and reboot that node"
			}
		}
	}
	for i, r := range results {
		isEffect := r.Code == problemcode.NodeUnreachable || r.Check == "nodes"
		if fix := fixes[r.Subject]; fix != "" && isEffect {
			results[i].Fix = fix
		}
	}
}
