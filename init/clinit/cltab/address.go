// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// The setting "address" gives a group a floating IP address, which moves with the group. The parser turns it into two
// generated lines that add and remove the address.

// builtinPrefix marks a command that is a built-in program. It cannot appear in a file, because Parse rejects NUL
// bytes.
const builtinPrefix = "\x00"

// Own returns the name and arguments of the line's built-in program, or nil if the line runs a command or a unit.
// Built-in programs are part of the daemon's binary.
func (l Line) Own() []string {
	text, builtin := strings.CutPrefix(l.Command, builtinPrefix)
	if !builtin {
		return nil
	}
	return strings.Fields(text)
}

// AddressProgram is the built-in program that adds or removes an address. Its arguments are the
// action, the address, and the interface if the table names one.
const (
	AddressProgram = "clinit-address"
	AddressAdd     = "add"
	AddressRemove  = "remove"
)

// Address returns the address that the line adds, with the prefix length and the interface that the table names, if any.
// Both are empty for other lines.
func (l Line) Address() (prefix, link string) {
	// The words are the program, the action, the address and the interface. The appended "" stands in for a missing
	// interface.
	if words := append(l.Own(), ""); len(words) >= 4 && words[0] == AddressProgram && words[1] == AddressAdd {
		return words[2], words[3]
	}
	return "", ""
}

// floatingAddress is an address that moves with a group.
type floatingAddress struct {
	group  string
	addr   netip.Addr
	prefix string // the address, with its prefix length if the table has one
	link   string // empty if each node finds it from its routes
	pos    conf.Pos
}

// groupAddress identifies a floatingAddress.
type groupAddress struct {
	group string
	addr  netip.Addr
}

const addressForm = "GROUP=192.0.2.9 or GROUP=192.0.2.9/24@eth0"

// parseAddress parses GROUP=ADDRESS[/LENGTH][@INTERFACE].
func parseAddress(value string) (m floatingAddress, ok bool) {
	m.group, value, ok = cutAssignment(value)
	text, link, named := strings.Cut(value, "@")
	if prefix, err := netip.ParsePrefix(text); err == nil {
		m.addr, m.prefix = prefix.Addr(), prefix.String()
	} else if a, err := netip.ParseAddr(text); err == nil && a.Zone() == "" {
		m.addr, m.prefix = a, a.String()
	}
	m.link = link
	// Without an interface, each node finds one from its routes. That does not work for a link-local address.
	if !named {
		return m, ok && m.addr.IsGlobalUnicast()
	}
	validLink := link != "" && printable(link) && !strings.Contains(link, "/")
	return m, ok && m.addr.IsValid() && validLink
}

// address applies the setting "address". addAddresses generates the lines later.
func (p *parser) address(s setting) error {
	m, ok := parseAddress(s.value)
	if !ok {
		return errors.New(addressForm)
	}
	if !p.groups[m.group] {
		p.reportUnknownTarget("group", m.group)
		return nil
	}
	key := groupAddress{group: m.group, addr: m.addr}
	if p.hasAddress[key] {
		p.report(m.prefix, cluster.SeverityError, CodeValue,
			"the address "+m.addr.String()+" a second time", "an address once", "remove this line")
		return nil
	}
	if device, _, alias := strings.Cut(m.link, ":"); alias {
		p.report(m.link, cluster.SeverityWarning, CodeValue,
			"the alias "+textfile.Quote(m.link)+", which ip(8) does not know", "an interface", "write "+device)
		m.link = device
	}
	m.pos = p.pos("")
	p.addresses = append(p.addresses, m)
	p.hasAddress[key] = true
	return nil
}

// CodeAddress reports an address that cannot move with a group.
const CodeAddress cluster.Code = "cltab-address"

// CheckAddresses reports addresses that belong to two groups, or to one of the nodes. Parse accepts
// both, so that a daemon can keep running with such a table.
func (t *Table) CheckAddresses(nodes []netip.Addr) conf.Findings {
	l := conf.Lines{Name: t.name}
	earlier := make(map[netip.Addr][]floatingAddress)
	for _, s := range t.settings {
		own, ok := parseAddress(s.value)
		if s.name != "address" || !ok {
			continue
		}
		l.Number, own.pos.Line = s.number, s.number
		group := own.group
		a := own.addr
		column := max(strings.LastIndex(s.line, own.prefix), 0) + 1
		other := slices.IndexFunc(earlier[a], func(m floatingAddress) bool {
			// A link-local address may be used again on another interface.
			sameScope := m.link == own.link || !a.IsLinkLocalUnicast()
			return m.group != group && sameScope
		})
		switch {
		case slices.Contains(nodes, a):
			l.Note(column, cluster.SeverityError, CodeAddress,
				fmt.Sprintf("the address %s, which cluster.conf gives to a node", a),
				"an address that no machine has", "give group "+group+" an unused address")
		case other >= 0:
			m := earlier[a][other]
			l.Note(column, cluster.SeverityError, CodeAddress,
				fmt.Sprintf("the address %s, which group %s has in line %d", a, m.group, m.pos.Line),
				"an address in one group only",
				fmt.Sprintf("give group %s another address, or move its lines into group %s", group, m.group))
		}
		earlier[a] = append(earlier[a], own)
	}
	return l.Sorted()
}

// addAddresses generates two lines for each address. One precedes the lines of the group, and adds the address at
// each of their levels. The other follows them, and removes it at all other levels.
func (p *parser) addAddresses() {
	for _, m := range p.addresses {
		list := strings.Join(p.runLevels(m.group), ",") + ","
		line := func(tag, what string, levels Levels, mode Mode) Line {
			words := []string{AddressProgram, what, m.prefix, m.link}
			return Line{
				Group:    m.group,
				Tag:      tag + ":" + m.addr.String(),
				Levels:   levels,
				Mode:     mode,
				Pos:      m.pos,
				Command:  builtinPrefix + strings.TrimSpace(strings.Join(words, " ")),
				Timeout:  DefaultTestTimeout,
				StopWait: DefaultStopWait,
			}
		}
		p.addFirst(line("address", AddressAdd, Levels(list), Test))
		p.addLast(line("no-address", AddressRemove, Levels(negationPrefix+list), Wait))
	}
}
