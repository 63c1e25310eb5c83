// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// This file chooses the cluster and the local node from the configuration and the settings, and has the errors of that
// choice.

// UnknownClusterError reports that a configuration has no cluster of the requested name. If no name
// was given, the configuration does not have exactly one cluster.
type UnknownClusterError struct {
	Config string   // the configuration file
	Name   string   // the requested name; may be empty
	Known  []string // the clusters of the file

	// Missing reports that the file does not exist. The error then matches fs.ErrNotExist.
	Missing bool
}

// Unwrap returns fs.ErrNotExist if the file does not exist.
func (e *UnknownClusterError) Unwrap() error {
	if e.Missing {
		return fs.ErrNotExist
	}
	return nil
}

// Error returns one line that includes the fix.
func (e *UnknownClusterError) Error() string {
	switch {
	case e.Missing && strings.HasSuffix(e.Config, DefaultConfig):
		return e.Config + " does not exist; to set up a cluster, type: o2cb_ctl init"
	case e.Missing:
		return fmt.Sprintf("%s does not exist; make it with: o2cb add-cluster NAME", e.Config)
	case len(e.Known) == 0:
		return fmt.Sprintf("%s has no cluster; write a cluster stanza into it", e.Config)
	case e.Name == "":
		return fmt.Sprintf("%s has several clusters, name one of them: %s", e.Config, strings.Join(e.Known, ", "))
	}
	if near := textfile.Nearest(e.Name, e.Known); near != "" {
		return fmt.Sprintf("%s has no cluster %q; did you mean %s?", e.Config, e.Name, near)
	}
	return fmt.Sprintf("%s has no cluster %q, only %s", e.Config, e.Name, strings.Join(e.Known, ", "))
}

// UnknownNodeError reports that the node named as the local node is not in the configuration.
type UnknownNodeError struct {
	Cluster string
	Name    string
	Known   []string // the nodes of the cluster
}

// Error returns one line that suggests a similar name or lists the known nodes.
func (e *UnknownNodeError) Error() string {
	if near := textfile.Nearest(e.Name, e.Known); near != "" {
		return fmt.Sprintf("cluster %s has no node %q, which is taken as this machine's name; did you mean %s?",
			e.Cluster, e.Name, near)
	}
	return fmt.Sprintf("cluster %s has no node %q, which is taken as this machine's name; its nodes are %s",
		e.Cluster, e.Name, strings.Join(e.Known, ", "))
}

// LocalAddressError reports that this host does not have the local node's address.
type LocalAddressError struct {
	Node  cluster.Node
	Hosts []netip.Prefix // the addresses of this host
}

// Error returns one line with the addresses that the host has.
func (e *LocalAddressError) Error() string {
	return fmt.Sprintf("node %s is this machine, but %s is not one of its addresses: %s; correct ip_address, or name another node with --local-node",
		e.Node.Name, e.Node.Address, strings.Join(e.Addresses(), ", "))
}

// Addresses returns the host's addresses as strings.
func (e *LocalAddressError) Addresses() []string {
	have := make([]string, len(e.Hosts))
	for i, p := range e.Hosts {
		have[i] = p.Addr().String()
	}
	if len(have) == 0 {
		have = []string{"no address"}
	}
	return have
}

// configuredCluster reads the configuration and returns the named cluster, or the only one, with
// its local node marked. Findings that prevent going online are returned in the error, and the
// others as a list.
func (m *Manager) configuredCluster(name string) (*cluster.Cluster, conf.Findings, error) {
	file := m.file
	if file == nil {
		var err error
		if file, _, err = conf.Load(m.configPath()); err != nil {
			return nil, nil, err
		}
	}
	findings := file.Findings()
	if err := m.checkFindings(findings); err != nil {
		return nil, findings.Warnings(), err
	}
	c, err := m.choose(file, name)
	if err != nil {
		return nil, findings, err
	}
	c, err = m.withLocalNode(c)
	return c, findings, err
}

// choose returns the named cluster. For an empty name it returns the only cluster or, if there are
// several, the one that the settings start at boot.
func (m *Manager) choose(file *conf.File, name string) (*cluster.Cluster, error) {
	clusters := file.Clusters()
	if name == "" && len(clusters) == 1 {
		return clusters[0], nil
	}
	if name == "" && len(clusters) > 1 {
		s, _, err := m.settings()
		if err != nil {
			return nil, err
		}
		name = s.BootCluster
	}
	e := &UnknownClusterError{Config: m.configPath(), Name: name, Missing: file.Missing()}
	for _, c := range clusters {
		if name != "" && c.Name == name {
			return c, nil
		}
		e.Known = append(e.Known, c.Name)
	}
	return nil, e
}

// CheckHost checks whether this machine could go online with the clusters of a file, which may
// contain errors. It returns a *cluster.LocalNodeError, an *UnknownNodeError or a
// *LocalAddressError. It returns nil if there is no problem, or if the file does not determine this
// machine's cluster.
func CheckHost(o Options, file *conf.File) error {
	m := New(o)
	c, err := m.choose(file, "")
	if err != nil {
		return nil // no cluster, or several
	}
	_, err = m.withLocalNode(c)
	if e, is := errors.AsType[*LocalAddressError](err); is && !e.Node.Address.IsValid() {
		return nil // the file's findings report the address
	}
	return err
}

// withLocalNode returns a copy of c with its local node marked. It fails if this host does not have
// that node's address.
func (m *Manager) withLocalNode(c *cluster.Cluster) (*cluster.Cluster, error) {
	local, err := m.local(c)
	if err != nil {
		return nil, err
	}
	hosts, err := m.addresses()
	if err != nil {
		return nil, fmt.Errorf("read the addresses of this host: %w", err)
	}
	if !onHost(hosts, local.Address) && !procfs.New(m.root).Image() { // an image has no addresses yet
		return nil, &LocalAddressError{Node: *local, Hosts: hosts}
	}
	withLocal := c.Clone()
	withLocal.Node(local.Name).Local = true
	return withLocal, nil
}

// LocalNode returns this machine's node in the configuration, as [Manager.Online] would choose it.
// The cluster need not be online, and the node's address need not be up.
func LocalNode(o Options) (*cluster.Node, error) {
	m := New(o)
	file, _, err := conf.Load(m.configPath())
	if err != nil {
		return nil, err
	}
	c, err := m.choose(file, "")
	if err != nil {
		return nil, err
	}
	return m.local(c)
}

// local returns this host's node. It tries the options, the settings, the kernel's local node and
// the host name, in that order.
func (m *Manager) local(c *cluster.Cluster) (*cluster.Node, error) {
	name := m.localNode
	if name == "" {
		s, _, err := m.settings()
		if err != nil {
			return nil, err
		}
		name = s.Node
	}
	if name == "" {
		if n := m.registeredLocal(c); n != nil {
			return n, nil
		}
		hostname, err := smallfile.Read(m.path("proc/sys/kernel/hostname")) // proc(5)
		if err != nil {
			return nil, fmt.Errorf("cannot read the host name: %w; name this node with --local-node or O2CB_NODE", err)
		}
		return c.LocalNode(hostname)
	}
	if n := c.Node(name); n != nil {
		return n, nil
	}
	e := &UnknownNodeError{Cluster: c.Name, Name: name}
	for _, n := range c.Nodes {
		e.Known = append(e.Known, n.Name)
	}
	if len(e.Known) == 0 {
		return nil, fmt.Errorf("%w: %w", e, cluster.ErrNoLocalNode)
	}
	return nil, e
}

// registeredLocal returns the node of c that is registered as local in the kernel. It returns nil
// if the cluster is offline or c has no such node. This node takes precedence over the host name,
// which can change while the cluster is online.
func (m *Manager) registeredLocal(c *cluster.Cluster) *cluster.Node {
	if m.assumeOffline || c.Name == "" { // the kernel's cluster always has a name
		return nil
	}
	_, have, err := m.operations.Running()
	if err != nil || have == nil || have.Name != c.Name {
		return nil
	}
	return c.Node(localName(have))
}

// onHost reports whether a socket can be bound to a. A loopback interface accepts every address of
// its network.
func onHost(hosts []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(hosts, func(p netip.Prefix) bool {
		return p.Addr() == a || p.Addr().IsLoopback() && p.Contains(a)
	})
}

// target is the desired state of the kernel, according to the configuration and the settings.
type target struct {
	cluster  *cluster.Cluster
	findings conf.Findings     // the non-fatal findings in cluster.conf
	settings settings.Findings // the non-fatal findings in the settings
}

// target returns the named cluster, or the only one, with its local node marked and the timing from
// the settings. In global mode it has all regions of the file. In local mode its regions are nil,
// so a plan leaves the running ones alone.
func (m *Manager) target(name string) (target, error) {
	var t target
	var err error
	if t.cluster, t.findings, err = m.configuredCluster(name); err != nil {
		return t, err
	}
	if t.cluster.Timing, t.settings, err = m.timing(); err != nil {
		return t, err
	}
	if t.cluster.Mode() != cluster.GlobalHeartbeat {
		t.cluster.Regions = nil
	} else if t.cluster.Regions == nil {
		// Unlike nil, an empty list makes the plan stop the running regions.
		t.cluster.Regions = []cluster.Region{}
	}
	return t, nil
}

// timing returns the timing from the settings, and their findings. It fails if a finding is fatal.
func (m *Manager) timing() (cluster.Timing, settings.Findings, error) {
	s, findings, err := m.settings()
	if err != nil {
		return cluster.Timing{}, nil, err
	}
	return s.Timing().Or(m.defaults), findings, m.checkFindings(findings)
}

// settings reads the settings file. Mistakes in its text are findings, not errors.
func (m *Manager) settings() (*settings.Settings, settings.Findings, error) {
	s, _, findings, err := settings.LoadMachine(m.root)
	return s, findings, err
}
