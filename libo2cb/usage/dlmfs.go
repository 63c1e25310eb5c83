// SPDX-License-Identifier: Apache-2.0

package usage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

// This file finds the directories of the lock domains, on all mounts of dlmfs in all mount namespaces.

// place is the directory of a domain: name is the domain's name, and root is the path of the dlmfs that has it.
type place struct{ name, root string }

// places lists the directories of this node's domains. Each mount of dlmfs is a separate file system with its own
// domains, unless it is a bind mount or a namespace's copy.
type places struct {
	domains  []place
	unlisted []string // descriptions of the other dlmfs mounts that cannot be listed
}

// places lists the domains of the dlmfs that is in use here, and of all others. The
// paths of those in other namespaces lead through /proc/PID/root.
func (v *View) places(mounts *procfs.Mounts) (places, error) {
	var found places
	mountPoint, err := v.stack.DLMFS()
	if err != nil && !errors.Is(err, stack.ErrNotMounted) {
		return found, err
	}
	seen := map[string]bool{} // the file systems that were listed, by device number
	if err == nil {
		names, err := smallfile.Directories(mountPoint)
		if err != nil {
			return found, err
		}
		for _, name := range names {
			found.domains = append(found.domains, place{name, mountPoint})
		}
		for _, m := range mounts.Kept {
			if m.Type == dlmfsType && m.Namespace == "" && m.Target == mountPoint {
				seen[m.Device] = true
			}
		}
	}
	if !v.proc.Own() {
		return found, nil // /proc/PID/root cannot be followed in another system's files
	}
	// List each other dlmfs once. A file system counts as unlisted only if none of its mounts could be listed.
	unlisted := map[string]string{}
	for _, m := range mounts.Kept {
		if m.Type != dlmfsType || seen[m.Device] {
			continue
		}
		names, dir, err := v.listMount(m)
		if err != nil {
			unlisted[m.Device] = where(m)
			continue
		}
		seen[m.Device] = true
		for _, name := range names {
			found.domains = append(found.domains, place{name, dir})
		}
	}
	for device, text := range unlisted {
		if !seen[device] {
			found.unlisted = append(found.unlisted, text)
		}
	}
	slices.Sort(found.unlisted)
	return found, nil
}

// listMount lists the domains on a mount of dlmfs in some namespace, if the whole file
// system is mounted there and nothing hides it.
func (v *View) listMount(m procfs.Mount) (names []string, dir string, err error) {
	dir = m.Target
	if m.PID != 0 {
		dir = filepath.Join(v.proc.Process(m.PID), "root", m.Target)
	}
	if m.Root != "/" {
		return nil, dir, errors.New("only a subdirectory of dlmfs is mounted")
	}
	f, ok := procfs.OnMagic(dir, dlmfs.Magic)
	if !ok {
		return nil, dir, errors.New("the mount point is not on dlmfs")
	}
	defer f.Close()
	if id, err := procfs.MountOfFD(int(f.Fd())); err != nil || id != m.ID {
		return nil, dir, errors.New("another mount hides it")
	}
	names, err = smallfile.Directories(dir)
	return names, dir, err
}

// where describes a mount of dlmfs for a message.
func where(m procfs.Mount) string {
	if m.PID == 0 {
		return fmt.Sprintf("the dlmfs on %s", m.Target)
	}
	return fmt.Sprintf("the dlmfs on %s in the mount namespace of process %d", m.Target, m.PID)
}

// unreachable returns the joined domains whose directories cannot be reached, each with its possible location.
// debugfs lists all domains, including those of volumes (dlm_debug_init, ocfs2_fill_super). Without debugfs, any
// dlmfs that cannot be listed is assumed to have a domain.
func (v *View) unreachable(p places, mounts *procfs.Mounts) map[string]string {
	found := map[string]string{}
	another := "another dlmfs"
	if len(p.unlisted) > 0 {
		another = strings.Join(p.unlisted, " or ")
	}
	debugfs, err := v.stack.DebugFS()
	if err == nil {
		joined, err := smallfile.Directories(filepath.Join(debugfs, "o2dlm"))
		if err == nil {
			volumes, _ := smallfile.Directories(filepath.Join(debugfs, "ocfs2"))
			for _, name := range joined {
				reachable := slices.ContainsFunc(p.domains, func(p place) bool { return p.name == name })
				if !reachable && !slices.Contains(volumes, name) {
					found[name] = another
				}
			}
			return found
		}
	}
	// debugfs is unavailable, so assume the worst.
	if len(p.unlisted) > 0 {
		found[unknownDomain] = another
	}
	for _, u := range mounts.Unread {
		found[unknownDomain] = u.String()
	}
	return found
}

// Private reports whether other users are denied access to the lock domains. A process that has a
// domain open is then authorized to use it.
func (v *View) Private() bool {
	mountPoint, err := v.stack.DLMFS()
	if err != nil {
		return false
	}
	info, err := os.Stat(mountPoint)
	return err == nil && info.Mode()&0o001 == 0 // other users may not enter the directory
}
