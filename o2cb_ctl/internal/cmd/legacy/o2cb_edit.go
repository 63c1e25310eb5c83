// SPDX-License-Identifier: Apache-2.0

package legacy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/getopt"
)

func (o *o2cb) addCluster(ctx context.Context) error {
	name := o.args[0]
	if err := checkNewCluster(name); err != nil {
		return err
	}
	return o.change(ctx, func(f *conf.File) error { return f.AddCluster(name) }, "Added cluster '%s'", name)
}

// change edits the configuration, and prints the message if -v was given.
func (o *o2cb) change(ctx context.Context, edit func(*conf.File) error, format string, args ...any) error {
	err := o.edit(ctx, edit)
	if err == nil {
		o.say(format, args...)
	}
	return err
}

// checkNewCluster applies the C program's rule for the name of a new cluster.
func checkNewCluster(name string) error {
	alphanumeric := func(r rune) bool {
		return r <= unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r))
	}
	switch {
	case name == "":
		return errors.New("cluster name is invalid ; zero length")
	case len(name) > cluster.MaxClusterName:
		return fmt.Errorf("cluster name is invalid ; max %d characters", cluster.MaxClusterName)
	case strings.ContainsFunc(name, func(r rune) bool { return !alphanumeric(r) }):
		return errors.New("cluster name is invalid ; only alpha-numeric characters allowed")
	}
	return nil
}

func (o *o2cb) removeCluster(ctx context.Context) error {
	name := o.args[0]
	return o.change(ctx, func(f *conf.File) error { return f.RemoveCluster(name) }, "Removed cluster '%s'", name)
}

// newNode has the options of add-node. Without --number, number is -1.
type newNode struct {
	ip           string
	port, number int
}

func (o *o2cb) addNode(ctx context.Context) error {
	given := newNode{port: cluster.DefaultPort, number: -1}
	options, operands, err := getopt.Parse(o.args, "", map[string]bool{"ip": true, "port": true, "number": true})
	if err != nil {
		return fmt.Errorf("%w: %w", errO2CBUsage, err)
	}
	for _, each := range options {
		o.verbOptions = append(o.verbOptions, "--"+each.Name, each.Value)
		switch each.Name {
		case "ip":
			given.ip = each.Value
		case "port":
			given.port, err = decimal("port", each.Value)
		case "number":
			given.number, err = decimal("node", each.Value)
		}
		if err != nil {
			return err
		}
	}
	if err := o.setOperands(operands); err != nil {
		return err
	}
	of, name := o.args[0], o.args[1]
	if name == "" {
		return fmt.Errorf("%w: node name cannot be zero length", errO2CBUsage)
	}
	if err := checkNewName(cluster.CheckNodeName(name)); err != nil {
		return err
	}
	if _, err := o.loadCluster(of); err != nil {
		return err
	}
	// Resolve the name before locking the file, because DNS may be slow.
	address, err := given.address(ctx, name)
	if err != nil {
		return err
	}
	var n cluster.Node
	var in *cluster.Cluster // the cluster before the edit
	err = o.edit(ctx, func(f *conf.File) error {
		in = f.Cluster(of)
		if in == nil {
			return o.unknownCluster(of)
		}
		var err error
		if n, err = given.node(in, name, address); err != nil {
			return err
		}
		return f.AddNode(of, n)
	})
	if err != nil {
		return err
	}
	if given.number < 0 {
		warnOfZero(&o.Env, o.program, in, n)
	}
	o.say("Added node '%s' in cluster '%s' having ip '%s', port '%d' and number '%d'",
		n.Name, of, n.Address, n.Port, n.Number)
	return nil
}

// decimal parses a plain decimal number. It refuses the forms that the C program misreads: 010 as
// 8, 4294967299 as 3, and -1 or an empty string as a request for the default.
func decimal(what, text string) (int, error) {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil || strconv.FormatUint(n, 10) != text {
		return 0, fmt.Errorf("%w: invalid %s number '%s': decimal digits without a leading 0", errO2CBUsage, what, text)
	}
	return int(n), nil
}

// address returns the address from --ip, or else the first one that name resolves to.
func (t newNode) address(ctx context.Context, name string) (netip.Addr, error) {
	if t.ip != "" {
		address, err := netip.ParseAddr(t.ip)
		if err != nil || !address.Is4() {
			return address, fmt.Errorf("bad IP Address '%s'", t.ip)
		}
		return address, checkNewAddress(address)
	}
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip4", name)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("cannot look up the IP address of '%s' (%w); give it with --ip", name, err)
	}
	address := found[0].Unmap()
	if address.IsLoopback() {
		return address, fmt.Errorf("'%s' is %s on this host, where no other node can reach it; give the address with --ip",
			name, address)
	}
	return address, checkNewAddress(address)
}

// checkNewAddress refuses an address that has an error, even a permissible one.
func checkNewAddress(address netip.Addr) error {
	for _, v := range cluster.CheckAddress(address) {
		if v.Severity == cluster.SeverityError {
			return fmt.Errorf("bad IP Address: %s", v.Found)
		}
	}
	return nil
}

// node checks the number of the node, or chooses one.
func (t newNode) node(in *cluster.Cluster, name string, address netip.Addr) (cluster.Node, error) {
	n := cluster.Node{Name: name, Address: address, Port: t.port, Number: t.number}
	switch {
	case n.Number < 0:
		var free bool
		n.Number, free = in.FreeNumber()
		if !free {
			return n, errors.New("cluster is full - No more nodes can be added to it")
		}
	case n.Number > cluster.MaxNodeNumber:
		return n, fmt.Errorf("nodenum should be >=0 and < %d but is %d", cluster.MaxNodes, n.Number)
	case numberTaken(in, n.Number):
		return n, fmt.Errorf("choose another node number as '%d' is in use", n.Number)
	}
	return n, nil
}

func (o *o2cb) removeNode(ctx context.Context) error {
	of, name := o.args[0], o.args[1]
	return o.change(ctx, func(f *conf.File) error { return f.RemoveNode(of, name) },
		"Removed node '%s' from cluster '%s'", name, of)
}

func (o *o2cb) addHeartbeat(ctx context.Context) error {
	of, target := o.args[0], o.args[1]
	region, err := checkedRegion(ctx, &o.Env, of, target)
	if err != nil {
		return fmt.Errorf("%w, while reading region on device '%s'", err, target)
	}
	return o.change(ctx, func(f *conf.File) error { return f.AddRegion(of, region) },
		"Added heartbeat region '%s' to cluster '%s'", region, of)
}

func (o *o2cb) removeHeartbeat(ctx context.Context) error {
	of, target := o.args[0], o.args[1]
	f, err := o.load()
	if err != nil {
		return err
	}
	region := target
	// If the operand is the name of a region in the file, no device has to be read.
	if in := f.Cluster(of); in == nil || in.Region(target) == nil {
		if region, err = o.RegionOf(ctx, target); err != nil {
			return fmt.Errorf("%w, while reading region on device '%s'", err, target)
		}
	}
	return o.change(ctx, func(f *conf.File) error { return f.RemoveRegion(of, region) },
		"Removed heartbeat region '%s' from cluster '%s'", target, of)
}

func (o *o2cb) heartbeatMode(ctx context.Context) error {
	of, text := o.args[0], o.args[1]
	if !isMode(text) {
		return errO2CBUsage
	}
	mode := cluster.HeartbeatMode(text)
	return o.change(ctx, func(f *conf.File) error { return f.SetHeartbeatMode(of, mode) },
		"Set the heartbeat mode of cluster '%s' to '%s'", of, mode)
}
