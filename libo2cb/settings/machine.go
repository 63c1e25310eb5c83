// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/internal/recipient"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// Codes of findings about a machine rather than a single file.
const (
	CodeUnreadFile cluster.Code = "unread-file" // a second settings file that nothing reads
	CodeDisabled   cluster.Code = "disabled"    // nothing starts at boot
)

// LoadMachine reads the settings of the machine at root, and returns the path of the effective file
// (see [Path]). It returns the findings of [Load], and a warning if a second file exists and
// disagrees.
func LoadMachine(root string) (s *Settings, path string, findings Findings, err error) {
	if path, err = Path(root); err != nil {
		return nil, "", nil, err
	}
	if s, findings, err = Load(path); err != nil {
		return nil, path, nil, err
	}
	if other, _, against := unread(root, path, s); len(against) > 0 {
		// Debian's ocfs2-tools would create a removed file again, with old values.
		v := warning(CodeUnreadFile, fmt.Sprintf("%s is used, and %s, which says %s, is ignored", path, other, strings.Join(against, ", ")),
			"one settings file", fmt.Sprintf("move the values that you want into %s, then type: cp %[1]s %s", path, other))
		findings = append(slices.Clone(findings), v.At(other, 1, 1))
	}
	return s, path, findings, nil
}

// unread returns the settings file that is ignored in favour of path, or nil. against lists its assignments that
// contradict the settings in use. Variables that it does not set are not listed: ocfs2-tools writes only those it knows.
func unread(root, path string, used *Settings) (other string, second *Settings, against []string) {
	other = filepath.Join(root, defaultFile)
	if other == path {
		return "", nil, nil
	}
	text, err := read(other)
	if err != nil {
		return "", nil, nil
	}
	second, _ = Parse(other, text)
	r := &reader{}
	r.lines(string(Plain(text)))
	for _, name := range variables() {
		if _, set := r.counts(name); set && second.value(name) != used.value(name) {
			against = append(against, name+"="+textfile.Excerpt(second.value(name)))
		}
	}
	return other, second, against
}

// value returns what a variable comes to, which is the default where the file is silent.
func (s *Settings) value(variable string) string {
	switch variable {
	case Enabled:
		return strconv.FormatBool(s.Enabled)
	case Stack:
		return cmp.Or(s.Stack, usualStack)
	case BootCluster:
		return s.BootCluster
	case Node:
		return s.Node
	case KnownConnections:
		return s.KnownConnections
	case LockGroup:
		return s.LockGroup
	case Notify:
		return recipient.Redact(s.Notify)
	case StorageFencing:
		return strconv.FormatBool(s.StorageFencing)
	case FenceRestart:
		return strconv.FormatBool(s.FenceRestart)
	case IfDeclaredDead:
		return cmp.Or(s.IfDeclaredDead, Reset)
	case FenceAfter:
		return cmp.Or(s.FenceAfter, DefaultFenceAfter)
	}
	timing := s.Timing().Or(cluster.DefaultTiming())
	for _, setting := range cluster.TimingSettings() {
		if Variable(setting) == variable {
			return timing.Get(setting)
		}
	}
	return ""
}

// Disabled reports whether the settings of the machine at root start nothing at boot, and why.
// O2CB_ENABLED may be misspelt, have an unrecognized value, or be true in a file that is not read.
// Otherwise it is off on purpose, and the finding has [CodeDisabled].
func Disabled(root string) (why Finding, is bool, err error) {
	return missing(root, Enabled, func(s *Settings) bool { return s.Enabled }, func(path string, _ *Settings) Finding {
		return warning(CodeDisabled, Enabled+" is not true", "true", "o2cb_ctl service enable").At(path, lineOf(path, Enabled), 1)
	})
}

// Clusterless reports whether the settings of the machine at root name no cluster, and why.
// O2CB_BOOTCLUSTER may be misspelt, set in a file that is not read, or missing. The argument
// clusters lists the clusters in the configuration.
func Clusterless(root string, clusters []string) (why Finding, is bool, err error) {
	return missing(root, BootCluster, func(s *Settings) bool { return s.BootCluster != "" }, func(path string, s *Settings) Finding {
		return bootCluster(path, s, clusters)
	})
}

// missing returns why the machine below root has no value for a variable, and whether it has none.
// unwanted says it where nothing in the files explains it.
func missing(root, variable string, has func(*Settings) bool, unwanted func(path string, s *Settings) Finding) (why Finding, is bool, err error) {
	s, path, findings, err := LoadMachine(root)
	if err != nil || has(s) {
		return Finding{}, false, err
	}
	_, second, _ := unread(root, path, s)
	if why, found := explaining(findings, variable, second != nil && has(second)); found {
		return why, true, nil
	}
	return unwanted(path, s), true, nil
}

// explaining returns the finding that says why a variable is not what somebody wrote.
// elsewhere is that the file which is not read sets it.
func explaining(findings Findings, variable string, elsewhere bool) (Finding, bool) {
	i := slices.IndexFunc(findings, func(f Finding) bool {
		return f.Code == CodeUnknownVariable && f.Meant == variable ||
			f.Code == CodeBoolean && variable == Enabled ||
			f.Code == CodeUnreadFile && elsewhere
	})
	if i < 0 {
		return Finding{}, false
	}
	return findings[i], true
}

// lineOf returns the line of a settings file that sets a variable, 1 when none does.
func lineOf(path, variable string) int {
	text, err := read(path)
	if err != nil {
		return 1
	}
	r := &reader{}
	r.lines(string(Plain(text)))
	if a, set := r.counts(variable); set {
		return a.line
	}
	return 1
}
