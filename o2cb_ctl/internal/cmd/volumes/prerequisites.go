// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/unit"
	"github.com/o2cb-go/o2cb/internal/blockdev"
	"github.com/o2cb-go/o2cb/internal/fstab"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// prerequisites checks what a mount needs: its disk, the cluster, and the living nodes. It only reads the disk.
// A node that writes heartbeats while it cannot reach the others can make one of them reset itself.
type prerequisites struct {
	env         *front.Env
	wasOnline   bool
	wasMounted  bool // on any node
	unreachable int  // the number of the node that did not answer last time
}

// clusterOnline is the event that a mount waits for while the cluster is offline.
const clusterOnline = "the cluster is online"

// errDisabled ends the wait, because an administrator who starts such a cluster by hand may want to check the volume.
var errDisabled = errors.New("the boot does not start the cluster")

// missing returns the event that the mount has to wait for, or "". An error means that the wait is over.
func (p *prerequisites) missing(ctx context.Context, lines []fstab.Line, l fstab.Line) (event string, err error) {
	st, err := p.env.Manager(true).Status(ctx)
	switch {
	case err != nil:
		return "o2cb_ctl status works again", nil
	case p.wasOnline && !st.Online:
		return "", errors.New("the cluster was stopped")
	}
	p.wasOnline = st.Online
	if outer := missingVolume(lines, l); outer != "" {
		return outer + " is mounted", nil
	}
	v, err := findVolume(ctx, l)
	switch {
	case v.Volume == nil:
		return "its disk arrives", err
	case v.Stack != stack.Label:
		return "", nil
	case p.wasMounted && !v.Mounted: // the other nodes have unmounted it, perhaps for fsck.ocfs2
		return "another node has mounted it again", nil
	}
	p.wasMounted = v.Mounted
	if st.Online {
		return p.unreachableNode(ctx, st.Cluster, v.Volume), nil
	}
	if _, disabled, _ := settings.Disabled(p.env.Root); disabled {
		return "", errDisabled
	}
	return clusterOnline, nil
}

// findVolume returns the volume of a line, or the zero Volume if its disk is absent. A disk that is present
// and has no volume is an error: a restore writes the superblock first.
func findVolume(ctx context.Context, l fstab.Line) (child.Volume, error) {
	device := l.Device()
	if l.NamesContent() && !unit.HasSystemd() { // systemd waits for the link of udev, and mount(8) does not
		if v, _ := child.FindSource(ctx, l.Source); v != nil {
			device = v.Device
		}
	}
	v, err := child.ReadVolume(ctx, device)
	if ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded) || errors.As(err, new(syscall.Errno)) || blockdev.ByPath(device).Size() == 0 {
		err = nil
	}
	return v, err
}

// unreachableNode returns the event to wait for if a node that uses v does not answer, and otherwise "".
func (p *prerequisites) unreachableNode(ctx context.Context, c *libo2cb.ClusterStatus, v *volume.Volume) string {
	libo2cb.ReadBeating(ctx, c, child.TurnReader)
	var users []int
	if !v.GlobalHeartbeat {
		var err error
		if users, err = child.HeartbeatingNodes(ctx, v); err != nil {
			return "its disk can be read"
		}
	}
	local := c.Nodes[slices.IndexFunc(c.Nodes, func(node libo2cb.NodeStatus) bool { return node.Local })]
	// The unreachable node comes first, because each connection leaves a line in the log of a node that answers.
	first := slices.IndexFunc(c.Nodes, func(node libo2cb.NodeStatus) bool { return node.Number == p.unreachable })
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
			p.unreachable = node.Number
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
