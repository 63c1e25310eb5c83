// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/watch"
)

// Needs returns the volumes and addresses of the cluster groups. It leaves out the mount points of a group that mounts
// file systems before its tests, because its stop lines must be able to unmount them.
func Needs(table *cltab.Table) map[string]watch.Needs {
	all := make(map[string]watch.Needs)
	for _, name := range table.Cluster {
		var n watch.Needs
		for _, l := range table.Group(name) {
			prefix, link := l.Address()
			switch nfs := startsPackage().FindStringSubmatch(l.Command); {
			case l.Mode == cltab.Off:
				// A disabled line needs nothing.
			case l.Tag == cltab.VolumesTag:
				n.AllVolumes = true
			case l.MountPoint() != "" && !mountsFileSystem(table, name, true):
				n.MountPoints = append(n.MountPoints, l.MountPoint())
			case prefix != "":
				n.Addresses = append(n.Addresses, strings.TrimSuffix(prefix+"@"+link, "@"))
			case nfs != nil:
				n.Packages = append(n.Packages, nfs[1])
			}
		}
		all[name] = n
	}
	return all
}
