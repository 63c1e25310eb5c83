// SPDX-License-Identifier: Apache-2.0

package operation

import (
	"context"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
)

// kernelWithRegions implements [plan.Kernel]. It adds starting and stopping regions to configfs. Close it
// after use.
type kernelWithRegions struct {
	*configfs.FS
	runner       *Runner
	nodes        *configfs.Nodes  // kept open during a series of AddNode calls
	nodesCluster string           // the cluster to which nodes belongs
	known        *cluster.Cluster // if not nil, Cluster takes the attributes of the nodes from it
}

var _ plan.Kernel = (*kernelWithRegions)(nil)

// Close closes the directory that AddNode keeps open. k stays usable, because
// AddNode opens the directory again.
func (k *kernelWithRegions) Close() {
	if k.nodes != nil {
		k.nodes.Close()
		k.nodes = nil
	}
}

// onlyAddsNodes reports whether all steps of p add nodes.
func onlyAddsNodes(p *plan.Plan) bool {
	return !slices.ContainsFunc(p.Steps, func(s plan.Step) bool { return s.Kind != plan.AddNode })
}

// Cluster reads the kernel's cluster. If it still has the same node names as the known one, Cluster
// does not read the attributes of the nodes again.
func (k *kernelWithRegions) Cluster(name string) (*cluster.Cluster, error) {
	if k.known == nil {
		return k.FS.Cluster(name)
	}
	// Outline returns the nodes sorted by name, without their attributes.
	c, err := k.Outline(name)
	if err != nil {
		return nil, err
	}
	names := make([]string, len(k.known.Nodes))
	for i, n := range k.known.Nodes {
		names[i] = n.Name
	}
	slices.Sort(names)
	if !slices.EqualFunc(c.Nodes, names, func(n cluster.Node, name string) bool { return n.Name == name }) {
		return k.FS.Cluster(name)
	}
	c.Nodes = k.known.Nodes
	return c, nil
}

// AddNode registers a node. It keeps the directory open for the next one, which saves system calls in a large
// cluster.
func (k *kernelWithRegions) AddNode(clusterName string, n cluster.Node) error {
	if k.nodes == nil || k.nodesCluster != clusterName {
		k.Close()
		nodes, err := k.FS.Nodes(clusterName)
		if err != nil {
			return err
		}
		k.nodes, k.nodesCluster = nodes, clusterName
	}
	return k.nodes.Add(n)
}

// RemoveNode takes a node out of the cluster.
func (k *kernelWithRegions) RemoveNode(clusterName, node string) error {
	k.Close()
	return k.FS.RemoveNode(clusterName, node)
}

// RemoveCluster removes a cluster that has neither nodes nor regions.
func (k *kernelWithRegions) RemoveCluster(name string) error {
	k.Close()
	return k.FS.RemoveCluster(name)
}

// StartRegions starts the regions of the volumes with these UUIDs, all at the same time.
func (k *kernelWithRegions) StartRegions(ctx context.Context, clusterName string, names []string) error {
	return k.runner.startRegions(ctx, k.FS, clusterName, names)
}

// StopRegions stops regions that are no longer in use.
func (k *kernelWithRegions) StopRegions(ctx context.Context, clusterName string, names []string) error {
	return k.runner.stopRegions(ctx, k.FS, clusterName, names)
}
