// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/unit"
	"github.com/o2cb-go/o2cb/internal/fstab"
	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/internal/reexec"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

func init() {
	reexec.Register(cltab.VolumesProgram, func([]string) error { return testVolumes(context.Background(), "/") })
}

// testVolumes is the test before a service starts. A volume that is read-only passes: the service may still be of use,
// and it cannot write to the local disk by mistake.
func testVolumes(ctx context.Context, root string) error {
	volumes, err := readVolumes(ctx, root)
	for _, v := range volumes {
		if v.State == libo2cb.VolumeNotMounted {
			return fmt.Errorf("%s is not mounted", v.Target)
		}
	}
	return err
}

// readVolumes returns the volumes of a machine, and the bind mounts from them that fstab asks for and the machine
// lacks. It never reads a volume, which may hang.
func readVolumes(ctx context.Context, root string) ([]libo2cb.VolumeStatus, error) {
	status, err := libo2cb.New(libo2cb.Options{Root: root, SkipLocks: true}).Status(ctx)
	if len(status.Volumes) == 0 { // otherwise an error concerns the rest of the status
		return nil, err
	}
	mounts, err := procfs.New(root).Here("ocfs2", "autofs", "nfs", "nfs4", "cifs", "ceph")
	text, _ := textfile.Text(filepath.Join(root, fstab.Path), fstab.MaxSize) // without it, nothing is to be mounted
	volumes := status.Volumes
	for _, line := range fstab.Parse(text) {
		if !line.IsBind() || !line.Automatic(unit.HasSystemd()) {
			continue
		}
		source, target := fstab.Resolve(root, line.Source, mounts), fstab.Resolve(root, line.Target, mounts)
		// A bind mount from before the volume's mount shows the local disk, and so has another type.
		if slices.ContainsFunc(status.Volumes, func(v libo2cb.VolumeStatus) bool { return v.InFstab && procfs.Within(source, v.Target) }) &&
			!slices.ContainsFunc(mounts, func(m procfs.Mount) bool { return m.Target == target }) {
			volumes = append(volumes, libo2cb.VolumeStatus{Target: line.Target, State: libo2cb.VolumeNotMounted, InFstab: true})
		}
	}
	return volumes, err
}

// volumes checks the mount points that a group tests. A group that tests none needs all OCFS2 volumes of fstab.
func (c *checker) volumes(ctx context.Context, table *cltab.Table) {
	volumes, _ := readVolumes(ctx, "/") // after an error no volume is known
	broken := make(map[string]member.Obstacle)
	var all []string
	for _, v := range volumes {
		target := filepath.Clean(v.Target)
		switch v.State {
		case libo2cb.VolumeOK:
		case libo2cb.VolumeNotMounted:
			broken[target] = member.Unmounted(target, c.Node)
		default:
			broken[target] = member.Obstacle{What: fmt.Sprintf("%s is %s on %s", target, v.State, c.Node), Fix: "on " + c.Node + ", type o2cb_ctl doctor"}
		}
		if v.State != libo2cb.VolumeNotMounted {
			c.Volumes = append(c.Volumes, member.Volume{Path: target, Fstab: v.InFstab})
		}
		if v.InFstab {
			all = append(all, target)
		}
	}
	for _, name := range table.Groups() {
		tests := slices.DeleteFunc(table.Group(name), func(l cltab.Line) bool { return l.MountPoint() == "" })
		for _, l := range tests {
			switch o, known := broken[l.MountPoint()]; {
			case known:
				c.block(name, o.What, o.Fix)
			case exec.CommandContext(ctx, "mountpoint", "-q", "--", l.MountPoint()).Run() == nil, mounts(table, name, true):
			case c.Private:
				c.block(name, c.lacksLine(l.Pos.Line), "on "+c.Node+", mount the path of that line")
			default:
				o = member.Unmounted(l.MountPoint(), c.Node)
				c.block(name, o.What, o.Fix)
			}
		}
		for _, path := range all {
			if o, is := broken[path]; is && cltab.NeedsAllVolumes(tests) {
				c.block(name, o.What, o.Fix)
			}
		}
	}
}
