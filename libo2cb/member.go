// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
)

// The methods in this file make one change to the kernel's cluster: they create or remove the cluster, or add or
// remove a node. Each takes a function commit, which saves the same change in the configuration file.

// Registered returns the kernel's cluster, or nil if there is none or the stack is not loaded. It
// changes and loads nothing, and needs no privilege.
func (m *Manager) Registered() (*cluster.Cluster, error) {
	_, have, err := m.operations.Running()
	if err != nil {
		return nil, fmt.Errorf("read the kernel's cluster: %w", err)
	}
	return have, nil
}

// CreateCluster loads the stack, creates an empty cluster in the kernel, and then calls commit to
// persist the change. If commit fails, CreateCluster removes the cluster again and returns that
// error. It returns the steps that it took. If the cluster already exists, it only calls commit. It
// needs root.
//
// If the kernel has another cluster, the error is a [*plan.OtherClusterError].
func (m *Manager) CreateCluster(ctx context.Context, name string, commit func() error) ([]plan.Step, error) {
	if _, err := m.Load(ctx); err != nil {
		return nil, fmt.Errorf("create cluster %s: %w", name, err)
	}
	desired := func(_ context.Context, have *cluster.Cluster) (*cluster.Cluster, error) {
		if have != nil && have.Name == name {
			return have, nil
		}
		return &cluster.Cluster{Name: name}, nil
	}
	return m.change(ctx, "create cluster "+name, desired, commit)
}

// AddNode adds a node to the kernel's cluster with the given name, and then calls commit as
// CreateCluster does. An identical existing node is left alone. The node is the local node if it
// matches the host name or [Options].LocalNode. Its address must then belong to this host
// ([*LocalAddressError]). AddNode needs root.
//
// It returns a [*NotOnlineError] if that cluster is not in the kernel, and a [*plan.ApplyError] if
// the kernel refuses the node.
func (m *Manager) AddNode(ctx context.Context, clusterName string, n cluster.Node, commit func() error) ([]plan.Step, error) {
	return m.change(ctx, "add node "+n.Name, func(_ context.Context, have *cluster.Cluster) (*cluster.Cluster, error) {
		if have == nil || have.Name != clusterName {
			return nil, notOnline(clusterName, have)
		}
		withLocal, err := m.withLocalSet(n)
		if err != nil || slices.Contains(have.Nodes, withLocal) {
			return have, err
		}
		want := *have
		want.Nodes = append(slices.Clone(have.Nodes), withLocal)
		return &want, nil
	}, commit)
}

// RemoveNode removes a node from the kernel's cluster with the given name, and then calls commit as
// CreateCluster does. It is not an error if the node or the cluster is not in the kernel. The
// kernel refuses with EBUSY to remove a node that is alive and in use. RemoveNode needs root.
func (m *Manager) RemoveNode(ctx context.Context, clusterName, node string, commit func() error) ([]plan.Step, error) {
	return m.change(ctx, "remove node "+node, func(_ context.Context, have *cluster.Cluster) (*cluster.Cluster, error) {
		if have == nil || have.Name != clusterName || have.Node(node) == nil {
			return have, nil
		}
		want := *have
		want.Nodes = slices.DeleteFunc(slices.Clone(have.Nodes), func(n cluster.Node) bool { return n.Name == node })
		return &want, nil
	}, commit)
}

// RemoveCluster removes the named cluster from the kernel, and then calls commit as CreateCluster
// does. It is not an error if the cluster is not in the kernel. Like [Manager.Offline], it leaves
// idle lock domains, and fails with an [*InUseError] while the cluster is in use. It needs root.
func (m *Manager) RemoveCluster(ctx context.Context, name string, commit func() error) ([]plan.Step, error) {
	desired := func(ctx context.Context, have *cluster.Cluster) (*cluster.Cluster, error) {
		if have == nil || have.Name != name {
			return have, nil
		}
		_, err := m.leaveIdle(ctx, have)
		return nil, err
	}
	return m.change(ctx, "remove cluster "+name, desired, commit)
}

// notOnline returns the error for a cluster that is not the kernel's. have is the kernel's cluster, or nil.
func notOnline(name string, have *cluster.Cluster) error {
	e := &NotOnlineError{Name: name}
	if have != nil {
		e.Online = have.Name
	}
	return e
}

// withLocalSet returns n, with Local set if it is the node of this machine.
func (m *Manager) withLocalSet(n cluster.Node) (cluster.Node, error) {
	n.Local = false
	// Look for the local node in a cluster that has only n. If it is not found there, n is another machine.
	withLocal, err := m.withLocalNode(&cluster.Cluster{Nodes: []cluster.Node{n}})
	if errors.Is(err, cluster.ErrNoLocalNode) || errors.As(err, new(*UnknownNodeError)) {
		return n, nil
	}
	if err != nil {
		return n, err
	}
	return withLocal.Nodes[0], nil
}
