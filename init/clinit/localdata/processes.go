// SPDX-License-Identifier: Apache-2.0

package localdata

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/process"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// This file finds the processes of a group by their cgroups, and the local files that they use.

// maxProcesses limits the work for a group. A server's workers all use the same folders.
const maxProcesses = 64

// pathsInUse returns the local files and working directories of the groups' processes, by group. It omits those in
// disposable folders.
func (f *Finder) pathsInUse(ctx context.Context, table *cltab.Table, groups []string) map[string][]string {
	owners := f.cgroupOwners(table, groups)
	if len(owners) == 0 || len(f.local) == 0 {
		return nil
	}
	all := make(map[string][]string)
	count := make(map[string]int)
	_ = f.proc.Programs(ctx, func(p procfs.Program) { // after an error, the result has what was found
		cgroups, _ := smallfile.Read(p.Dir + "/cgroup")
		group := ownerOf(cgroups, owners)
		if group == "" || count[group] >= maxProcesses {
			return
		}
		count[group]++
		if paths := Unconfirmed(table, group, f.pathsOf(p)); len(paths) > 0 {
			all[group] = append(all[group], paths...)
		}
	})
	return all
}

// cgroupOwners returns the groups by the names of their cgroups: NAME.service for a unit, and lines/GROUP.TAG. for the
// runs of a command.
func (f *Finder) cgroupOwners(table *cltab.Table, groups []string) map[string]string {
	owners := make(map[string]string)
	for _, l := range table.Lines {
		switch {
		case !slices.Contains(groups, l.Group), !isService(l):
			// The line belongs to another group, or only checks the service.
		case l.GuestAction() != "", filepath.Base(l.Program()) == "hanfs":
			// Guests and NFS packages have their own checks of their storage.
		case l.Unit() == "":
			run := process.ID{Group: l.Group, Tag: l.Tag}
			owners["lines/"+withoutNumber(run.String())] = l.Group
		default:
			if name, ok := f.serviceUnit(l); ok {
				owners[name] = l.Group
			}
		}
	}
	return owners
}

func withoutNumber(run string) string { return strings.TrimRight(run, "0123456789") }

// ownerOf returns the group of a process, or "". cgroups is the text of /proc/PID/cgroup.
func ownerOf(cgroups string, owners map[string]string) string {
	for line := range strings.Lines(cgroups) {
		_, path, _ := strings.Cut(strings.TrimSpace(line), ":/")
		// Only the first name below the slices counts. A user or a container chooses the names below that.
		names := strings.Split(path, "/")
		for len(names) > 1 && strings.HasSuffix(names[0], ".slice") {
			names = names[1:]
		}
		name := names[0]
		if (name == "clinit" || name == "clinit.service") && len(names) >= 3 {
			name = names[1] + "/" + withoutNumber(names[2])
		}
		if group := owners[name]; group != "" {
			return group
		}
	}
	return ""
}

// pathsOf returns the local data files that a process has open for writing, and its working directory if that has
// data. It touches only files on local disks, because a volume may hang.
func (f *Finder) pathsOf(p procfs.Program) (paths []string) {
	// A unit can have its own mount namespace, in which the mounts have other IDs.
	mounts, _ := f.proc.MountsOf(p.PID)
	isLocal := func(id int) bool {
		return slices.ContainsFunc(mounts, func(m procfs.Mount) bool { return m.ID == id && f.local[m.Device] })
	}
	stdout, _ := os.Readlink(p.Dir + "/fd/1")
	stderr, _ := os.Readlink(p.Dir + "/fd/2")
	mayBeData := func(path string) bool {
		return path != stdout && path != stderr && !isScratch(path) && !strings.HasSuffix(path, " (deleted)")
	}
	p.DescriptorsTo(mayBeData, func(d procfs.Descriptor) {
		// Some databases name their journal like a log, but they also read it.
		access := d.Info.Flags & syscall.O_ACCMODE
		if access == syscall.O_RDONLY || access == syscall.O_WRONLY && isLog(d.Path) || !isLocal(d.Mount) {
			return
		}
		if info, err := os.Stat(d.Link); err == nil && info.Mode().IsRegular() && info.Size() > 0 { // an empty one is a lock
			paths = append(paths, d.Path)
		}
	})

	// Redis and PostgreSQL keep few files open, but work in their data directory. A chroot, as of HAProxy, has no data.
	cwd, _ := os.Readlink(p.Dir + "/cwd")
	root, _ := os.Readlink(p.Dir + "/root")
	if strings.HasPrefix(cwd, "/var/lib/") && cwd != root && !isScratch(cwd+"/") {
		if id, err := procfs.MountOf(p.Dir + "/cwd"); err == nil && isLocal(id) && hasData(p.Dir+"/cwd") {
			paths = append(paths, cwd)
		}
	}
	return paths
}
