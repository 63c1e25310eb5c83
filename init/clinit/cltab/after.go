// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"errors"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// After returns the groups that have to run before a group starts.
func (t *Table) After(group string) []string { return t.after[group] }

// Followers returns the groups that start after a group, and stop before it.
func (t *Table) Followers(group string) []string {
	var all []string
	for name, first := range t.after {
		if slices.Contains(first, group) {
			all = append(all, name)
		}
	}
	slices.Sort(all)
	return all
}

// order applies the setting after.
func (p *parser) order(value string) error {
	group, value, ok := cut(value)
	first, list := names(value)
	if !ok || !list {
		return errors.New("GROUP=GROUP,GROUP")
	}
	for _, name := range append([]string{group}, first...) {
		if !p.groups[name] {
			p.unknownPartner(name, group)
			return nil
		}
	}
	for _, name := range first {
		p.orderAfter(group, name)
	}
	return nil
}

// orderAfter has a group start after another one.
func (p *parser) orderAfter(group, first string) {
	if t := p.table; first == group || t.follows(first, group) {
		p.report(first, cluster.SeverityError, CodeValue, "the groups "+textfile.Quote(group)+" and "+textfile.Quote(first)+" that wait for each other",
			"an order", "remove one of the settings after")
	} else if !slices.Contains(t.after[group], first) {
		t.after[group] = append(t.after[group], first)
	}
}

// follows reports whether a group starts after another one, also by way of a third.
func (t *Table) follows(group, first string) bool {
	return slices.ContainsFunc(t.after[group], func(name string) bool { return name == first || t.follows(name, first) })
}

// Ordered reports whether any group starts after another one.
func (t *Table) Ordered() bool { return len(t.after) > 0 }
