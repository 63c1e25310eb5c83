// SPDX-License-Identifier: Apache-2.0

// Package localdata finds the folders in which a cluster group keeps data that a failover would leave behind.
//
// It reports only evidence, because a false alarm lowers the verdict: a file that the group keeps open for writing,
// its working directory below /var/lib, the state directory of its unit, a Docker volume, or the configured folder of a
// database. A local disk is one that the machine mounts at boot. A folder is disposable if the table confirms that its
// data may be lost.
package localdata

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// Tag is the tag of a line that names a disposable folder. Further lines have the tags disposable-2 and so on.
const Tag = "disposable"

// Levels and the mode off make a confirmation a line that never runs, and that all releases accept. A new setting
// would lower the verdict on a node with an older release.
const Levels = "run,"

// Confirmation returns a line for the table that makes a folder of a group disposable. Its tag is not in use yet.
func Confirmation(table *cltab.Table, group, folder string) string {
	tag := Tag
	for n := 2; slices.ContainsFunc(table.Group(group), func(l cltab.Line) bool { return l.Tag == tag }); n++ {
		tag = Tag + "-" + strconv.Itoa(n)
	}
	return cltab.Line{Group: group, Tag: tag, Levels: Levels, Mode: cltab.Off, Command: lastingName(folder)}.String()
}

var anonymousVolume = lazy.Regexp(`/volumes/[0-9a-f]{64}(?:/.*)?$`)

// lastingName returns the name by which a path is confirmed. An anonymous volume of Docker gets a new random name with
// each new container, so all of them have one name here.
func lastingName(path string) string {
	return anonymousVolume().ReplaceAllString(path, "/volumes/ANONYMOUS")
}

// IsConfirmation reports whether a line names a disposable folder.
func IsConfirmation(l cltab.Line) bool {
	return l.Mode == cltab.Off && strings.HasPrefix(l.Tag, Tag) && filepath.IsAbs(l.Command)
}

// Unconfirmed returns the paths that are not within a disposable folder of a group.
func Unconfirmed(table *cltab.Table, group string, paths []string) []string {
	paths = slices.Clone(paths)
	for _, l := range table.Lines {
		if l.Group == group && IsConfirmation(l) {
			folder := filepath.Clean(cltab.CutComment(l.Command))
			paths = slices.DeleteFunc(paths, func(path string) bool {
				return procfs.Within(path, folder) || lastingName(path) == folder
			})
		}
	}
	return paths
}

// Finder looks at one machine.
type Finder struct {
	root   string
	run    Runner
	proc   procfs.FS
	mounts []procfs.Mount
	local  map[string]bool // the devices of the local disks
}

// Runner runs a program, and returns its standard output.
type Runner func(ctx context.Context, words ...string) (string, error)

// New returns a Finder for the machine below root.
func New(root string, run Runner) *Finder {
	f := &Finder{root: root, run: run, proc: procfs.New(root), local: make(map[string]bool)}
	f.mounts, _ = f.proc.Here() // without the mount table, no disk is known to be local

	// Any other disk may be a shared one that a group mounts, and that moves with it.
	atBoot := []string{"/", "/var", "/var/lib"}
	text, _ := fstab.Read(root)
	for _, line := range fstab.Parse(text) {
		if !line.Has("noauto") && !line.IsBind() {
			atBoot = append(atBoot, filepath.Clean(line.Target))
		}
	}
	diskTypes := []string{"ext2", "ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs", "overlay"}
	for _, m := range f.mounts {
		if slices.Contains(diskTypes, m.Type) && slices.Contains(atBoot, m.Target) {
			f.local[m.Device] = true
		}
	}
	return f
}

// secondLook is how long a file has to stay open. Servers write temporary files in many places.
const secondLook = time.Second

// Running returns the folders with local data of the groups that run on this machine, by group. It omits disposable
// folders.
func (f *Finder) Running(ctx context.Context, table *cltab.Table, groups ...string) map[string][]string {
	first := f.pathsInUse(ctx, table, groups)
	var second map[string][]string
	if len(first) > 0 && patience.Sleep(ctx, secondLook) == nil {
		second = f.pathsInUse(ctx, table, groups)
	}
	all := make(map[string][]string)
	for _, group := range groups {
		paths := slices.DeleteFunc(second[group], func(path string) bool { return !slices.Contains(first[group], path) })
		lines := table.Group(group)
		declared := slices.Concat(f.stateDirectories(lines), f.dockerVolumes(ctx, lines))
		paths = append(paths, Unconfirmed(table, group, declared)...)
		if len(paths) > 0 {
			all[group] = f.folders(paths)
		}
	}
	return all
}

// Expected returns the folders in which a group would keep local data after a start on this machine. It omits
// disposable folders. A database is judged by its configuration, and any other unit by its state directory and by a
// copy that runs now.
func (f *Finder) Expected(ctx context.Context, table *cltab.Table, group string) []string {
	var configured []string
	others := *table
	others.Lines = nil
	for _, l := range table.Group(group) {
		folder := f.configuredFolder(ctx, l)
		if folder == "" {
			others.Lines = append(others.Lines, l)
			continue
		}
		// An empty folder may be a mount point whose volume is missing. Another check reports that.
		if folder = f.resolve(folder); f.isLocal(folder) && hasData(f.path(folder)) {
			configured = append(configured, folder)
		}
	}
	return f.folders(append(Unconfirmed(table, group, configured), f.Running(ctx, &others, group)[group]...))
}

func (f *Finder) path(name string) string { return filepath.Join(f.root, name) }

// resolve follows the symbolic links of a path, but not within a file system that may hang.
func (f *Finder) resolve(path string) string {
	others := slices.DeleteFunc(slices.Clone(f.mounts), func(m procfs.Mount) bool { return f.local[m.Device] })
	return fstab.Resolve(f.root, path, others)
}

// isLocal reports whether a path without symbolic links is on a local disk.
func (f *Finder) isLocal(path string) bool {
	var deepest procfs.Mount
	for _, m := range f.mounts {
		if procfs.Within(path, m.Target) && len(m.Target) >= len(deepest.Target) {
			deepest = m
		}
	}
	return f.local[deepest.Device]
}

// folders returns the outermost folders of some local paths. A file in a folder that many programs share stands for
// itself, so that no advice makes all of /var/lib disposable.
func (f *Finder) folders(paths []string) (outermost []string) {
	common := []string{"/", "/etc", "/home", "/opt", "/root", "/srv", "/var", "/var/lib", "/var/spool"}
	var all []string
	for _, path := range paths {
		info, err := os.Lstat(f.path(path))
		if isFolder := err == nil && info.IsDir(); !isFolder && !slices.Contains(common, filepath.Dir(path)) {
			path = filepath.Dir(path)
		}
		all = append(all, path)
	}
	slices.Sort(all)
	for _, path := range all {
		if !slices.ContainsFunc(outermost, func(folder string) bool { return procfs.Within(path, folder) }) {
			outermost = append(outermost, path)
		}
	}
	return outermost
}

// hasData reports whether a local folder has a file with data. It ignores hidden files, such as those of a home
// directory, and looks only at the top levels, which rarely have a mount point that could hang.
func hasData(folder string) bool {
	const maxDepth = 2
	found := false
	_ = fs.WalkDir(os.DirFS(folder), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return nil // an unreadable folder is no evidence
		}
		skip := strings.HasPrefix(entry.Name(), ".") || isScratch("/"+path) || isLog(path)
		if entry.IsDir() && (skip || strings.Count(path, "/") >= maxDepth) {
			return fs.SkipDir
		}
		if skip || !entry.Type().IsRegular() {
			return nil
		}
		if info, err := entry.Info(); err == nil && info.Size() > 0 {
			found = true
			return fs.SkipAll
		}
		return nil
	})
	return found
}

// isScratch reports whether the name of a file shows that nobody needs it after a failover.
func isScratch(path string) bool {
	// /var/lib/nginx has only the buffers and the caches of requests.
	for _, folder := range []string{"/run", "/dev", "/var/run", "/var/lock", "/var/lib/nginx"} {
		if procfs.Within(path, folder) {
			return true
		}
	}
	scratchFolders := []string{"log", "logs", "cache", ".cache", "tmp", "temp"}
	for name := range strings.SplitSeq(filepath.Dir(path), "/") {
		if slices.Contains(scratchFolders, name) {
			return true
		}
	}
	return slices.Contains([]string{".pid", ".lock", ".lck", ".tmp"}, filepath.Ext(path))
}

// isLog reports whether a file has the name of a log, such as error.log, error.log.1 or access_log.
func isLog(path string) bool {
	name := filepath.Base(path)
	return name == "log" || strings.HasSuffix(name, "_log") || strings.Contains(name, ".log.") ||
		slices.Contains([]string{".log", ".err", ".out"}, filepath.Ext(name))
}
