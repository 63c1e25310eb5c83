// SPDX-License-Identifier: Apache-2.0

package localdata

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
)

// This file reads from the units of a group where their data is. That also finds files that are open only briefly.

// isService reports whether a line is a part of its group's service.
func isService(l cltab.Line) bool {
	return l.Mode != cltab.Off && l.Mode != cltab.Check && l.Mode != cltab.Test
}

// serviceUnit returns the service that a line with a unit runs. It returns false for the job of a timer, such as a
// backup, which would lower the verdict only while it happens to run.
func (f *Finder) serviceUnit(l cltab.Line) (name string, ok bool) {
	isTimer := func(name string) bool { return filepath.Ext(name) == ".timer" }
	if l.Unit() == "" || slices.ContainsFunc(unitfile.Read(f.root, l.Unit()).Triggers(), isTimer) {
		return "", false
	}
	return strings.Replace(l.Unit(), ".socket", ".service", 1), true
}

// stateDirectories returns the local folders with data that the units of some lines name in StateDirectory=.
func (f *Finder) stateDirectories(lines []cltab.Line) (folders []string) {
	for _, l := range lines {
		name, ok := f.serviceUnit(l)
		if !ok || !isService(l) {
			continue
		}
		u := unitfile.Read(f.root, name)
		for _, word := range u.Words("Service.StateDirectory") {
			relative, _, _ := strings.Cut(word, ":") // a link to it may follow
			folder := f.resolve(f.bindSource(u, filepath.Join("/var/lib", relative)))
			if f.isLocal(folder) && hasData(f.path(folder)) {
				folders = append(folders, folder)
			}
		}
	}
	return folders
}

// bindSource returns the folder that a unit sees at a path, if its BindPaths= put another one there.
func (f *Finder) bindSource(u unitfile.Unit, path string) string {
	// With DynamicUser=, the path is a link into /var/lib/private.
	names := []string{path, f.resolve(path)}
	for _, word := range slices.Backward(u.Words("Service.BindPaths")) {
		fields := strings.Split(strings.TrimPrefix(word, "-"), ":")
		if len(fields) < 2 {
			continue // it binds a folder to itself
		}
		source, target := fields[0], filepath.Clean(fields[1])
		for _, name := range names {
			if procfs.Within(name, target) {
				return filepath.Join(source, strings.TrimPrefix(name, target))
			}
		}
	}
	return path
}
