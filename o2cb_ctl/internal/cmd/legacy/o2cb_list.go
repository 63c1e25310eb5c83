// SPDX-License-Identifier: Apache-2.0

package legacy

import (
	"bufio"
	"context"
	"fmt"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/getopt"
)

func (o *o2cb) listClusters(context.Context) error {
	f, err := o.load()
	if err != nil {
		return err
	}
	w := bufio.NewWriter(o.Std.Out)
	for _, c := range f.Clusters() {
		fmt.Fprintln(w, c.Name)
	}
	return w.Flush()
}

// The output formats of the C program: one line or one stanza for each object.
const (
	onelineRegion  = "heartbeat: %s %s\n"
	onelineNode    = "node: %d %s %s:%d %s\n"
	onelineCluster = "cluster: %d %s %s\n"
	stanzaRegion   = "heartbeat:\n\tregion = %s\n\tcluster = %s\n\n"
	stanzaNode     = "node:\n\tnumber = %d\n\tname = %s\n\tip_address = %s\n\tip_port = %d\n\tcluster = %s\n\n"
	stanzaCluster  = "cluster:\n\tnode_count = %d\n\theartbeat_mode = %s\n\tname = %s\n\n"
)

// listObjects implements list-cluster, list-nodes and list-heartbeats.
func (o *o2cb) listObjects(context.Context) error {
	options, operands, err := getopt.Parse(o.args, "", map[string]bool{"oneline": false})
	if err != nil {
		return fmt.Errorf("%w: %w", errO2CBUsage, err)
	}
	if len(operands) == 0 {
		return errO2CBUsage
	}
	c, err := o.loadCluster(operands[0])
	if err != nil {
		return err
	}
	region := stanzaRegion
	node := stanzaNode
	whole := stanzaCluster
	if len(options) > 0 {
		region = onelineRegion
		node = onelineNode
		whole = onelineCluster
	}
	w := bufio.NewWriter(o.Std.Out)
	if o.verb.Name != "list-nodes" {
		for _, r := range c.Regions {
			fmt.Fprintf(w, region, r.Name, c.Name)
		}
	}
	if o.verb.Name != "list-heartbeats" {
		for _, n := range c.Nodes {
			fmt.Fprintf(w, node, n.Number, n.Name, n.Address, n.Port, c.Name)
		}
	}
	if o.verb.Name == "list-cluster" {
		fmt.Fprintf(w, whole, len(c.Nodes), c.Mode(), c.Name)
	}
	return w.Flush()
}
