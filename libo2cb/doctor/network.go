// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// dialTimeout limits an attempt to connect to another node.
const dialTimeout = 2 * time.Second

// network checks that this node can reach the others. While a heartbeat runs, it reports the kernel's connections.
// Otherwise it connects to each node, which leaves a line in that node's kernel log if it is online.
func (e *examination) network(ctx context.Context) []Result {
	const check = "network"
	if c := e.status.Cluster; c != nil && len(c.Regions) > 0 {
		return connections(e.status)
	}
	if e.wanted == nil || e.root != "/" {
		return nil
	}
	local := e.wanted.Local()
	results := make([]Result, len(e.wanted.Nodes))
	var wait sync.WaitGroup
	for i, n := range e.wanted.Nodes {
		if !n.Local {
			wait.Go(func() { results[i] = probeNode(ctx, check, local.Address, n) })
		}
	}
	wait.Wait()
	return slices.DeleteFunc(results, func(r Result) bool { return r.Check == "" }) // the local node has no result
}

func firewallFix(port int) string {
	return fmt.Sprintf("allow TCP port %d in both directions in the firewall of both nodes", port)
}

// probeNode connects to a node from the local node's address, as the kernel does.
func probeNode(ctx context.Context, check string, from netip.Addr, n cluster.Node) Result {
	to := netip.AddrPortFrom(n.Address, uint16(n.Port))
	dialer := net.Dialer{Timeout: dialTimeout, LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))}
	c, err := dialer.DialContext(ctx, "tcp", to.String())
	switch {
	case err == nil:
		_ = c.Close()
		return passed(check, fmt.Sprintf("%s answers on %s", n.Name, to))
	// A refusal is an answer, so the network works.
	case errors.Is(err, unix.ECONNREFUSED):
		return passed(check, fmt.Sprintf("%s is reachable, but no cluster is online on it, or its firewall refuses TCP port %d",
			n.Name, n.Port))
	}
	return Result{
		Check:   check,
		State:   Error,
		Code:    problemcode.NodeUnreachable,
		Subject: n.Name,
		Found:   fmt.Sprintf("%s does not answer on %s: %v", n.Name, to, dialCause(err)),
		Fix:     "start it, or " + firewallFix(n.Port),
	}
}

// dialCause returns the cause of a failed connection, without the operation and the addresses.
func dialCause(err error) error {
	if opErr, is := errors.AsType[*net.OpError](err); is {
		err = opErr.Err
	}
	if netErr, is := errors.AsType[net.Error](err); is && netErr.Timeout() {
		return fmt.Errorf("no answer in %v", dialTimeout)
	}
	return err
}
