// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"maps"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// The setting "service" is a short form for the usual cluster group. It declares the group a cluster group, starts it
// at boot, gives its lines the level "run" if they have none, and makes it test the OCFS2 volumes before it starts.

// ServiceLevel is the level at which a group of the setting "service" runs, unless the table names another one.
const ServiceLevel = "run"

// VolumesProgram is the built-in program that fails unless all OCFS2 volumes of fstab are mounted.
// VolumesTag is the tag of its line.
const (
	VolumesProgram = "clinit-volumes"
	VolumesTag     = "volumes:fstab"
)

// NeedsAllVolumes reports whether a cluster group with these lines needs all OCFS2 volumes of fstab.
// A group that tests its own mount points needs only those.
func NeedsAllVolumes(lines []Line) bool {
	return !slices.ContainsFunc(lines, func(l Line) bool { return l.MountPoint() != "" })
}

// Syntax returns the syntax version that the table needs. It is 1 if the table has the setting "service", an
// address without its length or interface, or the setting "with" for a local group. Otherwise it is 0. A daemon
// that reports a lower version would treat a service as a local group, or reject the table. A daemon can
// outlive an upgrade of its package, so each new setting that is unsafe to ignore raises the version.
func (t *Table) Syntax() int {
	for _, s := range t.settings {
		m, ok := parseAddress(s.value)
		isAddress := s.name == "address" && ok
		shortAddress := isAddress && (m.link == "" || !strings.Contains(m.prefix, "/"))
		if t.withLocal || s.name == "service" || shortAddress {
			return 1
		}
	}
	return 0
}

// service applies the setting "service". It runs before the setting "boot", which overrides its level.
func (p *parser) service(s setting) error {
	for name := range strings.SplitSeq(s.value, ",") {
		name = strings.Trim(name, blanks)
		if p.groups[name] {
			p.services[name], p.table.Boot[name] = p.pos(""), ServiceLevel
		}
	}
	return p.cluster(s)
}

// defaultLevels sets the level of each service line that has none, and warns about other lines without a level. It
// also warns about a service that would start nothing.
func (p *parser) defaultLevels() {
	for i := range p.table.Lines {
		switch l := &p.table.Lines[i]; {
		case len(l.Levels.Names()) > 0: // the line has a level
		case p.services[l.Group] != conf.Pos{}: // its group is a service
			l.Levels = ServiceLevel + ","
		case p.table.unclear[l.Group] == "": // otherwise the misspelt setting is the cause
			p.Number = l.Pos.Line
			p.Note(1, cluster.SeverityWarning, CodeLevels, "a line without a level, which never runs",
				"a level, or a group in the setting service",
				"add the line :::service:"+l.Group+" to run the group on one node of the cluster, or write a level")
			if l.Mode != Off {
				p.markIgnored()
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.services)) { // the warnings of one line keep this order
		pos := p.services[name]
		startsService := func(l Line) bool { return l.Levels.Has(ServiceLevel) }
		if p.table.Boot[name] == ServiceLevel && !slices.ContainsFunc(p.table.Group(name), startsService) {
			p.Number = pos.Line
			p.Note(1, cluster.SeverityWarning, CodeLevels,
				"the service "+name+" without a line of the level run", "a line that starts it",
				"leave the level of that line empty, or add the line :::boot:"+name+"=LEVEL")
		}
	}
}

// local applies the setting "local", which declares that groups are meant to run on every node.
func (p *parser) local(s setting) error {
	for name := range strings.SplitSeq(s.value, ",") {
		name = strings.Trim(name, blanks)
		switch {
		case !p.groups[name]:
			p.reportUnknownTarget("group", name)
		case p.inCluster[name]:
			p.report(name, cluster.SeverityWarning, CodeValue, "the cluster group "+name+" in the setting local",
				"a group that runs on each node", "remove it from this line")
		default:
			p.table.Local = append(p.table.Local, name)
		}
	}
	return nil
}

// addVolumes inserts the test of the volumes before the lines of each service, and fills Table.Services. The test
// runs at the level "test", and also at the service's own levels. That is needed because a group that has waited for
// another group starts without passing through the level "test" again.
func (p *parser) addVolumes() {
	for _, name := range p.table.Cluster {
		pos, is := p.services[name]
		if !is {
			continue
		}
		p.table.Services = append(p.table.Services, name)
		// A guest tests its own images.
		if lines := p.table.Group(name); NeedsAllVolumes(lines) && !slices.ContainsFunc(lines, isGuestLine) {
			levels := p.runLevels(name)
			p.addFirst(Line{
				Group:    name,
				Tag:      VolumesTag,
				Levels:   Levels(strings.Join(append(levels, "test,"), ",")),
				Mode:     Test,
				Command:  builtinPrefix + VolumesProgram,
				Pos:      pos,
				Timeout:  DefaultTestTimeout,
				StopWait: DefaultStopWait,
			})
		}
	}
}
