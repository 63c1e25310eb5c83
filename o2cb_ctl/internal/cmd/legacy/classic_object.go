// SPDX-License-Identifier: Apache-2.0

package legacy

import (
	"slices"
	"strconv"
	"syscall"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// object is a cluster, a node or a heartbeat region of the file.
type object struct {
	kind    cluster.Kind
	cluster *cluster.Cluster
	node    *cluster.Node   // set for a node
	region  *cluster.Region // set for a region
}

// choose returns the objects that the command line names, or all objects of its type. At the first
// unknown name it returns an error, together with the objects before it.
func (c *classic) choose(f *conf.File) ([]object, error) {
	if err := c.checkKind(f); err != nil {
		return nil, err
	}
	all := objectsOf(f, c.kind)
	if len(c.objects) == 0 {
		return all, nil
	}
	var chosen []object
	for _, name := range c.objects {
		named := byNameOrNumber(all, name)
		if len(named) == 0 {
			return chosen, refusalf(syscall.ENOENT, "%s %q does not exist", title(c.kind), name)
		}
		chosen = append(chosen, named...)
	}
	return chosen, nil
}

// chooseOne returns the only object with that name. The attributes in where distinguish objects of
// the same name.
func (c *classic) chooseOne(f *conf.File, name string, where attributes) (object, error) {
	matching := where.filter(byNameOrNumber(objectsOf(f, c.kind), name))
	switch len(matching) {
	case 0:
		return object{}, refusalf(syscall.ENOENT, "%s %q does not exist", title(c.kind), name)
	case 1:
		return matching[0], nil
	}
	return object{}, refusalf(syscall.EINVAL, "%s %q is in several clusters: name one with -a cluster=%s",
		c.kind, name, matching[0].cluster.Name)
}

// checkAndLoad checks the arguments of -I and -H, which need an object or a type, and then reads
// the configuration.
func (c *classic) checkAndLoad() (*conf.File, error) {
	if len(c.objects) == 0 && c.kind == "" {
		return nil, refusalf(syscall.EINVAL, "operation '-%s' requires an object or an object type", c.operation)
	}
	if c.kind != "" {
		if err := c.attributes.check(c.kind); err != nil {
			return nil, err
		}
	}
	return c.load()
}

// checkKind refuses attributes that the type does not have. When the command line has no
// type, it takes that from the first object: a cluster's name, a node's name or number, or
// a region, in this order.
func (c *classic) checkKind(f *conf.File) error {
	if c.kind == "" {
		kinds := kindsNamed(f, c.objects[0])
		if len(kinds) == 0 {
			return refusalf(syscall.ENOENT, "%s has no cluster, node or heartbeat region %q", c.file(), c.objects[0])
		}
		c.kind = kinds[0]
	}
	return c.attributes.check(c.kind)
}

// kindsNamed returns the types that have an object with that name or number.
func kindsNamed(f *conf.File, name string) []cluster.Kind {
	all := []cluster.Kind{cluster.KindCluster, cluster.KindNode, cluster.KindHeartbeat}
	return slices.DeleteFunc(all, func(kind cluster.Kind) bool { return len(byNameOrNumber(objectsOf(f, kind), name)) == 0 })
}

// objectsOf returns all objects of a kind in the order of the file.
func objectsOf(f *conf.File, kind cluster.Kind) []object {
	var all []object
	for _, c := range f.Clusters() {
		switch kind {
		case cluster.KindCluster:
			all = append(all, object{kind: kind, cluster: c})
		case cluster.KindNode:
			all = slices.Grow(all, len(c.Nodes))
			for i := range c.Nodes {
				all = append(all, object{kind: kind, cluster: c, node: &c.Nodes[i]})
			}
		default:
			for i := range c.Regions {
				all = append(all, object{kind: kind, cluster: c, region: &c.Regions[i]})
			}
		}
	}
	return all
}

// byNameOrNumber returns the objects with that name or, if there are none, the nodes with that
// number.
func byNameOrNumber(all []object, name string) []object {
	var named []object
	for _, o := range all {
		if o.name() == name {
			named = append(named, o)
		}
	}
	number, err := strconv.Atoi(name)
	if err != nil || len(named) > 0 {
		return named
	}
	for _, o := range all {
		if o.kind == cluster.KindNode && o.node.Number == number {
			named = append(named, o)
		}
	}
	return named
}

func (o object) name() string {
	switch o.kind {
	case cluster.KindNode:
		return o.node.Name
	case cluster.KindHeartbeat:
		return o.region.Name
	}
	return o.cluster.Name
}

// title returns the name of a kind for the start of a message.
func title(kind cluster.Kind) string {
	switch kind {
	case cluster.KindCluster:
		return "Cluster"
	case cluster.KindNode:
		return "Node"
	}
	return "Heartbeat region"
}
