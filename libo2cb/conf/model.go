// SPDX-License-Identifier: Apache-2.0

package conf

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// This file is the last phase of parsing. It turns the stanzas of the syntax
// tree into clusters, and reports what is missing, misspelt or invalid. A
// variable named at or i is usually an index into tree.lines, and is -1 if the
// stanza lacks the attribute.

// maxCNumber is the highest node number that the C loader accepts. o2cb_config.c of ocfs2-tools.
const maxCNumber = math.MaxInt32 - 1

// modeller builds clusters from a syntax tree and collects their findings.
type modeller struct {
	*tree
	name     string
	findings Findings
	clusters []*cluster.Cluster
	members  map[string]map[string][]*stanza // by kind, then by the name of the cluster
	strays   []*stanza                       // members of a cluster that the file does not have
	adopted  map[*stanza]bool                // strays that are checked as members of a cluster

	badHeader int // the number of a line at which a header is missing or misspelt, or 0
}

// model reads the clusters of a tree.
func model(name string, t *tree) ([]*cluster.Cluster, Findings) {
	m := &modeller{tree: t, name: name, adopted: map[*stanza]bool{}, members: map[string]map[string][]*stanza{
		string(cluster.KindNode): {}, string(cluster.KindHeartbeat): {},
	}}
	heads, names := m.clusterStanzas()
	m.collectMembers(names)
	m.placeStrays(heads, names)
	for _, s := range heads {
		m.cluster(s)
	}
	m.postponeFixes()
	return m.clusters, m.findings
}

// clusterStanzas returns the cluster stanzas without duplicates, and their names. It also checks
// the spelling of all stanzas.
func (m *modeller) clusterStanzas() (heads []*stanza, names []string) {
	first := map[string]int{}
	for _, s := range m.stanzas {
		m.checkSpelling(s)
		if s.kind != string(cluster.KindCluster) {
			continue
		}
		name, there := m.attributeValue(s, cluster.AttributeName)
		if was, twice := first[name]; twice && there {
			at := m.attribute(s, cluster.AttributeName)
			m.add(m.valuePos(at), cluster.Violation{
				Code: CodeDuplicateCluster, Severity: cluster.SeverityError,
				Found:    logtext.Duplicate.With(fmt.Sprintf("cluster %q appears twice", textfile.Excerpt(name)), was),
				Expected: "one stanza for each cluster", Mend: "rename or remove one of the two",
			})
			continue
		}
		if there {
			first[name] = m.lines[m.attribute(s, cluster.AttributeName)].number
			names = append(names, name)
		}
		heads = append(heads, s)
	}
	return heads, names
}

// checkSpelling reports unknown stanzas, and unknown or repeated attributes.
func (m *modeller) checkSpelling(s *stanza) {
	known := attributeNames(s.kind)
	if known == nil {
		fix := spellingFix(s.kind, stanzaNames(), "remove it with its attributes")
		if kind := m.guessKind(s.attributes); kind != "" {
			fix = "write " + kind
			m.badHeader = m.lines[s.head].number
		}
		m.add(m.wordPos(s.head), cluster.Violation{
			Code: CodeUnknownStanza, Severity: cluster.SeverityWarning,
			Found:    fmt.Sprintf("unknown stanza %q, which is ignored", textfile.Excerpt(s.kind)),
			Expected: "cluster, node or heartbeat",
			Mend:     fix,
		})
		return
	}
	var seen [maxAttributes]int // the line of each known attribute, or 0
	merged, mergedKind := m.mergedStanza(s)
	for _, i := range s.attributes {
		if i == merged {
			m.reportMerged(s, i, mergedKind)
			return
		}
		if m.lines[i].valueless {
			continue // already reported as a syntax error
		}
		name := m.word(i)
		// k is the attribute's index in known, or -1. was is the line that has
		// set it before, or 0.
		k, was := slices.Index(known, name), 0
		if k >= 0 {
			was, seen[k] = seen[k], m.lines[i].number
		}
		switch {
		case k < 0:
			m.add(m.wordPos(i), cluster.Violation{
				Code: CodeUnknownAttribute, Severity: cluster.SeverityWarning,
				Found:    fmt.Sprintf("unknown attribute %q, which is ignored", textfile.Excerpt(name)),
				Expected: "one of " + strings.Join(known, ", "),
				Mend:     spellingFix(name, known, "remove it, or put # in the first column"),
			})
		case was > 0:
			m.add(m.wordPos(i), cluster.Violation{
				Code: CodeRepeatedAttribute, Severity: cluster.SeverityWarning,
				Found:    fmt.Sprintf("attribute %q appears twice (before on line %d); this one is used", name, was),
				Expected: "each attribute once in a stanza", Mend: "remove one of the two",
			})
		}
	}
}

func spellingFix(word string, known []string, otherwise string) string {
	if best := textfile.Nearest(word, known); best != "" {
		return "write " + best
	}
	return otherwise
}

// collectMembers finds the cluster of every node and heartbeat stanza.
func (m *modeller) collectMembers(names []string) {
	known := map[string]bool{}
	for _, name := range names {
		known[name] = true
	}
	for _, s := range m.stanzas {
		byCluster, isMember := m.members[s.kind]
		if !isMember {
			continue
		}
		at := m.attribute(s, cluster.AttributeCluster)
		switch {
		case at < 0:
			// The C tools ignore such a stanza; the README calls the attribute required.
			m.reportMissing(s, cluster.AttributeCluster, true)
		case m.lines[at].valueless: // already reported as a syntax error
		case !known[m.value(at)]:
			m.strays = append(m.strays, s)
		default:
			byCluster[m.value(at)] = append(byCluster[m.value(at)], s)
		}
	}
}

// cluster reads one cluster with its members and applies the rules.
func (m *modeller) cluster(s *stanza) {
	c := &cluster.Cluster{HeartbeatMode: cluster.LocalHeartbeat}
	r := clusterReader{modeller: m, cluster: c, head: s, bad: map[cluster.Subject]bool{}}
	name, there := r.text(s, cluster.Subject{Kind: cluster.KindCluster, Attribute: cluster.AttributeName})
	c.Name = name
	if there {
		r.nodes = m.members[string(cluster.KindNode)][name]
		r.regions = m.members[string(cluster.KindHeartbeat)][name]
	}
	if mode, there := m.attributeValue(s, cluster.AttributeHeartbeatMode); there {
		c.HeartbeatMode = readMode(mode)
		if mode == "" {
			c.HeartbeatMode = cluster.LocalHeartbeat
			m.reportEmptyMode(s)
		}
	}
	r.members()
	r.nodeCount()
	r.check()
	m.dropAdopted(&r)
	m.clusters = append(m.clusters, c)
}

// members reads the nodes and the regions.
func (r *clusterReader) members() {
	r.cluster.Nodes = slices.Grow(r.cluster.Nodes, len(r.nodes))
	for i, n := range r.nodes {
		r.node(i, n)
	}
	for i, h := range r.regions {
		subject := cluster.Subject{Kind: cluster.KindHeartbeat, Index: i, Attribute: cluster.AttributeRegion}
		region, _ := r.text(h, subject)
		r.cluster.Regions = append(r.cluster.Regions, cluster.Region{Name: region})
	}
}

// readMode parses a heartbeat mode. Like the C tools, it ignores case.
func readMode(text string) cluster.HeartbeatMode {
	for _, mode := range []cluster.HeartbeatMode{cluster.LocalHeartbeat, cluster.GlobalHeartbeat} {
		if strings.EqualFold(text, string(mode)) {
			return mode
		}
	}
	return cluster.HeartbeatMode(text)
}

// reportEmptyMode reports an empty heartbeat mode. The model treats it as the default, but the C
// tools refuse it.
func (m *modeller) reportEmptyMode(s *stanza) {
	if at := m.attribute(s, cluster.AttributeHeartbeatMode); !m.lines[at].valueless {
		m.add(m.valuePos(at), cluster.Violation{
			Code: cluster.CodeHeartbeatMode, Severity: cluster.SeverityError,
			Found: "an empty heartbeat mode", Expected: "local or global", Mend: "write local, or remove the line",
		})
	}
}

// clusterReader reads the attributes of one cluster.
type clusterReader struct {
	*modeller
	cluster *cluster.Cluster
	head    *stanza
	nodes   []*stanza
	regions []*stanza
	bad     map[cluster.Subject]bool // already reported, so check skips them
}

func (r *clusterReader) node(i int, s *stanza) {
	subject := func(attribute string) cluster.Subject {
		return cluster.Subject{Kind: cluster.KindNode, Index: i, Attribute: attribute}
	}
	n := cluster.Node{}
	n.Name, _ = r.text(s, subject(cluster.AttributeName))
	n.Number = r.number(s, subject(cluster.AttributeNumber), maxCNumber)
	n.Port = r.number(s, subject(cluster.AttributePort), math.MaxUint32)
	n.Address = r.address(s, subject(cluster.AttributeAddress))
	r.cluster.Nodes = append(r.cluster.Nodes, n)
}

// text reads a required attribute. If it is missing or has no value, text marks
// the subject as already reported, and returns false.
func (r *clusterReader) text(s *stanza, subject cluster.Subject) (string, bool) {
	at := r.attribute(s, subject.Attribute)
	switch {
	case at < 0:
		r.reportMissing(s, subject.Attribute, false)
	case !r.lines[at].valueless:
		return r.value(at), true
	}
	r.bad[subject] = true
	return "", false
}

// number reads a required number. It returns -1 if the number is missing or invalid.
func (r *clusterReader) number(s *stanza, subject cluster.Subject, most uint64) int {
	text, there := r.text(s, subject)
	if !there {
		return -1
	}
	n, err := parseNumber(text, most)
	if err != nil {
		r.bad[subject] = true
		r.notANumber(s, subject.Attribute, text, err)
		return -1
	}
	return int(n)
}

func (r *clusterReader) address(s *stanza, subject cluster.Subject) netip.Addr {
	text, there := r.text(s, subject)
	if !there {
		return netip.Addr{}
	}
	address, err := netip.ParseAddr(text)
	if err != nil {
		r.bad[subject] = true
		fix := "write the address itself: host names are not looked up"
		if at, err := netip.ParseAddrPort(text); err == nil {
			fix = fmt.Sprintf("write %s, and the port as %s", at.Addr(), cluster.AttributePort)
		}
		r.add(r.valuePos(r.attribute(s, subject.Attribute)), cluster.Violation{
			Code: CodeAddressSyntax, Severity: cluster.SeverityError,
			Found:    fmt.Sprintf("address %q", textfile.Excerpt(text)),
			Expected: "four numbers from 0 to 255 without leading zeros, such as 192.168.0.7",
			Mend:     fix,
		})
	}
	return address
}

// nodeCount compares node_count with the nodes.
func (r *clusterReader) nodeCount() {
	subject := cluster.Subject{Kind: cluster.KindCluster, Attribute: cluster.AttributeNodeCount}
	text, there := r.text(r.head, subject)
	if !there {
		return
	}
	stated, err := parseNumber(text, math.MaxUint32)
	if err != nil {
		r.notANumber(r.head, subject.Attribute, text, err)
		return
	}
	for _, v := range cluster.CheckNodeCount(stated, len(r.nodes)) {
		r.add(r.subjectPos(v.Subject), v)
	}
}

// check applies the rules of package cluster to what could be read.
func (r *clusterReader) check() {
	for _, v := range r.cluster.Check() {
		if r.bad[v.Subject] {
			continue
		}
		if v.First != nil {
			v.Found = logtext.Duplicate.With(v.Found, r.subjectPos(*v.First).Line)
		}
		r.add(r.subjectPos(v.Subject), v)
	}
}

// subjectPos returns the position of an attribute's value, or of its stanza if the attribute is
// missing.
func (r *clusterReader) subjectPos(subject cluster.Subject) Pos {
	s := r.head
	switch subject.Kind {
	case cluster.KindNode:
		s = r.nodes[subject.Index]
	case cluster.KindHeartbeat:
		s = r.regions[subject.Index]
	}
	if at := r.attribute(s, subject.Attribute); at >= 0 {
		return r.valuePos(at)
	}
	return r.wordPos(s.head)
}

func (r *clusterReader) notANumber(s *stanza, attribute, text string, err error) {
	v := cluster.Violation{
		Code: CodeNumberSyntax, Severity: cluster.SeverityError,
		Found:    fmt.Sprintf("%s %q, which is not a decimal number", attribute, textfile.Excerpt(text)),
		Expected: "decimal digits", Mend: "write the number in decimal digits",
	}
	if errors.Is(err, errOutOfRange) {
		v.Code = CodeNumberTooLarge
		v.Found = fmt.Sprintf("%s %q, which is out of range for the C tools", attribute, textfile.Excerpt(text))
		v.Expected = "a smaller number that is not negative"
		v.Mend = "correct the number"
	}
	r.add(r.valuePos(r.attribute(s, attribute)), v)
}

// reportMissing reports a missing required attribute at the stanza's header. If the attribute is
// only misspelt, it turns the warning about the spelling into an error instead.
func (m *modeller) reportMissing(s *stanza, attribute string, permissible bool) {
	for _, i := range s.attributes {
		if name := m.word(i); name == attribute || textfile.Nearest(name, attributeNames(s.kind)) != attribute {
			continue
		}
		at := m.wordPos(i)
		for j := range m.findings {
			if f := &m.findings[j]; f.Line == at.Line && f.Column == at.Column && f.Code == CodeUnknownAttribute {
				f.Severity, f.Permissible = cluster.SeverityError, permissible
				return
			}
		}
	}
	fix := fmt.Sprintf("add %s = VALUE", attribute)
	if next := s.head + 1; next < len(m.lines) && m.lines[next].kind == headLine && m.word(next) == s.kind {
		fix = "remove this line: the header appears twice"
		if attribute != required(s.kind)[0] { // a second removal would delete the other header
			fix = postponedFix(m.lines[s.head].number)
		}
	}
	m.add(m.wordPos(s.head), cluster.Violation{
		Code: CodeMissingAttribute, Severity: cluster.SeverityError, Permissible: permissible,
		Found:    fmt.Sprintf("a %s without %s", s.kind, attribute),
		Expected: "each of " + strings.Join(required(s.kind), ", "),
		Mend:     fix,
	})
}

// required returns the attributes that a stanza must have: all but heartbeat_mode. README.O2CB of ocfs2-tools.
func required(kind string) []string {
	return slices.DeleteFunc(attributeNames(kind), func(name string) bool {
		return name == cluster.AttributeHeartbeatMode
	})
}

func (m *modeller) add(at Pos, v cluster.Violation) {
	m.findings = append(m.findings, v.At(at.File, at.Line, at.Column))
}

func (m *modeller) wordPos(i int) Pos { return m.offsetPos(i, m.lines[i].wordStart) }

func (m *modeller) valuePos(i int) Pos { return m.offsetPos(i, m.lines[i].valueStart) }

// offsetPos returns the position of an offset on the first line of a logical line.
func (m *modeller) offsetPos(i, offset int) Pos {
	return Pos{File: m.name, Line: m.lines[i].number, Column: offset - m.lines[i].start + 1}
}
