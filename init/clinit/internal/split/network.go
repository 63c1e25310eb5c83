// SPDX-License-Identifier: Apache-2.0

package split

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/ping"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/compare"
	"github.com/o2cb-go/o2cb/libo2cb/stall"
)

// Pings is the Network of a real cluster. It sends messages in ICMP echo requests, so it needs no port.
type Pings struct {
	Cluster func() *cluster.Cluster // returns the kernel's cluster, or nil

	mu     sync.Mutex // guards the fields below
	cached cluster.Cluster
	readAt time.Time
}

// clusterMaxAge limits how often Pings reads configfs.
const clusterMaxAge = 10 * time.Second

// cluster returns a copy of the cached cluster. If the kernel's cluster cannot be read, the cache keeps the last one.
func (p *Pings) cluster() *cluster.Cluster {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.readAt) > clusterMaxAge {
		if c := p.Cluster(); c != nil {
			p.cached, p.readAt = *c, time.Now()
		}
	}
	return new(p.cached)
}

// Connected implements Network.
func (p *Pings) Connected() (names []string) {
	nodes, _ := connectedNodes(p.cluster())
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return names
}

// Send implements Network. It sends only to the nodes of the cluster.
func (p *Pings) Send(node string, message []byte) {
	c := p.cluster()
	n := c.Node(node)
	if n == nil {
		n, _ = c.LocalNode(node) // a daemon that started before cluster.conf existed uses its host name
	}
	if n != nil {
		_ = ping.Post(n.Address, message) // the same as a lost message
	}
}

// Receive implements Network.
func (*Pings) Receive(ctx context.Context, got func([]byte)) error { return ping.Receive(ctx, got) }

// connectedNodes returns the nodes to which the kernel has a connection. It needs no debugfs.
// known is false if the connections cannot be read.
func connectedNodes(c *cluster.Cluster) (nodes []cluster.Node, known bool) {
	nodes = slices.Clone(c.Nodes)
	if links, err := stall.Silences(c); err == nil {
		return slices.DeleteFunc(nodes, func(n cluster.Node) bool {
			_, linked := links[n.Number]
			return !linked
		}), true
	}
	sockets, known := compare.Connected("/") // slower, but it works without tcp_diag
	return slices.DeleteFunc(nodes, func(n cluster.Node) bool { return n.Local || !sockets.To(n, c) }), known
}
