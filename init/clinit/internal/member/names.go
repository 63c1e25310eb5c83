// SPDX-License-Identifier: Apache-2.0

package member

import (
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/operation"
)

// KernelCluster returns this node's cluster as registered in the kernel, or nil if there is none.
func KernelCluster() *cluster.Cluster {
	c, err := readKernelCluster()
	if err != nil {
		return nil
	}
	return c
}

func readKernelCluster() (*cluster.Cluster, error) {
	return operation.ReadCluster(configfs.New("/sys/kernel/config"))
}

// KernelNodes returns the names of the nodes of that cluster.
func KernelNodes() []string {
	var names []string
	if c := KernelCluster(); c != nil {
		for _, n := range c.Nodes {
			names = append(names, n.Name)
		}
	}
	return names
}

// NodeName returns the name that this node has in cluster.conf, or the host name if it has none there.
func NodeName() string { return nodeName("/") }

func nodeName(root string) string {
	tree := configfs.New(filepath.Join(root, "sys/kernel/config"))
	if c, err := operation.ReadCluster(tree); err == nil && c != nil && c.Local() != nil {
		return c.Local().Name
	}
	if n, err := libo2cb.LocalNode(libo2cb.Options{Root: root}); err == nil {
		return n.Name
	}
	return hostName(root)
}

func hostName(root string) string {
	name, _ := smallfile.Read(filepath.Join(root, "proc/sys/kernel/hostname")) // empty when it cannot be read
	return name
}

// BootID returns a text that changes with each boot.
func BootID() string {
	id, _ := smallfile.Read("/" + smallfile.BootID) // empty when it cannot be read
	return id
}

// names translates between the names in cluster.conf and host names. A daemon that started before cluster.conf
// existed uses its host name for its leases, its presence, its node information and its drain. Without the
// translation it would miss a drain. Drains are also stored under that name.
//
// own and host are constant. mu guards cluster and aliases. An alias differs from the name of its node, and is never
// removed.
type names struct {
	own  string // the name of this node
	host string // the host name; "": the daemon was given a node name that is not this machine's

	mu      sync.Mutex
	cluster cluster.Cluster   // only the names of its nodes
	aliases map[string]string // the host names that daemons have used, by node
}

// update sets the nodes of the cluster.
func (n *names) update(nodes []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cluster.Nodes = nil
	for _, name := range nodes {
		n.cluster.Nodes = append(n.cluster.Nodes, cluster.Node{Name: name})
	}
}

// all returns the nodes of the cluster.
func (n *names) all() (nodes []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, node := range n.cluster.Nodes {
		nodes = append(nodes, node.Name)
	}
	return nodes
}

// resolve returns the node that a name stands for, or the name if there is none.
func (n *names) resolve(name string) string {
	if name == "" || name == n.own {
		return name
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	node, found := n.match(name)
	// Any name of this node resolves to the one that this daemon uses.
	if own, _ := n.match(n.own); node == own || !found && name == n.host {
		return n.own
	}
	return node
}

// match returns the node that has a name, either in cluster.conf or as its host name. If none has, it returns name.
// The caller holds mu.
func (n *names) match(name string) (node string, found bool) {
	if n.cluster.Node(name) != nil {
		return name, true
	}
	if node, err := n.cluster.LocalNode(name); err == nil {
		return node.Name, true
	}
	return name, false
}

// learn remembers a name that a daemon uses.
func (n *names) learn(name string) {
	node := n.resolve(name)
	if node == name {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.aliases == nil {
		n.aliases = make(map[string]string)
	}
	n.aliases[node] = name
}

// knownNames returns the name of a node, followed by the host name that a daemon has used for it, if any.
func (n *names) knownNames(node string) []string {
	if n.host != "" && n.host != node && n.resolve(n.host) == node {
		return []string{node, n.host}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if alias, is := n.aliases[node]; is {
		return []string{node, alias}
	}
	return []string{node}
}

// candidates is knownNames plus a guess: the other hosts are probably in the DNS domain of this one.
func (n *names) candidates(node string) []string {
	all := n.knownNames(node)
	_, domain, has := strings.Cut(n.host, ".")
	if has && !strings.Contains(node, ".") && !slices.Contains(all, node+"."+domain) {
		all = append(all, node+"."+domain)
	}
	return all
}
