// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"fmt"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// colocate applies the setting with. A group follows one other group: two could be on different nodes. To run with
// a local group means to start after it.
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
		p.unknownPartner(leader, group)
	case len(leaders) > 1 || policy.With != "" && policy.With != leader:
		refuse(leaders[len(leaders)-1], CodeValue, "a second group for "+textfile.Quote(group)+" to run with", "one group", "write a chain: :::with:A=B and :::with:B=C")
	case !slices.Contains(t.Cluster, leader):
		refuse(leader, CodeOwned, "the group "+textfile.Quote(leader)+", which runs on every node", "a group in the setting cluster or local",
			"add the line :::cluster:"+leader+", or :::local:"+leader+" if every node is to run it")
	case slices.Contains(t.chain(leader), group):
		refuse(leader, CodeValue, "the groups "+textfile.Quote(group)+" and "+textfile.Quote(leader)+" that follow each other", "one group that chooses the node", "remove one of the settings with")
	case slices.Contains(t.Cluster, group): // otherwise policyOf has warned
		policy.With = leader
	}
}

// chain returns a group, the group that it runs with, and so on.
func (t *Table) chain(group string) []string {
	var all []string
	for ; group != ""; group = t.Policy(group).With {
		all = append(all, group)
	}
	return all
}

// joinPolicies limits a group to the nodes that the groups which run with it may use. It reports
// settings that together leave a group no node.
func (p *parser) joinPolicies() {
	t := p.table
	for _, s := range t.settings {
		group, _, _ := cut(s.value)
		if s.name != "with" || t.Policy(group).With == "" {
			continue
		}
		p.line, p.Number = s.line, s.number
		policy, chain := t.Policy(group), t.chain(group)
		for _, other := range policy.Conflicts {
			if rest := t.chain(other); rest[len(rest)-1] == chain[len(chain)-1] {
				p.contradiction(group, other, "conflicts")
			}
		}
		for _, leader := range chain[1:] {
			if policy.Only == nil {
				break
			}
			to := p.policyOf(leader)
			if to.Only == nil {
				to.Only = policy.Only
			}
			if to.Only = slices.DeleteFunc(slices.Clone(to.Only), func(node string) bool { return !policy.Allows(node) }); len(to.Only) == 0 {
				p.contradiction(group, leader, "only")
			}
		}
	}
}

// checkPreferences warns of a setting prefer that other settings overrule.
func (p *parser) checkPreferences() {
	for _, s := range p.table.settings {
		group, _, _ := cut(s.value)
		if s.name != "prefer" {
			continue
		}
		p.line, p.Number = s.line, s.number
		policy := p.table.Policy(group)
		if at := slices.IndexFunc(policy.Prefer, func(node string) bool { return !policy.Allows(node) }); at >= 0 {
			p.report(policy.Prefer[at], cluster.SeverityWarning, CodeValue, "the node "+textfile.Quote(policy.Prefer[at])+", which the setting only excludes",
				"a node that may run the group", "remove the node, or add it to the setting only")
		} else if chain := p.table.chain(group); len(chain) > 1 {
			p.report(group, cluster.SeverityWarning, CodeValue, "a preferred node for "+textfile.Quote(group)+", which runs with another group",
				"the group that chooses the node", "write the setting for group "+chain[len(chain)-1])
		}
	}
}

func (p *parser) contradiction(group, other, setting string) {
	p.report(group, cluster.SeverityError, CodeValue, fmt.Sprintf("the groups %s and %s, which the setting %s keeps apart", textfile.Quote(group), textfile.Quote(other), setting),
		"groups that can share a node", "remove this setting, or change the setting "+setting)
}
