// SPDX-License-Identifier: Apache-2.0

package legacy

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// The statuses that -I prints. The C program always prints configured.
const (
	statusConfigured = "configured" // in the file only
	statusRegistered = "registered" // in the kernel as well
	statusOnline     = "online"     // a registered cluster that works: see "o2cb cluster-status"
	statusDiffers    = "differs"    // a node that the kernel has with other values
)

// object is a cluster, a node or a heartbeat region of the file.
type object struct {
	kind    cluster.Kind
	cluster *cluster.Cluster
	node    *cluster.Node   // set for a node
	region  *cluster.Region // set for a region
}

// record holds the fields that -I prints for an object, in the order of the C program.
type record struct {
	kind   cluster.Kind
	fields []field
	online bool
}

type field struct{ name, value string }

// describe returns the record of an object. kernel is the registered cluster, or nil.
func (o object) describe(kernel *cluster.Cluster) record {
	if kernel != nil && kernel.Name != o.cluster.Name {
		kernel = nil
	}
	switch o.kind {
	case cluster.KindNode:
		return record{kind: o.kind, fields: []field{
			{cluster.AttributeName, o.node.Name},
			{cluster.AttributeCluster, o.cluster.Name},
			{cluster.AttributeNumber, strconv.Itoa(o.node.Number)},
			{cluster.AttributeAddress, o.node.Address.String()},
			{cluster.AttributePort, strconv.Itoa(o.node.Port)},
			{attributeStatus, nodeStatus(*o.node, kernel)},
		}}
	case cluster.KindHeartbeat:
		return record{kind: o.kind, fields: []field{
			{cluster.AttributeRegion, o.region.Name},
			{cluster.AttributeCluster, o.cluster.Name},
			{attributeStatus, regionStatus(*o.region, kernel)},
		}}
	}
	status := clusterStatus(kernel)
	return record{kind: o.kind, online: status == statusOnline, fields: []field{
		{cluster.AttributeName, o.cluster.Name},
		{cluster.AttributeNodeCount, strconv.Itoa(len(o.cluster.Nodes))},
		{attributeStatus, status},
	}}
}

func clusterStatus(kernel *cluster.Cluster) string {
	switch {
	case kernel == nil:
		return statusConfigured
	case kernel.Local() != nil && (kernel.Mode() == cluster.LocalHeartbeat || len(kernel.Regions) > 0):
		return statusOnline
	}
	return statusRegistered
}

func nodeStatus(n cluster.Node, kernel *cluster.Cluster) string {
	if kernel == nil {
		return statusConfigured
	}
	// The kernel's nodes are sorted by number, so a node that does not differ is found quickly.
	i, found := slices.BinarySearchFunc(kernel.Nodes, n.Number, func(k cluster.Node, number int) int {
		return cmp.Compare(k.Number, number)
	})
	if found && kernel.Nodes[i].Name == n.Name {
		return compareNode(n, kernel.Nodes[i])
	}
	registered := kernel.Node(n.Name)
	if registered == nil {
		return statusConfigured
	}
	return compareNode(n, *registered)
}

// compareNode returns the status of a node of the file that the kernel has too.
func compareNode(n, registered cluster.Node) string {
	n.Local = registered.Local // not stored in the file
	if registered != n {
		return statusDiffers
	}
	return statusRegistered
}

func regionStatus(r cluster.Region, kernel *cluster.Cluster) string {
	if kernel != nil && kernel.Region(r.Name) != nil {
		return statusRegistered
	}
	return statusConfigured
}

// value returns the value of an attribute.
func (r record) value(name string) string {
	for _, f := range r.fields {
		if f.name == name {
			return f.value
		}
	}
	if name == attributeOnline {
		return strconv.FormatBool(r.online)
	}
	return ""
}

// only returns the record with just the listed attributes. An empty list selects all.
func (r record) only(listed []string) record {
	if len(listed) == 0 {
		return r
	}
	chosen := record{kind: r.kind, online: r.online}
	for _, f := range r.fields {
		if slices.Contains(listed, f.name) {
			chosen.fields = append(chosen.fields, f)
		}
	}
	if slices.Contains(listed, attributeOnline) {
		chosen.fields = append(chosen.fields, field{attributeOnline, r.value(attributeOnline)})
	}
	return chosen
}

// printVerbose prints a record as a stanza, for people.
func (r record) printVerbose(w io.Writer) {
	fmt.Fprintf(w, "%s:\n", r.kind)
	for _, f := range r.fields {
		fmt.Fprintf(w, "\t%s = %s\n", f.name, f.value)
	}
	fmt.Fprintln(w)
}

// header is the line above the compact records of a kind.
func (r record) header() string {
	names := make([]string, len(r.fields))
	for i, f := range r.fields {
		names[i] = f.name
		if r.kind == cluster.KindCluster && f.name == cluster.AttributeNodeCount {
			names[i] = "count"
		}
	}
	return "#" + strings.Join(names, ":")
}

// printCompact prints a record on one line, for programs.
func (r record) printCompact(w *bufio.Writer) {
	for i, f := range r.fields {
		if i > 0 {
			w.WriteByte(':')
		}
		w.WriteString(f.value)
	}
	w.WriteByte('\n')
}

// info implements -I. It prints objects of the file with their status in the kernel. It needs
// neither a loaded stack nor privilege.
func (c *classic) info() error {
	f, err := c.checkAndLoad()
	if err != nil {
		return err
	}
	if err := c.checkKind(f); err != nil {
		return err
	}
	kernel, err := c.Manager(true).Registered()
	if err != nil {
		return err
	}
	objects, missing := c.choose(f)
	return errors.Join(c.printObjects(objects, kernel), missing)
}

// printObjects prints the objects that have the attributes asked for.
func (c *classic) printObjects(objects []object, kernel *cluster.Cluster) error {
	w := bufio.NewWriter(c.Std.Out)
	listed := c.attributes.listed()
	if c.flags["o"] {
		empty := object{kind: c.kind, cluster: &cluster.Cluster{}, node: &cluster.Node{}, region: &cluster.Region{}}
		fmt.Fprintln(w, empty.describe(nil).only(listed).header())
	}
	for _, o := range objects {
		r := o.describe(kernel)
		switch {
		case !c.attributes.matches(r):
		case c.flags["o"]:
			r.only(listed).printCompact(w)
		default:
			r.only(listed).printVerbose(w)
		}
	}
	return w.Flush()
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
	for _, kind := range []cluster.Kind{cluster.KindCluster, cluster.KindNode, cluster.KindHeartbeat} {
		if c.kind == "" && len(byNameOrNumber(objectsOf(f, kind), c.objects[0])) > 0 {
			c.kind = kind
		}
	}
	if c.kind == "" {
		return refusalf(syscall.ENOENT, "%s has no cluster, node or heartbeat region %q", c.file(), c.objects[0])
	}
	return c.attributes.check(c.kind)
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
