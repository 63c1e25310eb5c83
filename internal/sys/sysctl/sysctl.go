// SPDX-License-Identifier: Apache-2.0

// Package sysctl finds where a kernel parameter is configured, and knows the values that a node needs.
package sysctl

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
)

// File has the parameters for a node without this program, and the fixes of doctor. Its number is low, so that the administrator's files override it.
const File = "/etc/sysctl.d/20-o2cb.conf"

// runtimeFile is written by [Pin]. It sorts before all other files, so that they override it. It needs another name
// than File, because tuned lets a file in /run hide the one in /etc.
const runtimeFile = "/run/sysctl.d/00-o2cb.conf"

const commandLine = "/proc/cmdline"

// Path returns the file of a parameter in /proc.
func Path(root, name string) string {
	return filepath.Join(root, "/proc/sys", strings.ReplaceAll(name, ".", "/"))
}

// Source returns the last file that sets a parameter at boot, or "" if there is none. It reads the
// kernel's command line and the files of sysctl.d(5).
func Source(root, name string) string {
	file, _ := lookup(root, name)
	return file
}

// lookup returns the result of Source. For a file of sysctl.d(5) it also returns the value, with single spaces.
func lookup(root, name string) (file, value string) {
	// A name in these files may be a glob pattern, and may use slashes in place of dots.
	matches := func(pattern string) bool {
		matched, _ := filepath.Match(Path("", pattern), Path("", name))
		return matched
	}
	for _, file := range slices.Backward(bootFiles(root)) {
		text, _ := smallfile.Read(filepath.Join(root, file))
		for _, line := range slices.Backward(strings.Split(text, "\n")) { // a comment matches no name
			if pattern, value, _ := strings.Cut(line, "="); matches(strings.Trim(pattern, "- \t\r")) {
				return file, strings.Join(strings.Fields(value), " ")
			}
		}
	}
	text, _ := smallfile.Read(filepath.Join(root, commandLine))
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, "-", "_")) {
		option, _, _ := strings.Cut(word, "=")
		if option == "panic" { // oops=panic shows in the running value
			option = "sysctl.kernel.panic"
		}
		if pattern, is := strings.CutPrefix(option, "sysctl."); is && matches(pattern) {
			return commandLine, ""
		}
	}
	return "", ""
}

// bootFiles returns the files in the order in which a boot applies them.
func bootFiles(root string) (files []string) {
	folders := map[string]string{}
	for _, parent := range []string{"/lib", "/usr/lib", "/usr/local/lib", "/run", "/etc"} { // a later file hides one of the same name
		found, _ := filepath.Glob(filepath.Join(root, parent, "sysctl.d/*.conf"))
		for _, file := range found {
			folders[filepath.Base(file)] = parent + "/sysctl.d/"
		}
	}
	for _, name := range slices.Sorted(maps.Keys(folders)) {
		// Our own values must not pass for the administrator's choice.
		if file := folders[name] + name; file != runtimeFile {
			files = append(files, file)
		}
	}
	if unitfile.HasSystemd(root) {
		return files // systemd reads sysctl.conf only if one of them links to it
	}
	return append(files, "/etc/sysctl.conf")
}

// Command returns a shell command that sets a parameter now and for each boot.
func Command(root, name, value string) string {
	setting := name + "=" + value
	if strings.Contains(value, " ") {
		setting = "'" + setting + "'"
	}
	file := File
	switch source := Source(root, name); {
	case strings.HasPrefix(source, "/etc/"):
		file = source
	case source != "" && source != commandLine: // a package owns it, so use a name that sorts after it
		file = "/etc/sysctl.d/" + strings.TrimSuffix(filepath.Base(source), ".conf") + "_o2cb.conf"
	}
	// If the file does not end with a line break, add one first.
	if text, _ := os.ReadFile(filepath.Join(root, file)); len(text) > 0 && text[len(text)-1] != '\n' {
		return "(echo; echo " + setting + ") >>" + shellword.Quote(file) + " && sysctl -w " + setting
	}
	return "echo " + setting + " >>" + shellword.Quote(file) + " && sysctl -w " + setting
}
