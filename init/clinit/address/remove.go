// SPDX-License-Identifier: Apache-2.0

package address

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/operation"
)

// removeFrom takes an address off the named interface, or off all of them if the name is empty. It asks for no route,
// because the route may have gone or changed since the address was added.
func removeFrom(name string, a netip.Addr) error {
	links, err := net.Interfaces()
	for _, link := range links {
		if name == "" || link.Name == name {
			err = errors.Join(err, remove("/", a, &link))
		}
	}
	return err
}

// remove takes an address off an interface, whatever the length of its prefix is there.
func remove(root string, a netip.Addr, link *net.Interface) error {
	all, err := prefixes(link)
	if err != nil {
		return fmt.Errorf("list the addresses of %s: %w", link.Name, err)
	}
	for i, p := range all {
		if p.Addr() != a {
			continue
		}
		if node, found := nodeWith(root, a); found && node.Local {
			fmt.Fprintf(os.Stderr, "address: %s stays, because it is the address of node %s in cluster.conf\n", a, node.Name)
			return nil
		}
		if a.Is4() {
			if err := promote(root, link); err != nil && hasSecondaries(all, i) {
				return fmt.Errorf("removing %s would remove other addresses of %s too; set promote_secondaries to 1 for it: %w", a, link.Name, err)
			}
		}
		if err := ip("address", "del", p.String(), "dev", link.Name); err != nil && has(link, a) {
			return err
		}
	}
	return nil
}

// hasSecondaries reports whether an address of an interface is the first of several in its network.
func hasSecondaries(all []netip.Prefix, i int) bool {
	same := func(p netip.Prefix) bool { return p.Masked() == all[i].Masked() }
	return !slices.ContainsFunc(all[:i], same) && slices.ContainsFunc(all[i+1:], same)
}

// promote has Linux keep the other IPv4 addresses of a network when the first one is removed. By default
// it removes them all.
func promote(root string, link *net.Interface) error {
	setting := func(name string) string {
		return filepath.Join(root, "proc/sys/net/ipv4/conf", name, "promote_secondaries")
	}
	for _, name := range []string{"all", link.Name} {
		if text, _ := os.ReadFile(setting(name)); strings.TrimSpace(string(text)) == "1" {
			return nil
		}
	}
	return os.WriteFile(setting(link.Name), []byte("1\n"), 0o644)
}

// nodeWith returns the node that has an address, in the running cluster or in cluster.conf. Its field Local
// is set unless the kernel knows that this machine is another node.
func nodeWith(root string, a netip.Addr) (cluster.Node, bool) {
	var nodes []cluster.Node
	local := ""
	if c, err := operation.ReadCluster(configfs.New(filepath.Join(root, "sys/kernel/config"))); err == nil && c != nil {
		nodes = c.Nodes
		if at := slices.IndexFunc(nodes, func(n cluster.Node) bool { return n.Local }); at >= 0 {
			local = nodes[at].Name
		}
	}
	if file, _, err := conf.Load(filepath.Join(root, "etc/ocfs2/cluster.conf")); err == nil {
		for _, c := range file.Clusters() {
			nodes = append(nodes, c.Nodes...)
		}
	}
	at := slices.IndexFunc(nodes, func(n cluster.Node) bool { return n.Address == a })
	if at < 0 {
		return cluster.Node{}, false
	}
	node := nodes[at]
	node.Local = local == "" || node.Name == local
	return node, true
}
