// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// request is what the user has asked for, on the command line or in the input of Converge.
type request struct {
	cluster  string
	disk     string
	mount    string
	erase    string // the disk that may be erased without a question
	bind     bool   // mount is a bind mount of a folder of the volume
	slots    int    // 0: chosen by the size of the disk
	fencing  *bool  // --storage-fencing; nil if it was not given
	watchdog *int   // the seconds of --watchdog-fencing, or 0 for false; nil if it was not given

	// Only [Converge] sets these.
	onlyEmpty   bool          // a disk with any content is refused
	toolsLater  bool          // in a dry run, the caller has not installed ocfs2-tools yet
	inventory   bool          // the nodes come from a tool's inventory, and not from a command line
	growing     bool          // some of the nodes are about to be added
	absent      []*node       // members that take no part
	token       string        // replaces random texts, because all nodes must ask the same questions
	meetingTime time.Duration // how long the nodes try to reach each other; zero means the default

	powerSettings []string // the variables that converge sets together with the fence files
}

// node is one machine of the cluster.
type node struct {
	name    string
	address netip.Addr // as the command line has it, or as the others know it
	number  int
	// ask runs a step on the node. It is nil until session.connect has been called.
	ask   Ask
	facts machine.Facts
	relay *relay             // nil over ssh
	files machine.Comparison // only in [Converge]
}

// unique returns a text that no earlier call has used.
func (r request) unique() string { return cmp.Or(r.token, rand.Text()) }

// addressSyntax shows how an administrator sets the address of a node.
func (r request) addressSyntax(n *node, address string) string {
	if r.inventory {
		return "address " + address + " (in Ansible: o2cb_address)"
	}
	return n.name + "=" + address
}

// read reads the operands: CLUSTER NODE[=ADDRESS]…
func (r *request) read(args []string) ([]*node, error) {
	r.cluster = args[0]
	if err := refused("cluster", r.cluster, cluster.CheckClusterName(r.cluster)); err != nil {
		return nil, err
	}
	var nodes []*node
	for _, word := range args[1:] {
		n, err := readNode(word)
		if err != nil {
			return nil, err
		}
		if find(nodes, n.name) >= 0 {
			return nil, cli.BadUsage(fmt.Errorf("the node %s is named twice", n.name))
		}
		n.number = len(nodes) + 1
		nodes = append(nodes, n)
	}
	return nodes, r.check()
}

// readNode reads NODE[=ADDRESS].
func readNode(word string) (*node, error) {
	name, address, given := strings.Cut(word, "=")
	n := &node{name: name}
	if err := refused("node", name, cluster.CheckNodeName(name)); err != nil {
		return nil, err
	}
	if given {
		var err error
		if n.address, err = netip.ParseAddr(address); err != nil || !n.address.Is4() {
			return nil, cli.BadUsage(fmt.Errorf("%q is not an IPv4 address: write %s=192.0.2.1", address, name))
		}
	}
	return n, nil
}

// find returns the index of the node with a name, or -1. It ignores case.
func find(nodes []*node, name string) int {
	return slices.IndexFunc(nodes, func(n *node) bool { return strings.EqualFold(n.name, name) })
}

// refused returns a usage error for the first violation that is an error, or nil. kind is "cluster" or "node".
func refused(kind, name string, violations []cluster.Violation) error {
	for _, v := range violations {
		if v.Severity == cluster.SeverityError {
			return cli.BadUsage(fmt.Errorf("%q cannot be the name of a %s: %s", name, kind, v.Expected))
		}
	}
	return nil
}

// check checks the options.
func (r *request) check() error {
	switch {
	case r.disk == "":
		return cli.BadUsage(errors.New("which disk do the nodes share? Add --disk /dev/…; lsblk shows the disks"))
	case !filepath.IsAbs(r.disk):
		return cli.BadUsage(fmt.Errorf("--disk %s: write the whole path, such as /dev/sdb1", r.disk))
	case !filepath.IsAbs(r.mount) || filepath.Clean(r.mount) == "/":
		return cli.BadUsage(fmt.Errorf("--mount %s: write the whole path of a folder, such as /srv/data", r.mount))
	case strings.ContainsFunc(r.mount, unicode.IsControl) || !utf8.ValidString(r.mount):
		return cli.BadUsage(fmt.Errorf("--mount %q has a line break, another control character or invalid UTF-8: type the path again", r.mount))
	case r.erase != "" && r.erase != r.disk:
		return cli.BadUsage(fmt.Errorf("--erase %s: the disk is %s", r.erase, r.disk))
	case r.slots < 0 || r.slots > 255:
		return cli.BadUsage(fmt.Errorf("--slots %d: a volume has 1 to 255", r.slots))
	}
	r.mount = filepath.Clean(r.mount)
	return nil
}
