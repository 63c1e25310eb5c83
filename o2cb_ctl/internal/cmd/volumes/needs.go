// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/unit"
	"github.com/o2cb-go/o2cb/internal/fstab"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// needs checks what a mount needs: its disk, the cluster, and the living nodes. It only reads the disk.
// A node that writes heartbeats while it cannot reach the others can make one of them reset itself.
type needs struct {
	env       *front.Env
	wasOnline bool
	silent    libo2cb.NodeStatus // the node that did not answer last time
}

// missing returns the event that the mount has to wait for, or "". An error means that the wait is over.
func (n *needs) missing(ctx context.Context, lines []fstab.Line, l fstab.Line) (event string, err error) {
	st, err := n.env.Manager(true).Status(ctx)
	switch {
	case err != nil:
		return "the state of the cluster can be read: " + err.Error(), nil
	case n.wasOnline && !st.Online:
		return "", errors.New("the cluster was stopped")
	}
	n.wasOnline = st.Online
	if outer := missingVolume(lines, l); outer != "" {
		return outer + " is mounted", nil
	}
	v := findVolume(ctx, l)
	switch {
	case v == nil:
		return "its disk arrives", nil
	case v.Stack != stack.Label:
		return "", nil
	case st.Online:
		return n.silentNode(ctx, st.Cluster, v), nil
	}
	// An administrator who starts a disabled cluster may want to check the volume first.
	if _, disabled, _ := settings.Disabled(n.env.Root); disabled {
		return "", errors.New("the boot does not start the cluster")
	}
	return "the cluster is online", nil
}

// findVolume returns the volume of a line, or nil. systemd mounts a disk only when udev has made its link.
func findVolume(ctx context.Context, l fstab.Line) *volume.Volume {
	v, _ := child.ReadVolume(ctx, l.Device())
	if v == nil && l.NamesContent() && !unit.HasSystemd() {
		v, _ = child.FindSource(ctx, l.Source)
	}
	return v
}

// silentNode returns the event to wait for if a node that uses v does not answer, and otherwise "".
func (n *needs) silentNode(ctx context.Context, c *libo2cb.ClusterStatus, v *volume.Volume) string {
	libo2cb.ReadBeating(ctx, c, child.TurnReader)
	var users []int
	if !v.GlobalHeartbeat {
		var err error
		if users, err = child.Beating(ctx, v); err != nil {
			return "its disk can be read"
		}
	}
	local := c.Nodes[slices.IndexFunc(c.Nodes, func(node libo2cb.NodeStatus) bool { return node.Local })]
	// The silent node comes first, because each connection leaves a line in the log of a node that answers.
	first := slices.IndexFunc(c.Nodes, func(node libo2cb.NodeStatus) bool { return node.Number == n.silent.Number })
	for _, node := range slices.Concat(c.Nodes[max(first, 0):], c.Nodes[:max(first, 0)]) {
		answers := true
		switch {
		case node.Local:
		case len(c.Regions) > 0 && node.Live != nil && *node.Live: // the kernel connects to it, and would mistake our connection for its own
			answers = node.Connected == nil || *node.Connected
		case slices.Contains(users, node.Number):
			answers = connects(ctx, local.Address, netip.AddrPortFrom(node.Address, uint16(node.Port)))
		}
		if !answers {
			n.silent = node
			return fmt.Sprintf("%s answers on TCP port %d", node.Name, node.Port)
		}
	}
	return ""
}

// connects reports whether a node accepts a connection from this node's address.
func connects(ctx context.Context, from netip.Addr, to netip.AddrPort) bool {
	dialer := net.Dialer{Timeout: 3 * time.Second, LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))}
	c, err := dialer.DialContext(ctx, "tcp", to.String())
	return err == nil && c.Close() == nil
}
