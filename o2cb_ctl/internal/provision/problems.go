// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

const clusterFile = build.ClusterFile

// Problem is something that is in the way, and how to remove it.
type Problem struct {
	Nodes []string `json:"nodes"` // where it is
	What  string   `json:"what"`
	Fix   string   `json:"fix"`
}

// problems collects them. A problem that several nodes have is one.
type problems []Problem

func (p *problems) add(node, what, fix string) {
	for i := range *p {
		if same := &(*p)[i]; same.What == what && same.Fix == fix {
			same.Nodes = append(same.Nodes, node)
			return
		}
	}
	*p = append(*p, Problem{[]string{node}, what, fix})
}

// review returns what is in the way on the machines, apart from the network between them.
func review(r request, nodes []*node) problems {
	var found problems
	chooseAddresses(r, nodes, &found)
	checkConfigurations(r, nodes, &found)
	for _, n := range nodes {
		n.checkMachine(r, nodes[0], &found)
		n.checkMountPoint(r, "choose another folder with --mount", &found)
		n.checkFstab(r, &found)
		n.checkDisk(r, nodes, &found)
	}
	checkFencing(r, nodes, &found)
	if r.slots > 0 && r.slots < len(nodes) && nodes[0].needsVolume(r) {
		found.add(nodes[0].name, fmt.Sprintf("a volume with %s is too small for %d nodes", cli.Plural(r.slots, "slot"), len(nodes)), "raise --slots")
	}
	return found
}

// chooseAddresses takes the address by which the other nodes know a node: its own files often say
// 127.0.1.1.
func chooseAddresses(r request, nodes []*node, found *problems) {
	for _, n := range nodes {
		own := n.facts.Addresses
		if n.address.IsValid() {
			if !slices.Contains(own, n.address) {
				found.add(n.name, fmt.Sprintf("has no address %s; it has %s", n.address, usage.List(own)), "write "+r.addressSyntax(n, "ADDRESS")+" with one of these")
			}
			continue
		}
		var known []netip.Addr
		for _, other := range nodes {
			for _, a := range other.facts.Names[n.name] {
				if other != n && slices.Contains(own, a) && !slices.Contains(known, a) {
					known = append(known, a)
				}
			}
		}
		if len(known) == 0 {
			known = own
		}
		switch {
		case len(known) == 1 || len(nodes) == 1 && len(known) > 0:
			n.address = known[0]
		case len(known) == 0:
			found.add(n.name, "has no IPv4 address that others can reach", "give it one: O2CB needs IPv4")
		default:
			found.add(n.name, "has several addresses: "+usage.List(known), "say which one the cluster uses: "+r.addressSyntax(n, known[0].String()))
		}
	}
}

// checkConfigurations compares the files that the nodes already have. A file with this very cluster
// is from an earlier call, and keeps its numbers.
func checkConfigurations(r request, nodes []*node, found *problems) {
	for _, n := range nodes {
		c := n.readConfiguration(r, found)
		if c == nil {
			continue
		}
		if c.Mode() == cluster.GlobalHeartbeat && n.needsVolume(r) { // mkfs.ocfs2 would refuse, after the disk was wiped
			found.add(n.name, "the cluster "+r.cluster+" has a global heartbeat, and init makes volumes only for a local one",
				"make the volume by hand: mkfs.ocfs2 --global-heartbeat")
		}
		if r.growing {
			continue
		}
		listed := len(nodes)
		for _, absent := range r.absent {
			if c.Node(absent.name) != nil {
				listed++
			}
		}
		if len(c.Nodes) != listed {
			found.add(n.name, fmt.Sprintf("its /etc/ocfs2/cluster.conf has other nodes: %s", names(c.Nodes)), "name all of them, or add one with: o2cb_ctl node add")
			continue
		}
		for _, member := range nodes {
			there := c.Node(member.name)
			if there == nil || member.address.IsValid() && there.Address != member.address {
				found.add(n.name, fmt.Sprintf("its /etc/ocfs2/cluster.conf has other nodes: %s", names(c.Nodes)), "correct the file, or remove it if nothing uses it")
				break
			}
			member.number = there.Number
		}
	}
}

// readConfiguration returns the cluster as the node's file has it, or nil. The file will be replaced, so anything else
// in it is a problem.
func (n *node) readConfiguration(r request, found *problems) *cluster.Cluster {
	if strings.TrimSpace(n.facts.Cluster) == "" {
		return nil
	}
	file, findings := conf.Parse(clusterFile, []byte(n.facts.Cluster))
	if len(findings.Errors()) > 0 || len(file.Clusters()) == 0 && len(findings) > 0 { // a misspelt "cluster:", say
		found.add(n.name, "its /etc/ocfs2/cluster.conf has errors", "see them with: o2cb_ctl check")
		return nil
	}
	for _, other := range file.Clusters() {
		if other.Name != r.cluster {
			found.add(n.name, "its /etc/ocfs2/cluster.conf has the cluster "+other.Name, "name that cluster, or remove the file if nothing uses it")
			return nil
		}
	}
	return file.Cluster(r.cluster)
}

func names(nodes []cluster.Node) string {
	all := make([]string, len(nodes))
	for i, n := range nodes {
		all[i] = n.Name + "=" + n.Address.String()
	}
	return strings.Join(all, ", ")
}

// mostSkew is how far clocks may differ before the logs of two nodes cannot be compared any more.
const mostSkew = 30 * time.Second

func (n *node) checkMachine(r request, first *node, found *problems) {
	f := n.facts
	if _, err := (&cluster.Cluster{Nodes: []cluster.Node{{Name: n.name}}}).LocalNode(f.Hostname); err != nil {
		fix := "type there: hostnamectl set-hostname " + n.name
		if r.inventory { // its names are often aliases or addresses
			short, _, _ := strings.Cut(f.Hostname, ".")
			fix = "name the node " + short + " (in Ansible: o2cb_node_name), or " + fix
		}
		found.add(n.name, "calls itself "+f.Hostname, fix)
	}
	if !r.inventory || len(f.Online) == 0 { // on a running cluster converge is routine, and the verdict reports them
		for _, note := range f.Untrusted {
			found.add(n.name, note.What, note.Fix)
		}
	}
	if f.NoOCFS2 != "" {
		found.add(n.name, "the kernel "+f.Kernel+" has no modules for OCFS2", f.NoOCFS2)
	}
	if len(f.Missing) > 0 && !r.toolsLater {
		found.add(n.name, "has no "+strings.Join(f.Missing, ", "), "install the package ocfs2-tools")
	}
	if f.Version != first.facts.Version {
		found.add(n.name, fmt.Sprintf("has o2cb %s, and %s has %s", f.Version, first.name, first.facts.Version), "install the same version on all nodes")
	} else if f.Revision < machine.Revision {
		found.add(n.name, "has an older o2cb than this machine", "install the same version on all nodes")
	}
	if skew := f.Clock.Sub(first.facts.Clock).Abs(); skew > mostSkew {
		found.add(n.name, fmt.Sprintf("its clock differs from the clock of %s by %s", first.name, skew.Round(time.Second)), "switch on a time service, such as systemd-timesyncd")
	}
	for _, other := range f.Online {
		if other != r.cluster {
			found.add(n.name, "is in the cluster "+other, "if nothing needs it, type there: o2cb_ctl offline "+other)
		}
	}
	if f.PortUser != "" && len(f.Online) == 0 {
		found.add(n.name, "TCP port 7777 is in use", "see which program has it: ss -tlnp 'sport = :7777'")
	}
}
