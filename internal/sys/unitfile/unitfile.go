// SPDX-License-Identifier: Apache-2.0

// Package unitfile reads the files of systemd units. A generator cannot ask systemd, and systemd does not report
// the section [Install] at all. Units that other generators write are not found.
package unitfile

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// ConfigDir has the administrator's units, and the links of the enabled ones.
const ConfigDir = "/etc/systemd/system"

// searchPath returns the directories of units, in the order of their precedence.
func searchPath() []string {
	return []string{ConfigDir, "/run/systemd/system", "/usr/local/lib/systemd/system",
		"/usr/lib/systemd/system", "/lib/systemd/system"}
}

// Unit holds the settings of a unit's file and drop-ins.
type Unit struct {
	Name string
	Path string // its file or that of its template; empty if there is none
	// Incomplete reports that the caller may not read one of its files.
	Incomplete bool

	root  string
	words map[string][]string // the words of all assignments, by "Section.Key"
	last  map[string]Setting  // the last assignment, by "Section.Key"
	all   map[string][]string // the values of all assignments, by "Section.Key"
}

// Read reads a unit below root. A missing or masked unit has no settings.
func Read(root, name string) Unit { return read(root, name, searchPath(), false) }

// ReadGenerated is like Read, but also reads the drop-ins of a unit that has no file, such as a mount of fstab, and those
// for all units of its type.
func ReadGenerated(root, name string) Unit { return read(root, name, searchPath(), true) }

// ReadManager reads the settings of systemd itself.
func ReadManager(root string) Unit {
	return read(root, "system.conf", []string{"/etc/systemd", "/run/systemd", "/usr/lib/systemd"}, true)
}

// Names returns the units with a suffix, such as ".mount", that have a file.
func Names(root, suffix string) (names []string) {
	for _, dir := range searchPath() {
		entries, _ := os.ReadDir(filepath.Join(root, dir))
		for _, e := range entries {
			if filepath.Ext(e.Name()) == suffix {
				names = append(names, e.Name())
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Setting is one assignment.
type Setting struct{ Value, File string }

// Last returns the last assignment of a setting, such as "Mount.Type". It returns the zero value if the setting is unset.
func (u Unit) Last(key string) Setting { return u.last[key] }

// All returns the values of all assignments of a list, such as "Service.ExecStart".
func (u Unit) All(key string) []string { return slices.Clone(u.all[key]) }

// Words returns the words of all assignments of a list, such as "Service.Environment", without double quotes.
func (u Unit) Words(key string) []string { return slices.Clone(u.words[key]) }

// read reads a unit from dirs, which are in the order of their precedence. For generated, see ReadGenerated.
func read(root, name string, dirs []string, generated bool) Unit {
	u := Unit{Name: name, root: root, words: make(map[string][]string), last: make(map[string]Setting)}
	u.all = make(map[string][]string)
	// Look under the unit's own name, then that of its template, and then that of its type, as in mount.d.
	names := []string{name}
	if prefix, instance := split(name); instance != "" {
		names = append(names, prefix+"@"+filepath.Ext(name))
	}
	if generated {
		names = append(names, strings.TrimPrefix(filepath.Ext(name), "."))
	}
	// Of several drop-ins with one file name, only the first counts.
	dropIns := make(map[string]string)
	for _, name := range names {
		for _, dir := range dirs {
			path := filepath.Join(dir, name)
			if _, err := os.Lstat(filepath.Join(root, path)); err == nil && u.Path == "" {
				u.Path = path
			}
			entries, err := os.ReadDir(filepath.Join(root, path+".d")) // most units have none
			u.Incomplete = u.Incomplete || errors.Is(err, fs.ErrPermission)
			for _, e := range entries {
				if filepath.Ext(e.Name()) == ".conf" && dropIns[e.Name()] == "" {
					dropIns[e.Name()] = filepath.Join(path+".d", e.Name())
				}
			}
		}
	}
	u.parse(u.Path)
	if u.exists() || generated {
		for _, name := range slices.Sorted(maps.Keys(dropIns)) {
			u.parse(dropIns[name])
		}
	}
	return u
}

// exists reports whether the unit's files have any setting.
func (u Unit) exists() bool { return len(u.words) > 0 }

// stem returns the name of a unit without its type.
func stem(name string) string { return strings.TrimSuffix(name, filepath.Ext(name)) }

// split returns the parts of a name such as prefix@instance.service. The instance is "" if there is none.
func split(name string) (prefix, instance string) {
	prefix, instance, _ = strings.Cut(stem(name), "@")
	return prefix, instance
}

// parse adds the settings of a file. Like systemd, it skips lines that it does not understand: see systemd.syntax(7).
func (u *Unit) parse(path string) {
	text, err := os.ReadFile(filepath.Join(u.root, path)) // systemd reports an unreadable unit
	u.Incomplete = u.Incomplete || errors.Is(err, fs.ErrPermission)
	prefix, instance := split(u.Name)
	expand := strings.NewReplacer("%i", instance, "%p", prefix, "%n", u.Name, "%N", stem(u.Name), `"`, "")
	section, pending := "", ""
	for line := range strings.Lines(strings.TrimPrefix(string(text), "\ufeff")) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";") {
			continue
		}
		if start, continues := strings.CutSuffix(line, `\`); continues {
			pending += start + " "
			continue
		}
		line, pending = pending+line, ""
		key, value, isSetting := strings.Cut(line, "=")
		switch key = section + "." + strings.TrimSpace(key); {
		case strings.HasPrefix(line, "["):
			section = strings.Trim(line, "[]")
		case isSetting && value == "": // an empty assignment resets the setting
			u.words[key], u.last[key] = nil, Setting{}
			u.all[key] = nil
		case isSetting:
			u.last[key] = Setting{strings.TrimSpace(value), path}
			u.all[key] = append(u.all[key], strings.TrimSpace(value))
			u.words[key] = append(u.words[key], strings.Fields(expand.Replace(value))...)
		}
	}
}

// names returns the unit names in some settings. It omits paths, and names with a specifier that parse does not
// expand.
func (u Unit) names(keys ...string) (all []string) {
	for _, key := range keys {
		all = append(all, u.words[key]...)
	}
	return slices.DeleteFunc(all, func(name string) bool { return strings.ContainsAny(name, "/%") })
}

// IsTrue reports whether a boolean setting, such as "Socket.Accept", is on.
func (u Unit) IsTrue(key string) bool {
	words := u.words[key]
	return len(words) > 0 &&
		slices.Contains([]string{"1", "yes", "y", "true", "t", "on"}, strings.ToLower(words[len(words)-1]))
}
