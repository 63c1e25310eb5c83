// SPDX-License-Identifier: Apache-2.0

// Package o2net finds the connections of the kernel's node manager in the list of TCP connections.
package o2net

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/internal/sockdiag"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Established is the state of a connection in the kernel's list. include/net/tcp_states.h.
const Established = 1

// List returns the TCP connections of process 1, which is in the node manager's network namespace.
// It falls back to the connections of this process. known is false if neither can be read.
func List(root string) (all []procfs.Connection, known bool) {
	for _, list := range []string{"proc/1/net/tcp", "proc/net/tcp"} {
		if found, err := procfs.Connections(filepath.Join(root, list)); err == nil {
			return found, true
		}
	}
	return nil, false
}

// IsLink reports whether a connection to node n with these ports is the node manager's. The node
// with the higher number connects to the other's port.
func IsLink(local, remote int, n cluster.Node, c *cluster.Cluster) bool {
	own := c.Local()
	return remote == n.Port || own != nil && local == own.Port
}

// Silences returns, by node number, how long ago each connected node sent its last data. It asks
// sock_diag(7), because /proc/net/tcp does not have that time.
func Silences(c *cluster.Cluster) (map[int]time.Duration, error) {
	silences := map[int]time.Duration{}
	var config netlink.Config // the node manager's sockets are in the network namespace of the first process
	if first, err := os.Open("/proc/1/ns/net"); err == nil {
		defer first.Close()
		theirs, _ := first.Stat()
		if ours, err := os.Stat("/proc/self/ns/net"); err == nil && !os.SameFile(ours, theirs) {
			config.NetNS = int(first.Fd())
		}
	}
	for p := range linkPorts(c) {
		query := sockdiag.Query{
			Local:  netip.AddrPortFrom(netip.Addr{}, uint16(p.local)),
			Remote: netip.AddrPortFrom(netip.Addr{}, uint16(p.remote)),
			States: 1 << Established,
		}
		sockets, err := query.Send(&config, unix.SOCK_DIAG_BY_FAMILY, netlink.Dump)
		if err != nil {
			return nil, fmt.Errorf("list the cluster's connections: %w", err)
		}
		for _, s := range sockets {
			address := netip.AddrFrom4([4]byte(s.Remote[:]))
			silence := time.Duration(s.Info.Last_data_recv) * time.Millisecond
			for _, n := range c.Nodes {
				if n.Local || n.Address != address {
					continue
				}
				if least, seen := silences[n.Number]; !seen || silence < least {
					silences[n.Number] = silence
				}
			}
		}
	}
	return silences, nil
}

// ports selects connections. Zero matches any port.
type ports struct{ local, remote int }

// linkPorts returns the ports of this node's connections. The node with the higher number connects to the other.
func linkPorts(c *cluster.Cluster) map[ports]bool {
	all := map[ports]bool{}
	own := c.Local()
	for _, n := range c.Nodes {
		switch {
		case own == nil || n.Local || n.Port == 0:
		case n.Number < own.Number:
			all[ports{remote: n.Port}] = true
		default:
			all[ports{local: own.Port}] = true
		}
	}
	return all
}
