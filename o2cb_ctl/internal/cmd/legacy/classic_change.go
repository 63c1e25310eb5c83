// SPDX-License-Identifier: Apache-2.0

package legacy

import (
	"context"
	"fmt"
	"slices"
	"syscall"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
)

// change implements -H, which sets attributes of objects in the file. online=yes registers a
// cluster with the kernel, and online=no removes it. Without -n it applies to all objects of the
// type.
func (c *classic) change(ctx context.Context) error {
	f, err := c.checkAndLoad()
	if err != nil {
		return err
	}
	objects, err := c.choose(f)
	if err != nil {
		return err
	}
	switch c.kind {
	case cluster.KindNode:
		return c.edit(ctx, c.changeNodes)
	case cluster.KindHeartbeat:
		return refusalf(syscall.ENOTSUP, "a heartbeat region has nothing to change: delete it and create another")
	}
	return c.changeClusters(ctx, objects)
}

// changeClusters renames clusters, or takes them online or offline. If it does both, the cluster
// goes online under its new name, and a failure restores the old name.
func (c *classic) changeClusters(ctx context.Context, objects []object) error {
	name := c.attributes.find(cluster.AttributeName)
	online := c.attributes.find(attributeOnline)
	var on bool
	if online != nil {
		var err error
		if on, err = parseBool(*online); err != nil {
			return err
		}
	}
	if online != nil && !on { // under its old name
		for _, o := range objects {
			if err := c.offline(ctx, o.cluster.Name); err != nil {
				return err
			}
		}
	}
	if name != nil {
		if err := c.rename(ctx, name.value); err != nil {
			return err
		}
	}
	if !on {
		return nil
	}
	for _, o := range objects {
		was, want := o.cluster.Name, *o.cluster
		if name != nil {
			want.Name = name.value
		}
		err := c.online(ctx, &want)
		if err != nil && name != nil {
			restore := func(f *conf.File) error { return f.RenameCluster(want.Name, was) }
			if restoreErr := c.edit(context.WithoutCancel(ctx), restore); restoreErr != nil {
				err = fmt.Errorf("%w; restoring the old name also failed: %w", err, restoreErr)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *classic) rename(ctx context.Context, to string) error {
	if to == "" {
		return refusalf(syscall.EINVAL, "empty name for cluster")
	}
	return c.edit(ctx, func(f *conf.File) error {
		objects, err := c.choose(f)
		if err != nil {
			return err
		}
		for _, o := range objects {
			was := o.cluster.Name
			if err := f.RenameCluster(was, to); err != nil {
				return err
			}
			if was == to {
				continue // an existing name need not follow the rules for new ones
			}
			if err := checkNewName(cluster.CheckClusterName(to)); err != nil {
				return err
			}
		}
		return nil
	})
}

// parseBool parses the C program's words for true and false. It refuses an empty or unknown value,
// which the C program would read as offline and online respectively.
func parseBool(a attribute) (bool, error) {
	switch {
	case slices.Contains([]string{"1", "t", "true", "y", "yes", "on"}, a.value):
		return true, nil
	case slices.Contains([]string{"0", "f", "false", "n", "no", "off"}, a.value):
		return false, nil
	}
	return false, refusalf(syscall.EINVAL, "invalid value for attribute %q: %q; say yes or no. Nothing was changed",
		a.name, a.value)
}

// offline removes the kernel's cluster if it has that name.
func (c *classic) offline(ctx context.Context, name string) error {
	m := c.Manager(true)
	kernel, err := m.Registered()
	if err != nil || kernel == nil || kernel.Name != name {
		return err
	}
	_, err = unregister(ctx, m, kernel)
	return err
}

// unregister takes the kernel's cluster offline. Like the C programs, it refuses while a global
// heartbeat runs, because stopping that is a separate command.
func unregister(ctx context.Context, m *libo2cb.Manager, kernel *cluster.Cluster) (libo2cb.Report, error) {
	if kernel.Mode() == cluster.GlobalHeartbeat && len(kernel.Regions) > 0 {
		return libo2cb.Report{}, fmt.Errorf("%w; o2cb stop-heartbeat %s stops it",
			&libo2cb.InUseError{Cluster: kernel.Name, Regions: kernel.Regions}, kernel.Name)
	}
	return m.Offline(ctx, kernel.Name)
}

// online makes the kernel's cluster match the file. It prints the objects that it added, in the
// order of the file.
func (c *classic) online(ctx context.Context, want *cluster.Cluster) error {
	report, err := c.Manager(true).Register(ctx, want.Name)
	if err != nil {
		return kernelRefusal(err)
	}
	added := map[string]bool{}
	for _, s := range report.Steps {
		switch s.Kind {
		case plan.CreateCluster:
			fmt.Fprintf(c.Std.Out, "Cluster %s created\n", s.Cluster)
		case plan.AddNode:
			added[s.Node.Name] = true
		}
	}
	for _, n := range want.Nodes {
		if added[n.Name] {
			fmt.Fprintf(c.Std.Out, "Node %s added\n", n.Name)
		}
	}
	return nil
}

// changeNodes sets attributes of nodes. The attribute cluster only selects nodes, and does not move
// them.
func (c *classic) changeNodes(f *conf.File) error {
	where, set := c.splitAttributes()
	for _, a := range set {
		if err := checkNodeValue(a); err != nil {
			return err
		}
	}
	objects, err := c.chooseNodes(f, where)
	if err != nil {
		return err
	}
	for _, o := range objects {
		name := o.node.Name
		for _, a := range set {
			if err := f.SetNodeAttribute(o.cluster.Name, name, a.name, a.value); err != nil {
				return err
			}
			if a.name == cluster.AttributeName {
				name = a.value
			}
		}
	}
	return nil
}

// chooseNodes returns the nodes that the command line selects.
func (c *classic) chooseNodes(f *conf.File, where attributes) ([]object, error) {
	if len(c.objects) == 0 {
		return where.filter(objectsOf(f, c.kind)), nil
	}
	var nodes []object
	for _, name := range c.objects {
		o, err := c.chooseOne(f, name, where)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, o)
	}
	return nodes, nil
}

// splitAttributes separates the attributes that select nodes from those to set. If a name is
// repeated, the first one applies.
func (c *classic) splitAttributes() (where, set attributes) {
	for i, a := range c.attributes {
		switch {
		case c.attributes.find(a.name) != &c.attributes[i]:
		case a.name == cluster.AttributeCluster:
			where = append(where, a)
		default:
			set = append(set, a)
		}
	}
	return where, set
}

// checkNodeValue refuses a value that the attribute cannot have.
func checkNodeValue(a attribute) error {
	if !a.given || a.value == "" {
		return refusalf(syscall.EINVAL, "attribute %q needs a value: -a %s=VALUE", a.name, a.name)
	}
	var err error
	switch a.name {
	case cluster.AttributeName:
		err = checkNewName(cluster.CheckNodeName(a.value))
	case cluster.AttributeAddress:
		_, err = parseAddress(a.value)
	case cluster.AttributePort:
		_, err = parsePort(a.value)
	case cluster.AttributeNumber:
		_, err = parseNodeNumber(a.value)
	}
	return err
}
