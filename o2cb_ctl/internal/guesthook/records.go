// SPDX-License-Identifier: Apache-2.0

package guesthook

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// This file finds the nodes without the hook during an upgrade from 0.6.0. That version has the hook only after
// "libvirt enable", which creates an empty record in the folder recordsDir of each volume. No node can ask another for
// its version, so these records are the only evidence.
//
// This version never creates the folder. Where it exists, each host adds a record that is not empty. The last node to
// do so removes the folder.

const recordsDir = "enabled"

// records are the names of the hosts in a volume's recordsDir.
type records struct {
	all      []string
	upgraded []string // those that have the hook by default
}

// readRecords reports whether the volume has the folder.
func readRecords(v guestlock.Volume) (r records, found bool) {
	entries, err := os.ReadDir(v.Path(recordsDir))
	for _, entry := range entries {
		r.all = append(r.all, entry.Name())
		if info, err := entry.Info(); err == nil && info.Size() > 0 {
			r.upgraded = append(r.upgraded, entry.Name())
		}
	}
	return r, err == nil
}

// register records that this host has the hook, if the volume has such records.
func (h Host) register(v guestlock.Volume) error {
	if _, found := readRecords(v); !found {
		return nil
	}
	f, err := create(v, recordsDir, h.Name())
	if err != nil {
		return err
	}
	_, err = f.WriteString("on by default\n")
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	r, _ := readRecords(v)
	if nodes := h.nodes(); len(nodes) == 0 || len(absent(nodes, r.upgraded)) > 0 {
		return nil
	}
	return os.RemoveAll(v.Path(recordsDir))
}

// unregister keeps the other hosts from believing that this one has the hook.
func (h Host) unregister(v guestlock.Volume) error {
	err := os.Remove(v.Path(recordsDir, h.Name()))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// nodes returns the names in cluster.conf, or none if it cannot be read.
func (h Host) nodes() (names []string) {
	file, _, err := conf.Load(h.path("etc/ocfs2/cluster.conf"))
	if err != nil {
		return nil
	}
	for _, c := range file.Clusters() {
		for _, n := range c.Nodes {
			names = append(names, n.Name)
		}
	}
	return names
}

// Without returns the nodes that may have version 0.6.0 without the hook.
func (s Survey) Without(nodes []string) []string {
	if len(s.Hosts) == 0 {
		return nil
	}
	return absent(nodes, s.Hosts)
}

// absent returns the nodes that are none of the hosts. A node's name can include a domain.
func absent(nodes, hosts []string) (missing []string) {
	for _, node := range nodes {
		short, _, _ := strings.Cut(node, ".")
		if !slices.ContainsFunc(hosts, func(host string) bool { return strings.EqualFold(host, short) }) {
			missing = append(missing, node)
		}
	}
	return missing
}
