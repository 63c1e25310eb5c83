// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// ownPrefix marks a command that is a program of the daemon's binary. No file can have it.
const ownPrefix = "\x00"

// Own returns the name and arguments of the built-in program that the line runs instead of a
// command, or nil if it runs none. Built-in programs are part of the daemon's binary.
func (l Line) Own() []string {
	text, own := strings.CutPrefix(l.Command, ownPrefix)
	if !own {
		return nil
	}
	return strings.Fields(text)
}

// AddressProgram is the built-in program that adds or removes an address. Its arguments are the
// action, the address and the interface.
const (
	AddressProgram = "clinit-address"
	AddressAdd     = "add"
	AddressRemove  = "remove"
)

// Address returns the address that the line adds, with its prefix length, and the interface. Both are empty for other lines.
func (l Line) Address() (prefix, link string) {
	if words := l.Own(); len(words) == 4 && words[0] == AddressProgram && words[1] == AddressAdd {
		return words[2], words[3]
	}
	return "", ""
}

// moving is an address that moves with a group.
type moving struct {
	group  string
	prefix netip.Prefix
	link   string
	pos    conf.Pos
}

const addressForm = "GROUP=192.0.2.9/24@eth0"

// address notes an address for a group.
func (p *parser) address(value string) error {
	group, value, ok := cut(value)
	text, link, both := strings.Cut(value, "@")
	prefix, err := netip.ParsePrefix(text)
	if !ok || !both || err != nil || link == "" || !printable(link) || strings.Contains(link, "/") {
		return errors.New(addressForm)
	}
	if !p.groups[group] {
		p.nobody("group", group)
		return nil
	}
	if slices.ContainsFunc(p.moving, func(m moving) bool { return m.group == group && m.prefix.Addr() == prefix.Addr() }) {
		p.report(text, cluster.SeverityError, CodeValue, "the address "+prefix.Addr().String()+" a second time", "an address once", "remove this line")
		return nil
	}
	if device, _, alias := strings.Cut(link, ":"); alias {
		p.report(link, cluster.SeverityWarning, CodeValue, "the alias "+textfile.Quote(link)+", which ip(8) does not know", "an interface", "write "+device)
		link = device
	}
	p.moving = append(p.moving, moving{group, prefix, link, p.pos("")})
	return nil
}

// CodeAddress reports an address that cannot move with a group.
const CodeAddress cluster.Code = "cltab-address"

// CheckAddresses reports addresses that belong to two groups, or to one of the nodes. Parse accepts
// both, so that a daemon can keep running with such a table.
func (t *Table) CheckAddresses(nodes []netip.Addr) conf.Findings {
	l := conf.Lines{Name: t.name}
	var earlier []moving
	for _, s := range t.settings {
		group, value, _ := cut(s.value)
		text, link, _ := strings.Cut(value, "@")
		prefix, err := netip.ParsePrefix(text)
		if s.name != "address" || err != nil {
			continue
		}
		l.Number = s.number
		a, column := prefix.Addr(), max(strings.LastIndex(s.line, text), 0)+1
		other := slices.IndexFunc(earlier, func(m moving) bool {
			return m.group != group && m.prefix.Addr() == a && (m.link == link || !a.IsLinkLocalUnicast())
		})
		switch {
		case slices.Contains(nodes, a):
			l.Note(column, cluster.SeverityError, CodeAddress, fmt.Sprintf("the address %s, which cluster.conf gives to a node", a),
				"an address that no machine has", "give group "+group+" an unused address")
		case other >= 0:
			m := earlier[other]
			l.Note(column, cluster.SeverityError, CodeAddress, fmt.Sprintf("the address %s, which group %s has in line %d", a, m.group, m.pos.Line),
				"an address in one group only", fmt.Sprintf("give group %s another address, or move its lines into group %s", group, m.group))
		}
		earlier = append(earlier, moving{group, prefix, link, conf.Pos{Line: s.number}})
	}
	return l.Sorted()
}

// addAddresses makes lines of the addresses: one before those of the group that adds it at each
// of their levels, and one behind them that removes it at all others.
func (p *parser) addAddresses() {
	for _, m := range p.moving {
		levels, first, last := p.runLevels(m.group)
		list := strings.Join(levels, ",") + ","
		line := func(tag, what string, levels Levels, mode Mode) Line {
			return Line{Group: m.group, Tag: tag + ":" + m.prefix.Addr().String(), Levels: levels, Mode: mode, Pos: m.pos,
				Command: ownPrefix + strings.Join([]string{AddressProgram, what, m.prefix.String(), m.link}, " "),
				Timeout: DefaultTestTimeout, StopWait: DefaultStopWait}
		}
		p.table.Lines = slices.Insert(p.table.Lines, last+1, line("no-address", AddressRemove, Levels(allBut+list), Wait))
		p.table.Lines = slices.Insert(p.table.Lines, first, line("address", AddressAdd, Levels(list), Test))
	}
}
