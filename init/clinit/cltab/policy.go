// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// This file parses the settings that say where a cluster group runs (see policyForms), and the setting "after", which
// orders groups. In ":::with:A=B", group B is the leader: A runs on the node that B has chosen.

// Policy determines the node on which a cluster group runs.
type Policy struct {
	Prefer    []string      // the preferred nodes, best first
	Failback  bool          // the group moves back when a preferred node returns
	Failures  int           // a node must be cleared after this many failures within Within; 0 means no limit
	Within    time.Duration // the period in which Failures are counted
	Conflicts []string      // groups that never run on the same node
	Reset     bool          // a node that cannot stop the group resets itself
	Roams     bool          // the group moves off an isolated node (all known connections down) to one that is not
	With      string        // the group runs only on the node of this other group; empty means any node
	Only      []string      // the allowed nodes, also restricted by groups that run with this one; nil means all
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

// policy applies one of the settings in policyForms. The text of the error shows the expected form.
func (p *parser) policy(s setting) error {
	if s.name == "conflicts" {
		return p.conflicts(s.value)
	}
	group, value, ok := cutAssignment(s.value)
	if !ok {
		return errors.New(policyForms[s.name])
	}
	// If a misspelt group name made clinit ignore "only" or "with", the intended group could start on a wrong node.
	// So this gets more than the usual warning if a cluster group seems to be meant.
	if restrictsPlacement(s.name) && !p.groups[group] && !p.rejected[group] {
		if near := textfile.Nearest(group, p.table.Cluster); near != "" {
			p.report(group, cluster.SeverityError, CodeSettingFor, "the unknown group "+textfile.Quote(group),
				"a group of the table", "write "+near+", or remove the setting")
			return nil
		}
		if !p.reportIgnoredRule(s, s.name) {
			p.reportUnknownTarget("group", group)
			p.markIgnored()
		}
		return nil
	}
	to := p.policyOf(group)
	switch s.name {
	case "prefer":
		to.Prefer, ok = splitNames(value)
	case "only":
		var nodes []string
		nodes, ok = splitNames(value)
		to.Only = append(to.Only, nodes...)
	case "with":
		var leaders []string
		leaders, ok = splitNames(value)
		if ok {
			p.colocate(group, leaders)
		}
	case "failback":
		// The words come in pairs, so an odd index means yes.
		at := slices.Index([]string{"no", "yes", "false", "true", "off", "on", "0", "1", "n", "y"},
			strings.ToLower(value))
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
			to.Within, err = parseDuration(within)
			ok = err == nil && to.Within > 0
		}
	}
	if !ok {
		return errors.New(policyForms[s.name])
	}
	return nil
}

// policyForms maps each setting that applies only to cluster groups to the form of its value.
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

// policyOf returns the modifiable policy of a group. It warns if the group is not a cluster group.
func (p *parser) policyOf(group string) *Policy {
	switch {
	case !p.groups[group]:
		p.reportUnknownTarget("group", group)
	case !p.inCluster[group]:
		p.report(group, cluster.SeverityWarning, CodeOwned,
			"a setting for cluster groups, but "+textfile.Quote(group)+" is a local group",
			"a group in the setting cluster", "add the line :::cluster:"+group+", or remove the setting")
		p.markIgnored()
	}
	if p.table.policies[group] == nil {
		p.table.policies[group] = new(Policy)
	}
	return p.table.policies[group]
}

// conflicts applies the setting "conflicts", which keeps groups on different nodes. Several lines accumulate.
func (p *parser) conflicts(value string) error {
	groups, ok := splitNames(value)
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

// splitNames splits a comma-separated list. It reports false if a name is empty, unprintable or repeated.
func splitNames(list string) ([]string, bool) {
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

// colocate applies the setting "with". A group can follow only one other group, because two could be on different
// nodes. For a local group, "with" means the same as "after".
func (p *parser) colocate(group string, leaders []string) {
	t := p.table
	leaders = slices.DeleteFunc(leaders, func(name string) bool {
		local := slices.Contains(t.Local, name)
		if local {
			p.orderAfter(group, name)
			t.withLocal = true
		}
		return local
	})
	if len(leaders) == 0 {
		return
	}
	leader := leaders[0]
	refuse := func(at string, code cluster.Code, found, expected, fix string) {
		p.report(at, cluster.SeverityError, code, found, expected, fix)
	}
	switch policy := t.policies[group]; {
	case !p.groups[leader]:
		p.reportUnknownPartner(leader, group)
	case len(leaders) > 1 || policy.With != "" && policy.With != leader:
		refuse(leaders[len(leaders)-1], CodeValue, "a second group for "+textfile.Quote(group)+" to run with",
			"one group", "write a chain: :::with:A=B and :::with:B=C")
	case !p.inCluster[leader]:
		refuse(leader, CodeOwned, "the group "+textfile.Quote(leader)+", which runs on every node",
			"a group in the setting cluster or local",
			"add the line :::cluster:"+leader+", or :::local:"+leader+" if every node is to run it")
	case slices.Contains(t.colocationChain(leader), group):
		refuse(leader, CodeValue,
			"the groups "+textfile.Quote(group)+" and "+textfile.Quote(leader)+" that follow each other",
			"one group that chooses the node", "remove one of the settings \"with\"")
	case p.inCluster[group]: // otherwise policyOf has warned
		policy.With = leader
	}
}

// colocationChain returns a group, the group that it runs with, and so on. The last one chooses the node.
func (t *Table) colocationChain(group string) []string {
	var all []string
	for ; group != ""; group = t.Policy(group).With {
		all = append(all, group)
	}
	return all
}

// propagateOnly restricts each group to the nodes that are allowed for all groups that run with it. It reports
// settings that together leave a group no node.
func (p *parser) propagateOnly() {
	t := p.table
	for _, s := range t.settings {
		group, _, _ := cutAssignment(s.value)
		if s.name != "with" || t.Policy(group).With == "" {
			continue
		}
		p.line, p.Number = s.line, s.number
		policy, chain := t.Policy(group), t.colocationChain(group)
		// Two groups whose chains end in the same leader always share a node, so they cannot conflict.
		for _, other := range policy.Conflicts {
			if rest := t.colocationChain(other); rest[len(rest)-1] == chain[len(chain)-1] {
				p.reportContradiction(group, other, "conflicts")
			}
		}
		// A leader may use only the nodes that this group may use too.
		for _, leader := range chain[1:] {
			if policy.Only == nil {
				break
			}
			to := p.policyOf(leader)
			if to.Only == nil {
				to.Only = policy.Only
			}
			to.Only = slices.DeleteFunc(slices.Clone(to.Only), func(node string) bool { return !policy.Allows(node) })
			if len(to.Only) == 0 {
				p.reportContradiction(group, leader, "only")
			}
		}
	}
}

// checkPreferences warns about a setting "prefer" that other settings overrule.
func (p *parser) checkPreferences() {
	for _, s := range p.table.settings {
		group, _, _ := cutAssignment(s.value)
		if s.name != "prefer" {
			continue
		}
		p.line, p.Number = s.line, s.number
		policy := p.table.Policy(group)
		if at := slices.IndexFunc(policy.Prefer, func(node string) bool { return !policy.Allows(node) }); at >= 0 {
			p.report(policy.Prefer[at], cluster.SeverityWarning, CodeValue,
				"the node "+textfile.Quote(policy.Prefer[at])+", which the setting \"only\" excludes",
				"a node that may run the group", "remove the node, or add it to the setting \"only\"")
		} else if chain := p.table.colocationChain(group); len(chain) > 1 {
			p.report(group, cluster.SeverityWarning, CodeValue,
				"a preferred node for "+textfile.Quote(group)+", which runs with another group",
				"the group that chooses the node", "write the setting for group "+chain[len(chain)-1])
		}
	}
}

func (p *parser) reportContradiction(group, other, setting string) {
	p.report(group, cluster.SeverityError, CodeValue,
		fmt.Sprintf("the groups %s and %s, which the setting %s keeps apart",
			textfile.Quote(group), textfile.Quote(other), setting),
		"groups that can share a node", "remove this setting, or change the setting "+setting)
}

// After returns the groups that have to run before a group starts.
func (t *Table) After(group string) []string { return t.after[group] }

// Followers returns the groups that start after a group, and stop before it.
func (t *Table) Followers(group string) []string {
	all := slices.Clone(t.followers[group])
	slices.Sort(all)
	return all
}

// after applies the setting "after".
func (p *parser) after(s setting) error {
	group, value, ok := cutAssignment(s.value)
	first, list := splitNames(value)
	if !ok || !list {
		return errors.New("GROUP=GROUP,GROUP")
	}
	for _, name := range append([]string{group}, first...) {
		if !p.groups[name] {
			p.reportUnknownPartner(name, group)
			return nil
		}
	}
	for _, name := range first {
		p.orderAfter(group, name)
	}
	return nil
}

// orderAfter makes a group start after another one, unless that would create a cycle.
func (p *parser) orderAfter(group, first string) {
	if t := p.table; first == group || t.startsAfter(first, group) {
		p.report(first, cluster.SeverityError, CodeValue,
			"the groups "+textfile.Quote(group)+" and "+textfile.Quote(first)+" that wait for each other",
			"an order", "remove one of the settings \"after\"")
	} else if !slices.Contains(t.after[group], first) {
		t.after[group] = append(t.after[group], first)
		t.followers[first] = append(t.followers[first], group)
	}
}

// startsAfter reports whether a group starts after another one, directly or indirectly.
func (t *Table) startsAfter(group, first string) bool {
	seen := map[string]bool{} // the number of paths to a group can grow exponentially
	for queue := []string{group}; len(queue) > 0 && !seen[first]; queue = queue[1:] {
		for _, name := range t.after[queue[0]] {
			if !seen[name] {
				seen[name], queue = true, append(queue, name)
			}
		}
	}
	return seen[first]
}

// Ordered reports whether any group starts after another one.
func (t *Table) Ordered() bool { return len(t.after) > 0 }
