// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// An unknown setting is normally only a warning, so that an older daemon can use a newer table. But ignoring a
// misspelt setting can be dangerous. This file guesses what was meant, and treats the dangerous cases more strictly:
//
//   - A misspelt "cluster" or "service" would let a group run on every node. That group is unclear, and does not
//     start.
//   - A misspelt "only" or "with" would let a group start on a wrong node, and is an error.
//
// A finding that is Permissible is an error with which the daemon still uses the table.

// clusterSettings are the settings that keep a group from running on two nodes. A typo in one of them must not let
// the group run on every node, so its groups do not start until the line is corrected. The rest of the table stays
// in use.
var clusterSettings = []string{"cluster", "service"}

// missingGroup is a name in one of clusterSettings that matches no group.
type missingGroup struct {
	setting
	group string
}

// Unclear returns the reason why the daemon must not start a group: a misspelt setting probably declares it a
// cluster group. It returns "" for all other groups.
func (t *Table) Unclear(group string) string {
	if slices.Contains(t.Cluster, group) {
		return ""
	}
	return t.unclear[group]
}

// pacemakerConstraints maps Pacemaker's constraints to the equivalent settings.
var pacemakerConstraints = map[string]string{"colocation": "with", "location": "prefer", "order": "after"}

// restrictsPlacement reports whether a group could start on a wrong node if a setting were ignored.
func restrictsPlacement(setting string) bool { return setting == "only" || setting == "with" }

// reportUnknownSetting reports a setting that this package does not know.
func (p *parser) reportUnknownSetting(s setting) {
	if word := nearestSetting(s, clusterSettings); word != "" {
		if groups := p.groupsIn(s.name + ":" + s.value); len(groups) > 0 {
			p.reportUnclear(word, "the unknown setting "+textfile.Quote(s.name), word, groups, groups)
			return
		}
	}
	near := textfile.Nearest(s.name, settingNames())
	severity := cluster.SeverityWarning
	fix := "remove it"
	if intended := cmp.Or(pacemakerConstraints[s.name], near); intended != "" {
		fix = "did you mean " + intended + "?"
	}
	// A near miss of "only" or "with" for a cluster group makes the table invalid. A more distant resemblance to a
	// placement rule is a permissible error.
	if group, _, _ := cutAssignment(s.value); restrictsPlacement(near) && p.inCluster[group] {
		severity = cluster.SeverityError
	} else if word := cmp.Or(pacemakerConstraints[s.name], nearestSetting(s, []string{"only", "with"})); word != "" &&
		p.reportIgnoredRule(s, word) {
		return
	}
	if (near == "" || near == "guest") && resemblesGuest(s) {
		fix = "did you mean guest?"
	}
	p.report(s.name, severity, CodeSetting, "the unknown setting "+textfile.Quote(s.name), "a setting of cltab(5)", fix)
	p.markIgnored()
}

// reportIgnoredRule reports a line that resembles the setting word, if it names a cluster group, and returns
// whether it did. The daemon ignores the line and uses the rest of the table, because such a table may already be
// in use.
func (p *parser) reportIgnoredRule(s setting, word string) bool {
	left, right, _ := strings.Cut(s.value, "=")
	value := cmp.Or(strings.Join(namesIn(right), ","), "NAME")
	var lines []string
	for _, group := range p.groupsIn(left) {
		if p.inCluster[group] {
			lines = append(lines, ":::"+word+":"+group+"="+value)
		}
	}
	if lines == nil {
		return false
	}
	p.report("", cluster.SeverityError, CodePlacement,
		"a rule that clinit does not understand and ignores", ":::"+word+":GROUP=… for one group",
		"write "+strings.Join(lines, " and "))
	p.Findings[len(p.Findings)-1].Permissible = true
	p.markIgnored()
	return true
}

// nearestSetting returns the one of words that an unknown setting most resembles, or "".
func nearestSetting(s setting, words []string) string {
	name := letters(s.name)
	if name == "" { // one colon too many
		name, _, _ = strings.Cut(s.value, ":")
		name = letters(name)
	}
	// A name with the same first five letters counts, whatever follows.
	for _, word := range words {
		if strings.HasPrefix(name, word[:min(5, len(word))]) {
			return word
		}
	}
	return textfile.Nearest(name, words)
}

// letters returns the ASCII letters of a word in lower case. That drops characters which an editor may have added
// or changed.
func letters(word string) string {
	return strings.Map(func(r rune) rune {
		r = unicode.ToLower(r)
		if r < 'a' || r > 'z' {
			return -1
		}
		return r
	}, word)
}

// namesIn returns the names in a text, whatever separates them.
func namesIn(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_.@", r)
	})
}

// groupsIn returns the groups of the table that a text names.
func (p *parser) groupsIn(text string) []string {
	var found []string
	for _, word := range namesIn(text) {
		if p.groups[word] && !slices.Contains(found, word) {
			found = append(found, word)
		}
	}
	return found
}

// reportMissingGroup reports a name in the setting "cluster" or "service" that matches no group. It may be a typo
// for a group, which would then run on every node.
func (p *parser) reportMissingGroup(m missingGroup) {
	inCluster := func(group string) bool { return p.inCluster[group] }
	intended := slices.DeleteFunc(p.nearestGroups(m.group), inCluster)
	if len(intended) == 0 {
		p.reportUnknownTarget("group", m.group)
		return
	}
	var whole []string // the fix replaces the line, so it has to keep the line's other groups
	for name := range strings.SplitSeq(m.value, ",") {
		whole = append(whole, p.nearestGroups(name)...)
	}
	p.reportUnclear(m.name, "the unknown group "+textfile.Quote(m.group)+" in the setting "+m.name,
		strings.Join(intended, ","), intended, whole)
}

// nearestGroups returns the groups that a name in the setting "cluster" or "service" may be a typo for.
func (p *parser) nearestGroups(name string) []string {
	name = strings.Trim(name, blanks)
	if p.groups[name] {
		return []string{name}
	}
	intended := p.groupsIn(name)
	if len(intended) == 0 {
		var all []string
		for _, group := range p.table.Groups() {
			// Names that differ only in digits or punctuation, such as web1 and web2, are different groups and not a
			// typo.
			if !p.inCluster[group] && (letters(group) != letters(name) || strings.EqualFold(group, name)) {
				all = append(all, group)
			}
		}
		if near := textfile.Nearest(name, all); near != "" {
			intended = []string{near}
		}
	}
	return intended
}

// reportUnclear reports a typo, and keeps groups from starting. found and intended describe the typo and its
// correction. The fix suggests a line with the setting word and all the groups in whole.
func (p *parser) reportUnclear(word, found, intended string, groups, whole []string) {
	line := ":::" + word + ":" + strings.Join(whole, ",")
	p.report("", cluster.SeverityError, CodeUnclear, found, intended,
		"write "+line+"; until then group "+strings.Join(groups, ",")+" does not start")
	p.Findings[len(p.Findings)-1].Permissible = true
	for _, group := range groups {
		// Every user can read this text in the report, so it must not quote the faulty line.
		p.table.unclear[group] = fmt.Sprintf("%s:%d has a misspelt word: write %s", p.Name, p.Number, line)
		if word == "service" && p.table.Boot[group] == "" && p.table.Unclear(group) != "" {
			p.table.Boot[group] = ServiceLevel // so the status shows that it should run
		}
	}
}

// reportUnknownPartner reports a name in the setting "after" or "with" that matches no group. It never suggests
// partner, the group on the other side of the setting.
func (p *parser) reportUnknownPartner(name, partner string) {
	others := slices.DeleteFunc(p.table.Groups(), func(group string) bool { return group == partner })
	p.report(name, cluster.SeverityError, CodeSettingFor,
		"the unknown group "+textfile.Quote(name), "a group of the table",
		suggest("write %s", name, others, "write the name of a group"))
}

// suggest formats the candidate that is nearest to word. If none is near, it returns otherwise.
func suggest(format, word string, candidates []string, otherwise string) string {
	if near := textfile.Nearest(word, candidates); near != "" {
		return fmt.Sprintf(format, near)
	}
	return otherwise
}

// CodeNames reports a reference to a node or an interface that does not exist.
const CodeNames cluster.Code = "cltab-names"

// CheckNames warns about nodes and interfaces in the table that do not exist. If nodes or
// interfaces is nil, names of that kind are not checked.
func (t *Table) CheckNames(nodes, interfaces []string) conf.Findings {
	l := conf.Lines{Name: t.name}
	for _, s := range t.settings {
		l.Number = s.number
		_, value, _ := cutAssignment(s.value)
		switch {
		case (s.name == "prefer" || s.name == "only") && nodes != nil:
			list, _ := splitNames(value)
			for _, node := range list {
				reportUnknownName(&l, s, "node", node, nodes)
			}
		case s.name == "address" && interfaces != nil:
			if _, link, both := strings.Cut(value, "@"); both && !strings.Contains(link, ":") {
				reportUnknownName(&l, s, "interface", link, interfaces)
			}
		}
	}
	return l.Sorted()
}

// reportUnknownName warns if a name is not in all.
func reportUnknownName(l *conf.Lines, s setting, kind, name string, all []string) {
	if slices.Contains(all, name) {
		return
	}
	fix := suggest("did you mean %s?", name, all, "write one of "+strings.Join(all, ", "))
	l.Note(max(strings.LastIndex(s.line, name), 0)+1, cluster.SeverityWarning, CodeNames,
		fmt.Sprintf("the unknown %s %s", kind, textfile.Quote(name)),
		map[string]string{"node": "a node of the cluster", "interface": "an interface of this machine"}[kind], fix)
}

// checkBoot warns about a boot level that no line of its group has, because the group would not start.
func (p *parser) checkBoot() {
	for _, s := range p.table.settings {
		group, level, ok := cutAssignment(s.value)
		setsBootLevel := s.name == "boot" && ok && p.groups[group]
		if !setsBootLevel || level == "stop" {
			continue
		}
		var levels []string // the levels to suggest; nil if a line has the level at boot
		for _, l := range p.table.Group(group) {
			if l.Levels.Has(level) {
				levels = nil
				break
			}
			levels = append(levels, l.Levels.Names()...)
		}
		if levels == nil {
			continue
		}
		fix := suggest("did you mean %s?", level, levels, "write a level of the group")
		p.line, p.Number = s.line, s.number
		p.report(level, cluster.SeverityWarning, CodeLevels,
			fmt.Sprintf("the level %s at boot, which no line of group %s has",
				textfile.Quote(level), textfile.Quote(group)),
			"a level at which the group runs", fix)
	}
}
