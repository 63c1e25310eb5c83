// SPDX-License-Identifier: Apache-2.0

package reset

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// Unchecked is the folder that lists the volumes to which this node could write after it was declared dead.
//
// A volume's mark is an empty file named UUID.LASTCHECK, where LASTCHECK is the time of the last check in the volume's
// superblock. mkfs.ocfs2 and fsck.ocfs2 change that value, on whichever machine they run, and so end the mark. The values
// are only compared for equality: the clock of a resumed node is behind, and that of the checking machine may be wrong.
//
// The files have no content, so that one sync saves all of them. The node keeps writing while it waits for that.
type Unchecked string

// UncheckedAt returns the folder of the machine at root.
func UncheckedAt(root string) Unchecked {
	return Unchecked(rootpath.Join(root, "var/lib/clinit/unchecked"))
}

func (u Unchecked) path(uuid string, lastCheck int64) string {
	return filepath.Join(string(u), uuid+"."+strconv.FormatInt(lastCheck, 10))
}

// Mark adds volumes. lastChecks has the time of each one's last check, by UUID.
func (u Unchecked) Mark(lastChecks map[string]int64) error {
	if err := smallfile.MakeDirectories(string(u)); err != nil {
		return err
	}
	var err error
	for uuid, lastCheck := range lastChecks {
		err = errors.Join(err, os.WriteFile(u.path(uuid, lastCheck), nil, 0o644))
	}
	// The folder itself may be new.
	return errors.Join(err, smallfile.SyncDirectory(string(u)), smallfile.SyncDirectory(filepath.Dir(string(u))))
}

// Since returns when a volume was marked. It returns the zero time if the volume has no mark, or was checked since.
func (u Unchecked) Since(uuid string, lastCheck int64) time.Time {
	return markTime(u.path(uuid, lastCheck))
}

// SinceAny is [Unchecked.Since] for a caller that cannot read the superblock. It counts a mark until
// [Unchecked.Prune] has removed it.
func (u Unchecked) SinceAny(uuid string) time.Time {
	marks := u.marks(uuid)
	if len(marks) == 0 {
		return time.Time{}
	}
	return markTime(marks[0])
}

// Prune removes the marks of a volume that a check has ended. Otherwise the restore of a backup from before the
// damage would bring its mark back.
func (u Unchecked) Prune(uuid string, lastCheck int64) (err error) {
	for _, mark := range u.marks(uuid) {
		if mark != u.path(uuid, lastCheck) {
			err = errors.Join(err, os.Remove(mark))
		}
	}
	return err
}

// marks returns the paths of a volume's marks.
func (u Unchecked) marks(uuid string) (paths []string) {
	entries, _ := os.ReadDir(string(u)) // the folder exists only after the first mark
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), uuid+".") {
			paths = append(paths, filepath.Join(string(u), e.Name()))
		}
	}
	return paths
}

func markTime(path string) time.Time {
	info, err := os.Stat(path)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime().Truncate(time.Second)
}
