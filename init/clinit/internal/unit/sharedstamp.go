// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
)

// A timer with its own Persistent=true makes up a run after an outage. For that, its next node has to know the last run
// even if every node has lost its power. So the job updates a shared stamp, a file on each volume of its group, before
// it begins. A message to the other nodes would not do: a node that is cut off keeps running its timers for a while.
//
// A shared stamp that exists is never older than the last run. So only the group's owner creates it, and only once
// every node updates it. Without one, the timer skips the runs of an outage, like any other.

// updateStamps is the script that a job runs first. Its arguments are the shared stamps. If it cannot write one, the
// job fails without having begun. It needs no free space.
const updateStamps = `PATH=/usr/bin:/bin; touch -c -h "$@" && for f; do test ! -f "$f" || sync "$f" || exit; done`

// sharedStampName returns the file name of a timer's shared stamps.
func sharedStampName(timer string) string { return ".clinit-" + timer }

// persistentTimer is a timer of a cluster group that has shared stamps.
type persistentTimer struct {
	name, job string
	stamps    []string
}

// persistentTimers returns the timers with shared stamps that start with the unit of a line.
func persistentTimers(root string, table *cltab.Table, l cltab.Line) (timers []persistentTimer) {
	if l.Unit() == "" || l.Mode == cltab.Off || !slices.Contains(table.Cluster, l.Group) {
		return nil
	}
	u := unitfile.Read(root, l.Unit())
	names := slices.Concat([]string{u.Name}, u.Triggers(), u.Companions())
	if hasType(u.Name, "target") {
		names = append(names, u.PulledIn()...)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if !hasType(name, "timer") {
			continue
		}
		file := unitfile.Read(root, name)
		t := persistentTimer{name: name, job: file.Activates()}
		if !file.HasCalendar() || !file.IsTrue("Timer.Persistent") || !hasType(t.job, "service") {
			continue
		}
		for _, volume := range writableVolumes(root, table.Group(l.Group)) {
			t.stamps = append(t.stamps, filepath.Join(volume, sharedStampName(name)))
		}
		if t.stamps != nil {
			timers = append(timers, t)
		}
	}
	return timers
}

// writableVolumes returns the mount points of the volumes in fstab that a group with these lines needs.
func writableVolumes(root string, lines []cltab.Line) (paths []string) {
	text, _ := fstab.Read(root) // without it, no volume is known
	for _, volume := range fstab.Parse(text) {
		path := filepath.Clean(volume.Target)
		needed := slices.ContainsFunc(lines, func(l cltab.Line) bool { return l.MountPoint() == path }) ||
			cltab.NeedsAllVolumes(lines) && volume.Automatic(true)
		if needed && volume.IsVolume() && volume.WantsWrites() {
			paths = append(paths, path)
		}
	}
	return paths
}

// dropInPath returns the path of the job's drop-in, relative to the directory of a generator.
func (t persistentTimer) dropInPath() string {
	return filepath.Join(t.job+".d", "zz-clinit-"+t.name+".conf")
}

func (t persistentTimer) dropIn() string {
	return "[Service]\n# Tells the other nodes of this run. See TIMERS in cltab(5).\n" +
		"ExecStartPre=+/bin/sh -c " + execWords(append([]string{updateStamps, "sh"}, t.stamps...)...) + "\n"
}

// generatorDir is where systemd has Generate write.
const generatorDir = "/run/systemd/generator"

// ShareStamps creates the shared stamps of a group that runs on this machine. If shared is false, because another node
// would not update them, it removes them. It hangs if a volume does.
func ShareStamps(root string, table *cltab.Table, group string, shared bool) error {
	var errs []error
	for _, l := range table.Group(group) {
		for _, t := range persistentTimers(root, table, l) {
			mounts, _ := procfs.New(root).Here("ocfs2") // after an error, nothing is created
			_, err := os.Stat(filepath.Join(root, generatorDir, t.dropInPath()))
			updatedHere := err == nil // otherwise systemd has not been reloaded since the timer became persistent
			for _, stamp := range t.stamps {
				volume := fstab.Resolve(root, filepath.Dir(stamp), mounts)
				switch {
				case !slices.ContainsFunc(mounts, func(m procfs.Mount) bool { return m.Target == volume }):
				case shared && updatedHere:
					errs = append(errs, createStamp(filepath.Join(root, stamp)))
				default:
					errs = append(errs, removeStamp(filepath.Join(root, stamp)))
				}
			}
		}
	}
	return errors.Join(errs...)
}

// createStamp creates a shared stamp with the present time, which is later than each run so far.
func createStamp(path string) error {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func removeStamp(path string) error {
	if err := os.Remove(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return smallfile.SyncDirectory(filepath.Dir(path))
}

// sharedStampsOf returns the stamps that a service updates, according to its property ExecStartPre.
func sharedStampsOf(commands [][]any) (stamps []string) {
	for _, command := range commands {
		if len(command) < 2 {
			continue
		}
		argv, _ := command[1].([]string)
		const firstStamp = 4 // after the shell, -c, the script and its name
		for _, word := range argv[min(firstStamp, len(argv)):] {
			if word = strings.ReplaceAll(word, "$$", "$"); filepath.IsAbs(word) && hasType(word, "timer") {
				stamps = append(stamps, word)
			}
		}
	}
	return stamps
}

// lastSharedRun returns the latest time of a timer's shared stamps, or the zero time if it has none. It hangs if a
// volume does.
func lastSharedRun(timer string, stamps []string) (last time.Time, err error) {
	for _, path := range stamps {
		if filepath.Base(path) != sharedStampName(timer) {
			continue
		}
		info, err := os.Lstat(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return time.Time{}, err
		case info.Mode().IsRegular() && info.ModTime().After(last):
			last = info.ModTime()
		}
	}
	return last, nil
}
