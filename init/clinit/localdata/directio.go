// SPDX-License-Identifier: Apache-2.0

package localdata

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"syscall"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/innodb"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// DirectIO returns those of some groups whose MariaDB or MySQL writes to an OCFS2 volume with direct I/O. containers has
// the groups by the IDs of their containers.
func (f *Finder) DirectIO(ctx context.Context, table *cltab.Table, groups []string, containers map[string]string) (found []string) {
	owners := f.cgroupOwners(table, groups)
	_ = f.proc.Programs(ctx, func(p procfs.Program) { // after an error, the result has what was found
		if name, _ := smallfile.Read(p.Dir + "/comm"); !innodb.IsServer(name) || !f.writesDirectly(p) {
			return
		}
		cgroups, _ := smallfile.Read(p.Dir + "/cgroup")
		found = append(found, ownerOf(cgroups, owners))
		for id, group := range containers {
			if strings.Contains(cgroups, id) {
				found = append(found, group)
			}
		}
		// The agent starts its server in a login session, which can have its own cgroup.
		arguments, _ := smallfile.Read(p.Dir + "/cmdline")
		for _, l := range table.Lines {
			if l.Agent() == innodb.Agent && slices.Contains(strings.Split(arguments, "\x00"), "--datadir="+agentDataDir(l)) {
				found = append(found, l.Group)
			}
		}
	})
	return slices.DeleteFunc(slices.Clone(groups), func(group string) bool { return !slices.Contains(found, group) })
}

// agentDataDir returns the data directory of a line with the agent mysql.
func agentDataDir(l cltab.Line) string {
	for _, word := range l.Own() {
		if escaped, is := strings.CutPrefix(word, "datadir="); is {
			dir, _ := url.QueryUnescape(escaped) // cltab has escaped it
			return dir
		}
	}
	return "/var/lib/mysql"
}

func (f *Finder) writesDirectly(p procfs.Program) (found bool) {
	mounts, _ := f.proc.MountsOf(p.PID)
	p.Descriptors(func(d procfs.Descriptor) {
		direct := d.Info.Flags&syscall.O_DIRECT != 0 && d.Info.Flags&syscall.O_ACCMODE != syscall.O_RDONLY
		isVolume := func(m procfs.Mount) bool { return m.ID == d.Mount && m.Type == "ocfs2" }
		found = found || direct && slices.ContainsFunc(mounts, isVolume)
	})
	return found
}
