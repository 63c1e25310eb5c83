// SPDX-License-Identifier: Apache-2.0

package unitfile

import (
	"os"
	"path/filepath"
	"slices"
)

// Static reports whether the unit has a file, but enabling it would not make it start.
func (u Unit) Static() bool {
	return u.exists() && len(u.names("Install.WantedBy", "Install.RequiredBy", "Install.UpheldBy")) == 0
}

// Enabled reports whether a link in ConfigDir makes another unit start this one.
func (u Unit) Enabled() bool {
	dir := filepath.Join(u.root, ConfigDir)
	entries, _ := os.ReadDir(dir) // without it nothing is enabled
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		_, err := os.Lstat(filepath.Join(dir, e.Name(), u.Name))
		return err == nil && slices.Contains([]string{".wants", ".requires", ".upholds"}, filepath.Ext(e.Name()))
	})
}

// Aliases returns the names that the unit gets when it is enabled.
func (u Unit) Aliases() (aliases []string) {
	_, instance := split(u.Name)
	for _, alias := range u.names("Install.Alias") {
		// The alias of a template, such as a@.service, gets this unit's instance.
		if prefix, _ := split(alias); stem(alias) == prefix+"@" {
			alias = stem(alias) + instance + filepath.Ext(alias)
		}
		if alias != u.Name && filepath.Ext(alias) == filepath.Ext(u.Name) {
			aliases = append(aliases, alias)
		}
	}
	return aliases
}

// Triggers returns the sockets, timers and paths that start this service. It considers those that the service
// names. It considers those with the same name only if the service cannot be enabled itself, because mariadb.socket
// and ssh.socket, for example, are optional.
func (u Unit) Triggers() []string {
	candidates := u.names("Unit.After", "Unit.Wants", "Unit.Requires",
		"Unit.BindsTo", "Service.Sockets", "Install.Also")
	if u.Static() {
		for _, suffix := range triggerTypes() {
			candidates = append(candidates, stem(u.Name)+suffix)
		}
	}
	slices.Sort(candidates)
	return slices.DeleteFunc(slices.Compact(candidates), func(name string) bool {
		return !slices.Contains(triggerTypes(), filepath.Ext(name)) || Read(u.root, name).Activates() != u.Name
	})
}

func triggerTypes() []string { return []string{".socket", ".timer", ".path"} }

// Activates returns the one unit that a trigger starts. It returns "" for a missing trigger, and for a socket that
// starts an instance for each connection.
func (u Unit) Activates() string {
	if !u.exists() || u.IsTrue("Socket.Accept") {
		return ""
	}
	if named := u.names("Socket.Service", "Timer.Unit", "Path.Unit"); len(named) > 0 {
		return named[len(named)-1]
	}
	return stem(u.Name) + ".service"
}

// Companions returns the units that start at boot only because Also= enables them together with this one. Its
// triggers are not among them.
func (u Unit) Companions() []string {
	others := append(u.names("Unit.Wants", "Unit.Requires", "Unit.BindsTo"), u.Triggers()...)
	return slices.DeleteFunc(u.names("Install.Also"), func(name string) bool {
		companion := Read(u.root, name)
		prefix, _ := split(name)
		isTemplate := stem(name) == prefix+"@"
		if name == u.Name || isTemplate || slices.Contains(others, name) {
			return true
		}
		return !companion.exists() || companion.Static()
	})
}

// PulledIn returns the units that this one wants or requires, by a setting or by a link.
func (u Unit) PulledIn() []string {
	names := u.names("Unit.Wants", "Unit.Requires", "Unit.BindsTo")
	for _, dir := range searchPath() {
		for _, suffix := range []string{".wants", ".requires"} {
			entries, _ := os.ReadDir(filepath.Join(u.root, dir, u.Name+suffix)) // most units have none
			for _, e := range entries {
				names = append(names, e.Name())
			}
		}
	}
	return names
}
