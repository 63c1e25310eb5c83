// SPDX-License-Identifier: Apache-2.0

// Package o2net finds the connections of the kernel's node manager in the list of TCP connections.
//
// The node manager is the part of the kernel that keeps one TCP connection to each other node of the cluster. The
// kernel owns these sockets, so this package recognizes them by their addresses and ports.
package o2net

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/sockdiag"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Established is the state of a connection in the kernel's list. include/net/tcp_states.h.
const Established = 1

// listening is the state TCP_LISTEN, from the same file.
const listening = 10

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
	sockets, err := find(c, 1<<Established)
	if err != nil {
		return nil, err
	}
	for _, s := range sockets {
		silence := time.Duration(s.Info.Last_data_recv) * time.Millisecond
		if least, seen := silences[s.Node.Number]; !seen || silence < least {
			silences[s.Node.Number] = silence
		}
	}
	return silences, nil
}

// Socket is a socket of the node manager.
type Socket struct {
	sockdiag.Socket
	Node cluster.Node // at the other end; for the listener, the local node
}

// Sockets returns the connections to other nodes. It adds the listener if a node would connect to it.
func Sockets(c *cluster.Cluster) ([]Socket, error) { return find(c, 1<<Established|1<<listening) }

// find returns the node manager's sockets. states is a bit mask with the bit 1<<state for each wanted state.
func find(c *cluster.Cluster, states uint32) (found []Socket, err error) {
	for p := range linkPorts(c) {
		query := sockdiag.Query{
			Local:  netip.AddrPortFrom(netip.Addr{}, uint16(p.local)),
			Remote: netip.AddrPortFrom(netip.Addr{}, uint16(p.remote)),
			States: states,
		}
		sockets, err := send(query, unix.SOCK_DIAG_BY_FAMILY, netlink.Dump)
		if err != nil {
			return nil, fmt.Errorf("list the cluster's connections: %w", err)
		}
		for _, s := range sockets {
			for _, n := range c.Nodes {
				isListener := n.Local && s.States == 1<<listening && s.Local == netip.AddrPortFrom(n.Address, uint16(p.local))
				if isListener || !n.Local && n.Address == s.Remote.Addr() {
					found = append(found, Socket{s, n})
				}
			}
		}
	}
	return found, nil
}

// send sends a query in the network namespace of the first process, where the node manager's sockets are.
func send(q sockdiag.Query, kind netlink.HeaderType, flags netlink.HeaderFlags) ([]sockdiag.Socket, error) {
	var config netlink.Config
	if first, err := os.Open("/proc/1/ns/net"); err == nil {
		defer first.Close()
		theirs, _ := first.Stat()
		if ours, err := os.Stat("/proc/self/ns/net"); err == nil && !os.SameFile(ours, theirs) {
			config.NetNS = int(first.Fd())
		}
	}
	return q.Send(&config, kind, flags)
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
			// No connection is expected: this node is not in the cluster, or n is this node, or n has no port.
		case n.Number < own.Number:
			// This node connects to n.
			all[ports{remote: n.Port}] = true
		default:
			// n connects to this node.
			all[ports{local: own.Port}] = true
		}
	}
	return all
}
