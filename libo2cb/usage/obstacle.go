// SPDX-License-Identifier: Apache-2.0

package usage

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// Obstacle is a use of the cluster that cannot be ended by force.
type Obstacle struct {
	What string `json:"what"` // a description
	Mend string `json:"mend"` // the fix
}

// MarshalJSON encodes the fix as "fix", and also as "mend", which the published schemas require.
func (o Obstacle) MarshalJSON() ([]byte, error) {
	type fields Obstacle // the same fields without this method, which would call itself
	return json.Marshal(struct {
		fields
		Fix string `json:"fix"`
	}{fields(o), o.Mend})
}

// String returns the description and the fix.
func (o Obstacle) String() string { return fmt.Sprintf("%s (%s)", o.What, o.Mend) }

// Obstacles returns the things other than processes that keep a volume mounted.
func (v *View) Obstacles(ctx context.Context) ([]Obstacle, error) {
	all, err := v.mounts(ctx, "overlay")
	if err != nil {
		return nil, err
	}
	volumes := primary(clustered(all))
	if len(volumes) == 0 {
		return nil, nil
	}
	children, err := v.proc.Children(volumes)
	if err != nil {
		return nil, err
	}
	found := append(nested(children), overlays(all.Kept, volumes)...)
	for _, find := range []func([]procfs.Mount) ([]Obstacle, error){v.loops, v.swaps, v.exports} {
		more, err := find(volumes)
		if err != nil {
			return nil, err
		}
		found = append(found, more...)
	}
	return found, nil
}

// nested returns the file systems that are mounted on a directory of a volume.
func nested(children []procfs.Mount) (found []Obstacle) {
	for _, n := range children {
		if n.Type != volumeType {
			found = append(found, Obstacle{
				What: fmt.Sprintf("%s is mounted on %s", n.Source, n.Target),
				Mend: "umount " + n.Target,
			})
		}
	}
	return found
}

// overlays returns the overlays one of whose layers is on a volume.
// Documentation/filesystems/overlayfs.rst.
func overlays(all, volumes []procfs.Mount) (found []Obstacle) {
	for _, o := range all {
		onVolume := func(path string) bool { return onAny(path, o.Namespace, volumes) }
		if o.Type == "overlay" && slices.ContainsFunc(layers(o), onVolume) {
			found = append(found, Obstacle{
				What: "an overlay over the volume is mounted on " + o.Target,
				Mend: "umount " + o.Target,
			})
		}
	}
	return found
}

// layers returns the directories of an overlay, from mount options such as lowerdir=/a:/b and lowerdir+=/c.
func layers(overlay procfs.Mount) (paths []string) {
	for _, option := range overlay.Options {
		name, value, _ := strings.Cut(option, "=")
		switch strings.TrimSuffix(name, "+") {
		case "lowerdir", "upperdir", "workdir":
			paths = append(paths, strings.Split(value, ":")...)
		}
	}
	return paths
}

// loops returns the loop devices whose file is on a volume.
func (v *View) loops(volumes []procfs.Mount) ([]Obstacle, error) {
	loops, err := blockdev.Loops(v.proc.Path(""))
	var found []Obstacle
	for _, l := range loops {
		if device := "/dev/" + l.Name; onAny(l.File, "", volumes) {
			found = append(found, Obstacle{
				What: fmt.Sprintf("loop device %s is the file %s", device, l.File),
				Mend: "losetup -d " + device,
			})
		}
	}
	return found, err
}

// swaps returns the swap files on a volume. /proc/swaps, proc(5).
func (v *View) swaps(volumes []procfs.Mount) ([]Obstacle, error) {
	paths, err := v.proc.FirstFields("proc/swaps")
	var found []Obstacle
	for _, path := range paths {
		if onAny(path, "", volumes) {
			found = append(found, Obstacle{What: "the system swaps to " + path, Mend: "swapoff " + path})
		}
	}
	return found, err
}

// exports returns the directories of a volume that the kernel's NFS server has
// open for its clients. /proc/fs/nfs/exports, nfsd(7).
func (v *View) exports(volumes []procfs.Mount) ([]Obstacle, error) {
	paths, err := v.proc.FirstFields("proc/fs/nfs/exports")
	var found []Obstacle
	for _, path := range paths {
		if onAny(path, "", volumes) {
			found = append(found, Obstacle{
				What: "the NFS server exports " + path,
				Mend: "take it out of /etc/exports, exportfs -ra, exportfs -f",
			})
		}
	}
	return found, err
}
