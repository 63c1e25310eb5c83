// SPDX-License-Identifier: Apache-2.0

package clform

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/libo2cb/fencefile"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// compare describes the files of a node that differ, and those that will stay different.
func (t *target) compare(here build.Config, verbose bool) {
	say := func(format string, args ...any) {
		fmt.Fprintf(&t.compared, "%s: %s\n", t.Name, fmt.Sprintf(format, args...))
	}
	there := t.there
	for _, d := range here.Differences(there, t.Name) {
		t.differs = true
		say("%s differs", d.Name)
		if slices.Contains(privateFiles(here), d.Name) {
			say("%s is private here, so the copy will be private too", d.Name)
		}
		if verbose {
			t.compared.WriteString(d.Diff)
		}
	}
	for _, name := range here.Fence.Changes(there.Fence) {
		if _, found := here.Fence.Files[name]; !found {
			say("%s does not exist here, so it will be removed there", path.Join(fencefile.Dir, name))
		}
	}
	for _, newer := range []struct {
		name, reason string
		ignored      bool
	}{
		{settings.StorageFencing, "has no storage fencing", here.StorageFencing == "true" && there.StorageFencing == ""},
		{fencefile.Dir, "cannot switch nodes off", len(here.Fence.Files) > 0 && there.Fence == nil},
		{settings.Notify, "sends no messages", here.Notifies() && there.Notify == ""},
		{"/etc/hanfs", "ignores the files of NFS packages", len(here.Packages()) > 0 && there.NFS == nil},
		{"the XML in /etc", "ignores the definitions of guests", len(here.Definitions()) > 0 && there.Guests == nil},
	} {
		if newer.ignored {
			say("its older o2cb %s, so %s is not copied; upgrade it, and run clbuild again", newer.reason, newer.name)
		}
	}
	if there.Fence != nil && len(there.Fence.Files) > 0 && !here.Fence.Exists {
		say("it has %s, which this node lacks; to get the files, run clbuild there", fencefile.Dir)
	}
	if there.Notifies() && !here.Notifies() {
		say("it keeps its %s, which this node lacks; to get it, run clbuild there", settings.Notify)
	}
	for _, name := range slices.Sorted(maps.Keys(there.Packages())) {
		if _, found := (*here.NFS)[name]; !found {
			say("/etc/hanfs/%s.conf does not exist here, and stays there; copy it to this node, or remove it there when the package has stopped", name)
		}
	}
}
