// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

const digits = "0123456789"

// loneLevels warns of a level that only one line of a group has, if it resembles a known level, or if the line has
// no known level and so is left out when the group starts. The other lines would run without it, as on an empty mount point.
func loneLevels(lines []cltab.Line, boot string) (findings conf.Findings) {
	if boot == group.StopLevel {
		boot = ""
	}
	usual := cmp.Or(boot, cltab.ServiceLevel)
	known, seen := []string{usual, cltab.ServiceLevel, group.StopLevel, group.TestLevel}, make(map[string]bool)
	for _, l := range lines {
		for _, level := range words(l.Levels) {
			if seen[level] && !slices.Contains(known, level) {
				known = append(known, level)
			}
			seen[level] = true
		}
	}
	atUsual := func(l cltab.Line) bool { return l.Levels.Has(usual) }
	for i, l := range lines {
		precedes := slices.ContainsFunc(lines[i+1:], atUsual)
		starts := precedes || boot != "" && slices.ContainsFunc(lines, atUsual) // a group that is started by hand may have one line for each task
		for _, level := range words(l.Levels) {
			if l.Mode == cltab.Off || slices.Contains(known, level) {
				continue
			}
			meant, code := misspelt(level, known), cltab.CodeLevels
			if meant == "" && starts && l.Mode != cltab.Test && !slices.ContainsFunc(known, l.Levels.Has) {
				if meant = usual; !precedes || l.Mode != cltab.Wait && l.Agent() == "" { // such as a page for maintenance
					code = cltab.CodeLoneLevel
				}
			}
			if meant != "" {
				findings = append(findings, warning(l, code, fmt.Sprintf("the level %s, which no other line of group %s has", textfile.Quote(level), l.Group),
					"a level of the group", fmt.Sprintf("write %s instead; if the level is right, confirm it with the line %s:level-%s:%[3]s,:off:", meant, l.Group, level)))
			}
		}
	}
	return findings
}

// words returns the levels of a column that are words. Numbers and pairs of letters are the style of Cluster::Init,
// in which each character is a level.
func words(levels cltab.Levels) []string {
	names := levels.Names()
	if !strings.Contains(string(levels), ",") && len(names) > 0 {
		names = names[:1]
	}
	return slices.DeleteFunc(names, func(name string) bool {
		return len(name) < 3 && name == string(levels) || strings.Trim(name, digits) == ""
	})
}

// misspelt returns the known level that a level resembles, or "". run2 and restart are other words than run and start.
func misspelt(level string, known []string) string {
	near := textfile.Nearest(level, known)
	if strings.Trim(level, digits) == strings.Trim(near, digits) || level == "re"+near {
		return ""
	}
	return near
}
