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

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// The statuses that -I prints. The C program always prints configured.
const (
	statusConfigured = "configured" // in the file only
	statusRegistered = "registered" // in the kernel as well
	statusOnline     = "online"     // a registered cluster that works: see "o2cb cluster-status"
	statusDiffers    = "differs"    // a node that the kernel has with other values
)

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
