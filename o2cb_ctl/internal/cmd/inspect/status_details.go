// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// printDetails prints the part of status --details that shows the state of the kernel.
func printDetails(out io.Writer, st libo2cb.Status) error {
	w := cli.NewTabWriter(out)
	printStack(w, st)
	if c := st.Cluster; c != nil {
		printCluster(w, c, st.Online)
		printNodes(w, c.Nodes)
		printRegions(w, c)
		printDisks(w, st.Fencing.Disks)
		printFenceDevices(w, c.Nodes, st.Fencing)
	} else {
		cli.Printf(w, "Cluster\tnone in the kernel\n")
	}
	switch {
	case st.Interrupted == nil:
		// No apply, online or offline was interrupted.
	case st.Interrupted.Unreadable != "":
		cli.Printf(w, "Note\t%s\n", st.Interrupted)
	default:
		cli.Printf(w, "Half done\t%s; o2cb_ctl apply completes it, o2cb_ctl undo takes it back\n", st.Interrupted)
	}
	if st.DomainsChange {
		cli.Printf(w, "Lock domains\tnot known: one is being joined or left\n")
	}
	for _, fault := range st.KernelFaults {
		fmt.Fprintf(w, "Kernel\t%s\n", fault)
	}
	printPeers(w, st.Peers)
	for _, d := range st.Domains {
		if d.Name == peers.DomainName && len(d.Holders) == 0 {
			continue // our own domain, which blocks nothing
		}
		cli.Printf(w, "Lock domain\t%s: %s\n", d.Name, holders(d))
	}
	for _, m := range st.Mounts {
		if m.Namespace != 0 {
			cli.Printf(w, "Mounted\t%s on %s in the mount namespace of process %d\n", m.Source, m.Target, m.Namespace)
			continue
		}
		cli.Printf(w, "Mounted\t%s on %s\n", m.Source, m.Target)
	}
	return w.Flush()
}

func printStack(w io.Writer, st libo2cb.Status) {
	switch {
	case !st.Stack.Ready():
		cli.Printf(w, "Stack\tnot loaded (o2cb_ctl load)\n")
	case st.Stack.DLMFS == "":
		cli.Printf(w, "Stack\t%s, configfs on %s, dlmfs not mounted (o2cb_ctl load)\n",
			st.Stack.ClusterStack, st.Stack.ConfigFS)
	default:
		cli.Printf(w, "Stack\t%s, configfs on %s, dlmfs on %s\n",
			st.Stack.ClusterStack, st.Stack.ConfigFS, st.Stack.DLMFS)
	}
}

func printCluster(w io.Writer, c *libo2cb.ClusterStatus, online bool) {
	state := "online"
	if !online {
		state = "offline"
	}
	cli.Printf(w, "Cluster\t%s, %s, %s heartbeat\n", c.Name, state, c.HeartbeatMode)
	t := c.Timing
	cli.Printf(w, "Timing\ta node counts as dead after %d s without heartbeat, a connection after %g s of silence\n",
		t.DeadTimeS, float64(t.IdleTimeoutMS)/1000)
	if t.FenceMethod != "" { // old kernels have none
		cli.Printf(w, "Fencing\t%s, when this node loses the cluster\n", t.FenceMethod)
	}
	for _, u := range c.Unsaved {
		cli.Printf(w, "Set by hand\t%s\n", u)
	}
}

// printNodes prints a row for each node, with aligned names and addresses.
func printNodes(w io.Writer, nodes []libo2cb.NodeStatus) {
	names, addresses := 0, 0
	for _, n := range nodes {
		names = max(names, len(n.Name))
		addresses = max(addresses, len(endpoint(n)))
	}
	unknown := false
	for _, n := range nodes {
		row := fmt.Sprintf("%-*s  %-*s  %s", names, n.Name, addresses, endpoint(n), strings.Join(nodeFacts(n), ", "))
		cli.Printf(w, "Node %d\t%s\n", n.Number, strings.TrimRight(row, " "))
		unknown = unknown || n.Live == nil
	}
	if unknown {
		cli.Printf(w, "\t%s\n", livenessUnknownReason(os.Geteuid()))
	}
}

// livenessUnknownReason says why it is not known which nodes are live.
func livenessUnknownReason(uid int) string {
	if uid == 0 {
		return "liveness unknown: no heartbeat is running, or its disk cannot be read"
	}
	return "liveness unknown: run as root to see it"
}

func endpoint(n libo2cb.NodeStatus) string { return fmt.Sprintf("%s:%d", n.Address, n.Port) }

// nodeFacts returns the words that describe a node. A fact that is not known is left out.
func nodeFacts(n libo2cb.NodeStatus) []string {
	var words []string
	if n.Local {
		words = append(words, "this host")
	}
	add := func(fact *bool, yes, no string) {
		switch {
		case fact == nil:
		case *fact:
			words = append(words, yes)
		default:
			words = append(words, no)
		}
	}
	add(n.Live, "live", "no heartbeat")
	add(n.Connected, "connected", "not connected")
	return words
}

func printRegions(w io.Writer, c *libo2cb.ClusterStatus) {
	if len(c.Regions) == 0 {
		cli.Printf(w, "Heartbeat\tno region runs\n")
	}
	for _, r := range c.Regions {
		cli.Printf(w, "Heartbeat\t%s on %s\n", r.Name, deviceOf(r))
		if r.Problem != "" {
			cli.Printf(w, "Danger\t%s\n", r.Problem)
		}
	}
}

// printDisks prints the state of storage fencing on each disk. The problems above have the details.
func printDisks(w io.Writer, disks []fence.Disk) {
	words := map[fence.State]string{
		fence.Protected:   "protected by storage fencing",
		fence.Waiting:     "not reserved yet",
		fence.Lost:        "has lost its reservation",
		fence.Off:         "storage fencing is off",
		fence.Unsupported: "storage fencing is not possible",
		fence.Failed:      "storage fencing has failed",
	}
	for _, d := range disks {
		text := cmp.Or(words[d.State], string(d.State))
		if len(d.Keys) > 0 {
			text += "; keys: " + strings.Join(d.Keys, ", ")
		}
		cli.Printf(w, "Disk\t%s: %s\n", d.Name, text)
	}
}

// deviceOf describes the device of a region and, if it is known (Beating is not nil), which nodes write
// heartbeats to it.
func deviceOf(r libo2cb.RegionStatus) string {
	if r.Device == "" {
		return "no device yet"
	}
	if r.Beating == nil {
		return r.Device
	}
	if len(r.Beating) == 0 {
		return r.Device + ", with no heartbeat seen from any node"
	}
	return fmt.Sprintf("%s, with heartbeats from nodes %s", r.Device, strings.Trim(fmt.Sprint(r.Beating), "[]"))
}

// holders describes what keeps a lock domain open.
func holders(d libo2cb.Domain) string {
	if d.Where != "" {
		return "joined through " + d.Where
	}
	if len(d.Frozen) > 0 {
		return "frozen groups: " + strings.Join(d.Frozen, ", ")
	}
	if len(d.Holders) == 0 {
		return "joined, with no open lock that this user can see"
	}
	return d.Processes()
}

// printFenceDevices says for each other node whether this one can switch it off. It prints nothing
// if no node has a device. The problems above have the details.
func printFenceDevices(w io.Writer, nodes []libo2cb.NodeStatus, f fence.Report) {
	if len(f.Devices) == 0 {
		return
	}
	ready := "ready; switches it off after " + cmp.Or(f.FenceAfter, settings.DefaultFenceAfter) + " s of silence"
	switch f.FenceAfter {
	case settings.DryRun:
		ready = "ready; a dry run, which only logs"
	case settings.Never:
		ready = "ready; switches it off only on command"
	}
	words := map[fence.DeviceState]string{
		fence.DeviceReady:     ready,
		fence.DeviceUnchecked: "not checked yet",
		fence.DeviceFailed:    "failed",
	}
	for _, n := range nodes {
		i := slices.IndexFunc(f.Devices, func(d fence.Device) bool { return d.Node == n.Name })
		switch {
		case n.Local:
			// A node does not switch itself off.
		case i < 0:
			cli.Printf(w, "Fence device\t%s: none\n", n.Name)
		default:
			d := f.Devices[i]
			state := cmp.Or(words[d.State], string(d.State))
			isOfNode := func(e fence.Event) bool { return e.Node == n.Name }
			if d.State != fence.DeviceFailed && slices.ContainsFunc(f.Fenced, isOfNode) {
				state = "the node was fenced"
			}
			cli.Printf(w, "Fence device\t%s: %s, %s\n", n.Name, cmp.Or(d.Agent, "unknown agent"), state)
		}
	}
}

// printPeers prints a row for each other node with the result of the comparison. If no result is known, it prints
// the reason once.
func printPeers(w io.Writer, r *libo2cb.PeerReport) {
	if r == nil || len(r.Peers) == 0 {
		return
	}
	hasAnswered := func(p libo2cb.Peer) bool { return p.State != libo2cb.PeerUnknown }
	if r.Reason != "" && !slices.ContainsFunc(r.Peers, hasAnswered) {
		cli.Printf(w, "Other nodes\tconfiguration unknown: %s\n", r.Reason)
		return
	}
	names := 0
	for _, p := range r.Peers {
		names = max(names, len(p.Name))
	}
	for _, p := range r.Peers {
		cli.Printf(w, "Compared\t%-*s  %s\n", names, p.Name, front.Comparison(p))
	}
}
