// SPDX-License-Identifier: Apache-2.0

package legacy

import (
	"context"
	"syscall"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
)

// delete implements -D, which the C program documents but lacks. It removes objects from the file
// and, with -u, from the kernel.
func (c *classic) delete(ctx context.Context) error {
	if len(c.objects) == 0 {
		return refusalf(syscall.EINVAL, "operation '-D' requires an object")
	}
	if c.flags["u"] {
		return c.deleteRunning(ctx)
	}
	return c.edit(ctx, func(f *conf.File) error {
		_, err := c.drop(f)
		return err
	})
}

// deleteRunning deletes one object from the kernel and from the file.
func (c *classic) deleteRunning(ctx context.Context) error {
	if len(c.objects) > 1 {
		return refusalf(syscall.EINVAL, "-u takes one -n, so that all of it happens or nothing")
	}
	f, err := c.load()
	if err != nil {
		return err
	}
	dropped, err := c.drop(f)
	if err != nil {
		return err
	}
	o := dropped[0]
	return c.changeKernelAndFile(ctx, f, o.name(), "deleted", func(save func() error) ([]plan.Step, error) {
		m := c.Manager(true)
		switch o.kind {
		case cluster.KindNode:
			return m.RemoveNode(ctx, o.cluster.Name, o.node.Name, save)
		case cluster.KindHeartbeat:
			return m.RemoveRegion(ctx, o.cluster.Name, o.region.Name, save)
		}
		return m.RemoveCluster(ctx, o.cluster.Name, save)
	})
}

// drop removes the named objects from f and returns them.
func (c *classic) drop(f *conf.File) ([]object, error) {
	if err := c.checkKind(f); err != nil {
		return nil, err
	}
	var dropped []object
	for _, name := range c.objects {
		o, err := c.chooseOne(f, name, c.attributes)
		if err != nil {
			return nil, err
		}
		dropped = append(dropped, o)
		if err := o.removeFrom(f); err != nil {
			return nil, err
		}
	}
	return dropped, nil
}

func (o object) removeFrom(f *conf.File) error {
	switch o.kind {
	case cluster.KindNode:
		return f.RemoveNode(o.cluster.Name, o.node.Name)
	case cluster.KindHeartbeat:
		return f.RemoveRegion(o.cluster.Name, o.region.Name)
	}
	return f.RemoveCluster(o.cluster.Name)
}
