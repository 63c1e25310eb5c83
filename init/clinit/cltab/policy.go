// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// Policy determines the node on which a cluster group runs.
type Policy struct {
	Prefer    []string // the preferred nodes, best first
	Failback  bool     // the group moves back when a preferred node returns
	Failures  int      // a node must be cleared after this many failures within Within; 0 means no limit
	Within    time.Duration
	Conflicts []string // groups that never run on the same node
	Reset     bool     // a node that cannot stop the group resets itself
	Roams     bool     // the group leaves a node whose known connections are all down, if another node reaches its own
	With      string   // the group runs only on the node of this other group; empty means any node
	Only      []string // the allowed nodes, also restricted by groups that run with this one; nil means all
}

// Allows reports whether the setting "only" allows a node to run the group. It ignores case.
func (p Policy) Allows(node string) bool {
	return p.Only == nil || slices.ContainsFunc(p.Only, func(name string) bool { return strings.EqualFold(name, node) })
}

// Policy returns the policy of a group.
func (t *Table) Policy(group string) Policy {
	if p := t.policies[group]; p != nil {
		return *p
	}
	return Policy{}
}

// policy applies a setting for a group of the cluster. The error is the form that its value
// should have.
func (p *parser) policy(s setting) error {
	if s.name == "conflicts" {
		return p.conflicts(s.value)
	}
	group, value, ok := cut(s.value)
	if !ok {
		return errors.New(policyForms[s.name])
	}
	if restricts(s.name) && !p.groups[group] {
		if near := textfile.Nearest(group, p.table.Cluster); near != "" {
			p.report(group, cluster.SeverityError, CodeSettingFor, "the unknown group "+textfile.Quote(group), "a group of the table", "write "+near+", or remove the setting")
			return nil
		}
		if !p.misreadRule(s, s.name) {
			p.unknownTarget("group", group)
			p.ignored()
		}
		return nil
	}
	to := p.policyOf(group)
	switch s.name {
	case "prefer":
		to.Prefer, ok = names(value)
	case "only":
		var nodes []string
		nodes, ok = names(value)
		to.Only = append(to.Only, nodes...)
	case "with":
		var leaders []string
		if leaders, ok = names(value); ok {
			p.colocate(group, leaders)
		}
	case "failback":
		at := slices.Index([]string{"no", "yes", "false", "true", "off", "on", "0", "1", "n", "y"}, strings.ToLower(value))
		to.Failback, ok = at%2 == 1, at >= 0
	case "onstuck":
		to.Reset, ok = value == "reset", value == "reset" || value == "wait"
	case "onisolated":
		to.Roams, ok = value == "move", value == "move" || value == "stay"
	case "failures":
		count, within, both := strings.Cut(value, "/")
		n, err := strconv.Atoi(count)
		to.Within, ok = 0, both && err == nil && n > 0
		if ok {
			to.Failures = n
			to.Within, err = duration(within)
			ok = err == nil && to.Within > 0
		}
	}
	if !ok {
		return errors.New(policyForms[s.name])
	}
	return nil
}

// policyForms are the settings for groups of the cluster.
var policyForms = map[string]string{
	"prefer":    "GROUP=NODE,NODE",
	"failback":  "GROUP=yes",
	"failures":  "GROUP=3/1h",
	"conflicts": "GROUP,GROUP",
	"onstuck":   "GROUP=reset",
	"with":      "GROUP=GROUP",
	"only":      "GROUP=NODE,NODE",

	"onisolated": "GROUP=move",
}

// policyOf returns the policy of a group for change. It is for groups of the cluster only.
func (p *parser) policyOf(group string) *Policy {
	switch {
	case !p.groups[group]:
		p.unknownTarget("group", group)
	case !slices.Contains(p.table.Cluster, group):
		p.report(group, cluster.SeverityWarning, CodeOwned, "a setting for groups of the cluster, and "+textfile.Quote(group)+" is a group of this node",
			"a group in the setting cluster", "add the line :::cluster:"+group+", or remove the setting")
		p.ignored()
	}
	if p.table.policies[group] == nil {
		p.table.policies[group] = new(Policy)
	}
	return p.table.policies[group]
}

// conflicts keeps groups apart. Several lines add up.
func (p *parser) conflicts(value string) error {
	groups, ok := names(value)
	if !ok || len(groups) < 2 {
		return errors.New(policyForms["conflicts"])
	}
	for _, group := range groups {
		to := p.policyOf(group)
		for _, other := range groups {
			if other != group && !slices.Contains(to.Conflicts, other) {
				to.Conflicts = append(to.Conflicts, other)
			}
		}
	}
	return nil
}

// names splits a list. It reports whether it is one, without a name twice.
func names(list string) ([]string, bool) {
	var all []string
	for name := range strings.SplitSeq(list, ",") {
		name = strings.Trim(name, blanks)
		if name == "" || !printable(name) || slices.Contains(all, name) {
			return nil, false
		}
		all = append(all, name)
	}
	return all, true
}
