// SPDX-License-Identifier: Apache-2.0

package service

import (
	"cmp"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/localdata"
)

// heading is the first line of a new table. It also replaces a table that has lost its last line, because an empty
// file is never copied to other nodes.
const heading = "# The groups of clinit: see cltab(5). After an edit, type clbuild.\n"

// Split returns the lines of a table that belong to a group, and the table without them. Comments and all other lines
// stay as they are. A setting that lists several groups loses only this one.
func Split(table, group string) (own []string, rest string) {
	var b strings.Builder
	for line := range strings.Lines(table) {
		kept, belongs := without(line, group)
		if belongs {
			own = append(own, strings.TrimSpace(line))
		}
		b.WriteString(kept)
	}
	rest = b.String()
	if strings.TrimSpace(rest) == "" && len(own) > 0 {
		rest = heading
	}
	return own, rest
}

// without returns what remains of a line without a group, and reports whether the line names the group.
func without(line, group string) (kept string, belongs bool) {
	text := strings.TrimSpace(line)
	setting, isSetting := strings.CutPrefix(text, ":::")
	if !isSetting {
		if first, _, _ := strings.Cut(text, ":"); strings.TrimSpace(first) == group && !strings.HasPrefix(text, "#") {
			return "", true
		}
		return line, false
	}
	name, value, _ := strings.Cut(setting, ":")
	value = cltab.CutComment(value)
	minGroups := 1 // a setting with fewer remaining groups is removed
	switch strings.ToLower(strings.TrimSpace(name)) {
	case "socket", "clstat", "log", "hook": // these settings name no group
		return line, false
	case "conflicts":
		minGroups = 2
	case "cluster", "service":
		// The whole value is a list of groups.
	default: // GROUP=VALUE or GROUP/TAG=VALUE
		value, _, _ = strings.Cut(value, "=")
		value, _, _ = strings.Cut(value, "/")
	}
	groups := strings.Split(value, ",")
	others := slices.DeleteFunc(slices.Clone(groups), func(one string) bool { return strings.TrimSpace(one) == group })
	switch {
	case len(others) == len(groups):
		return line, false
	case len(others) < minGroups:
		return "", true
	}
	at := strings.Index(line, ":::") + len(":::"+name+":")
	return line[:at] + strings.Join(others, ",") + line[at+len(value):], true
}

// Append adds lines to a table.
func Append(table string, lines []string) string {
	if len(lines) == 0 {
		return table
	}
	return strings.TrimSuffix(cmp.Or(table, heading), "\n") + "\n" + strings.Join(lines, "\n") + "\n"
}

// Entries returns the lines of a table without comments, empty lines and extra spaces.
func Entries(table string) (all []string) {
	for line := range strings.Lines(table) {
		if words := strings.Fields(line); len(words) > 0 && !strings.HasPrefix(words[0], "#") {
			all = append(all, strings.Join(words, " "))
		}
	}
	return all
}

// Missing returns the wanted lines that are not among own, the present lines of a group. ok reports whether they may
// be appended. An existing group may only gain settings and disposable folders, and only if all its present lines are
// wanted.
func Missing(own, wanted []string) (missing []string, ok bool) {
	missing = slices.DeleteFunc(slices.Clone(wanted), func(line string) bool { return slices.Contains(own, line) })
	if len(own) == 0 || len(missing) == 0 {
		return missing, true
	}
	changed := slices.ContainsFunc(own, func(line string) bool { return !slices.Contains(wanted, line) })
	return missing, !changed && !slices.ContainsFunc(missing, func(line string) bool {
		table, _ := cltab.Parse(cltab.DefaultPath, line)
		return !strings.HasPrefix(line, ":::") && !slices.ContainsFunc(table.Lines, localdata.IsConfirmation)
	})
}
