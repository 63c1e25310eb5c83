// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/copies"
)

// findCopies reports the volumes that the next boot may refuse to mount, because their UUID is on two disks.
func findCopies(ctx context.Context, root string) []Problem {
	if root != "/" {
		return nil // the disks are this machine's
	}
	text, _ := fstab.Read(root) // without it, the boot mounts nothing
	systemd := unitfile.HasSystemd(root)
	lines := slices.DeleteFunc(fstab.Parse(text), func(l fstab.Line) bool {
		return !l.IsVolume() || !l.NamesContent() || !l.Automatic(systemd)
	})
	if len(lines) == 0 {
		return nil
	}
	devices, _ := child.DevicesForStatus(ctx)   // after an error, nothing is known
	mounts, _ := procfs.New(root).Here("ocfs2") // they only add to the message
	return copyProblems(root, lines, devices, mounts)
}

// copyProblems returns a problem for each line whose volume is on several disks.
func copyProblems(root string, lines []fstab.Line, devices []copies.Device, mounts []procfs.Mount) (all []Problem) {
	for _, l := range lines {
		i := slices.IndexFunc(devices, func(d copies.Device) bool { return d.Matches(l) })
		if i < 0 {
			continue
		}
		others := copies.Of(root, devices[i], devices)
		if len(others) == 0 {
			continue
		}
		found := fmt.Sprintf("the next boot may not mount %s, because %s is on %s and %s",
			l.Target, l.Source, devices[i].Path, copies.Paths(others))
		if m := slices.IndexFunc(mounts, func(m procfs.Mount) bool { return m.Target == path.Clean(l.Target) }); m >= 0 {
			found += "; this node has mounted " + mounts[m].Source
		}
		all = append(all, ownProblem(doctor.Result{
			Check:   "volumes",
			State:   doctor.Warning,
			Code:    "volume-ambiguous",
			Subject: l.Target,
			Found:   found,
			Fix:     copies.Fix,
		}))
	}
	return all
}
