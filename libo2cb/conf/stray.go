// SPDX-License-Identifier: Apache-2.0

package conf

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// A stray is a node or heartbeat stanza that names a cluster which the file does not have. The
// C tools ignore it. It is checked like any other stanza, so that all errors of a file show at
// once: as a member of the cluster that was probably meant or, when none is near, among the
// strays of the same name.

// placeStrays reports the strays, and adds them to the clusters that were probably meant.
func (m *modeller) placeStrays(heads []*stanza, names []string) {
	if len(m.strays) == 0 {
		return
	}
	onlyClusterLacksNodes := len(names) == 1 && m.expectsNodes(heads[0]) && m.memberless(names[0])
	if onlyClusterLacksNodes && m.straysNameOneCluster() {
		m.reportMisnamed(names[0])
		return
	}
	// Group the strays by the cluster that they name, in the order of the file.
	var order []string
	groups := map[string][]*stanza{}
	for _, s := range m.strays {
		name, _ := m.attributeValue(s, cluster.AttributeCluster)
		if groups[name] == nil {
			order = append(order, name)
		}
		groups[name] = append(groups[name], s)
	}
	for _, name := range order {
		near := textfile.Nearest(name, names)
		misspelt := near != "" && !differInNumber(name, near)
		for _, s := range groups[name] {
			m.reportStray(s, near, misspelt)
		}
		if misspelt {
			m.adopt(near, groups[name])
		} else {
			m.checkAlone(groups[name])
		}
	}
}

// differInNumber reports whether two names differ only in a trailing number, like db1 and db2. That
// is probably not a typing error.
func differInNumber(a, b string) bool {
	const digits = "0123456789"
	return strings.TrimRight(a, digits) == strings.TrimRight(b, digits)
}

// reportMisnamed reports that the only cluster of the file has another name than all its members.
func (m *modeller) reportMisnamed(name string) {
	at := m.attribute(m.strays[0], cluster.AttributeCluster)
	m.add(m.valuePos(at), cluster.Violation{
		Code: CodeUnknownCluster, Severity: cluster.SeverityError, Permissible: true,
		Found: fmt.Sprintf("this file has no cluster %q: its only cluster is %q, which has no node",
			textfile.Excerpt(m.value(at)), textfile.Excerpt(name)),
		Expected: "one name in the stanzas of the cluster and its nodes",
		Mend:     fmt.Sprintf("write %q or %q in all of them", textfile.Excerpt(name), textfile.Excerpt(m.value(at))),
	})
	m.adopt(name, m.strays)
}

// adopt adds strays to the members of a cluster, so that they are checked with it.
func (m *modeller) adopt(name string, strays []*stanza) {
	for _, s := range strays {
		m.members[s.kind][name] = append(m.members[s.kind][name], s)
		m.adopted[s] = true
	}
}

// reportStray reports one stray. near is the cluster that was meant, if any.
func (m *modeller) reportStray(s *stanza, near string, misspelt bool) {
	at := m.attribute(s, cluster.AttributeCluster)
	v := cluster.Violation{
		Code: CodeUnknownCluster, Severity: cluster.SeverityWarning,
		Found:    fmt.Sprintf("this file has no cluster %q: the %s is ignored", textfile.Excerpt(m.value(at)), s.kind),
		Expected: "the name of a cluster stanza", Mend: "correct the name, or add the cluster",
	}
	if near != "" {
		v.Mend = fmt.Sprintf("write %q", near)
	}
	if misspelt {
		v.Severity, v.Permissible = cluster.SeverityError, true
	}
	m.add(m.valuePos(at), v)
}

// checkAlone checks strays that belong to no cluster of the file. Their errors have no effect until
// that cluster exists, so they become warnings.
func (m *modeller) checkAlone(strays []*stanza) {
	c := &cluster.Cluster{Name: "unknown", HeartbeatMode: cluster.LocalHeartbeat}
	r := clusterReader{modeller: m, cluster: c, bad: map[cluster.Subject]bool{}}
	for _, s := range strays {
		if s.kind == string(cluster.KindNode) {
			r.nodes = append(r.nodes, s)
		} else {
			r.regions = append(r.regions, s)
		}
	}
	r.members()
	r.check()
	m.soften(strays, func(f *Finding) { f.Severity, f.Permissible = cluster.SeverityWarning, false })
}

// soften calls change for each error that was found in the stanzas.
func (m *modeller) soften(stanzas []*stanza, change func(*Finding)) {
	if len(stanzas) == 0 {
		return
	}
	within := map[int]bool{}
	for _, s := range stanzas {
		for _, i := range append([]int{s.head}, s.attributes...) {
			within[m.lines[i].number] = true
		}
	}
	for i := range m.findings {
		if f := &m.findings[i]; within[f.Line] && f.Severity == cluster.SeverityError {
			change(f)
		}
	}
}

// dropAdopted removes the adopted strays from a cluster, because the C tools ignore them, and marks
// their errors as permissible. Strays always follow the real members.
func (m *modeller) dropAdopted(r *clusterReader) {
	// own returns how many of the members are not adopted.
	own := func(members []*stanza) int {
		if i := slices.IndexFunc(members, func(s *stanza) bool { return m.adopted[s] }); i >= 0 {
			return i
		}
		return len(members)
	}
	nodes, regions := own(r.nodes), own(r.regions)
	r.cluster.Nodes = r.cluster.Nodes[:nodes]
	r.cluster.Regions = r.cluster.Regions[:regions]
	m.soften(slices.Concat(r.nodes[nodes:], r.regions[regions:]), func(f *Finding) { f.Permissible = true })
}

// expectsNodes reports whether a cluster's node_count is positive.
func (m *modeller) expectsNodes(s *stanza) bool {
	count, _ := m.attributeValue(s, cluster.AttributeNodeCount)
	n, err := parseNumber(count, math.MaxUint32)
	return err == nil && n > 0
}

// memberless reports whether no stanza belongs to a cluster.
func (m *modeller) memberless(name string) bool {
	for _, byCluster := range m.members {
		if len(byCluster[name]) > 0 {
			return false
		}
	}
	return true
}

// straysNameOneCluster reports whether all strays name the same cluster.
func (m *modeller) straysNameOneCluster() bool {
	first, _ := m.attributeValue(m.strays[0], cluster.AttributeCluster)
	return !slices.ContainsFunc(m.strays, func(s *stanza) bool {
		name, _ := m.attributeValue(s, cluster.AttributeCluster)
		return name != first
	})
}
