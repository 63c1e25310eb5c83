// SPDX-License-Identifier: Apache-2.0

package usage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

// Volume is a mounted OCFS2 volume and its users.
type Volume struct {
	stack.Mount
	// Namespace is the PID of a process in whose mount namespace the volume is mounted. It is 0 if
	// this process sees the mount itself.
	Namespace int          `json:"namespace,omitempty"`
	Users     []VolumeUser `json:"users,omitempty"` // the users of all its mounts, sorted by PID
}

// VolumeUser is a process that keeps a volume from being unmounted.
type VolumeUser struct {
	PID     int      `json:"pid"`
	Command string   `json:"command"` // the name of its program, at most 15 bytes
	Uses    []string `json:"uses"`    // "working directory", "root directory", "program", "open file", "mapped file"
}

// String returns the user as "process 12 (vi; working directory, open file)".
func (u VolumeUser) String() string {
	return fmt.Sprintf("process %d (%s; %s)", u.PID, u.Command, strings.Join(u.Uses, ", "))
}

// Mount is a mount of any mount namespace, as the kernel lists it.
type Mount = procfs.Mount

// Mounted returns the mounts of volumes that need the cluster, in all namespaces: the
// option heartbeat=none marks one that is for a single node. ocfs2_show_options in
// fs/ocfs2/super.c.
func (v *View) Mounted(ctx context.Context) ([]Mount, error) {
	all, err := v.mounts(ctx)
	if err != nil {
		return nil, err
	}
	return clustered(all), nil
}

// clustered returns the mounts of the OCFS2 volumes that need the cluster. See [View.Mounted].
func clustered(all *procfs.Mounts) (volumes []procfs.Mount) {
	for _, m := range all.Kept {
		if m.Type == volumeType && !slices.Contains(m.Options, "heartbeat=none") {
			volumes = append(volumes, m)
		}
	}
	return volumes
}

// primary returns the mounts to report: all in this process's namespace, and the first mount of each volume that is
// mounted only elsewhere. The rest are usually propagated copies, which an unmount removes too (mount_namespaces(7)).
func primary(volumes []procfs.Mount) (primaries []procfs.Mount) {
	known := map[string]bool{}
	for _, v := range volumes {
		if v.Namespace == "" || !known[v.Device] {
			primaries = append(primaries, v)
		}
		known[v.Device] = true
	}
	return primaries
}

// volumes returns the mounted volumes that need the cluster, with the users that
// this process may see.
//
// It compares mount IDs and reads nothing on a volume, because that could hang.
func (v *View) volumes(ctx context.Context, all *procfs.Mounts) ([]Volume, error) {
	mounts := clustered(all)
	primaries := primary(mounts)
	if len(primaries) == 0 {
		return nil, nil
	}
	volumes := make([]Volume, len(primaries))
	for i, f := range primaries {
		volumes[i] = Volume{Mount: stack.Mount{Source: f.Source, Target: f.Target, Type: f.Type}, Namespace: f.PID}
	}
	scan := useScan{View: v, all: all, mounts: mounts, timeouts: map[uint32]int{}}
	err := v.proc.Programs(ctx, func(p procfs.Program) {
		for i, words := range assign(scan.uses(ctx, p), primaries) {
			user := VolumeUser{PID: p.PID, Command: procfs.Command(v.proc.Process(p.PID)), Uses: words}
			volumes[i].Users = append(volumes[i].Users, user)
		}
	})
	return volumes, err
}

// use is one way in which a process uses a volume. For a mapped file only the device is known, and mount is 0.
type use struct {
	mount  int
	device string
	word   string // one of the descriptions in VolumeUser.Uses
}

// assign groups the uses of a process by volume. It returns the descriptions of the uses, by index in primaries.
func assign(uses []use, primaries []procfs.Mount) map[int][]string {
	words := map[int][]string{}
	program := "" // the device of the executable, whose mapping is not worth listing
	for _, u := range uses {
		if u.word == "program" {
			program = u.device
		} else if u.word == "mapped file" && u.device == program {
			continue
		}
		// Prefer the mount through which the process uses the volume. If that is not a primary one, match the
		// device.
		i := slices.IndexFunc(primaries, func(m procfs.Mount) bool { return m.ID == u.mount })
		if i < 0 {
			i = slices.IndexFunc(primaries, func(m procfs.Mount) bool { return m.Device == u.device })
		}
		if i >= 0 && !slices.Contains(words[i], u.word) {
			words[i] = append(words[i], u.word)
		}
	}
	return words
}

// useScan is one search for the processes that use volumes.
type useScan struct {
	*View
	all      *procfs.Mounts
	mounts   []procfs.Mount // of the volumes
	timeouts map[uint32]int // by user ID, how many reads of mappings have timed out
}

// uses returns how a process uses the volumes. It omits files that are closed during the scan.
func (l *useScan) uses(ctx context.Context, p procfs.Program) (uses []use) {
	addUse := func(id int, word string) {
		if m := l.all.ByID(id); m != nil && m.Type == volumeType {
			uses = append(uses, use{mount: id, device: m.Device, word: word})
		}
	}
	namespace, _ := l.proc.NamespaceOf(p.PID) // after an error, only the mounts of our own namespace match
	for _, place := range []struct{ name, word string }{{"cwd", "working directory"}, {"root", "root directory"}, {"exe", "program"}} {
		link := filepath.Join(p.Dir, place.name)
		target, err := os.Readlink(link)
		if err != nil || !onAny(target, namespace, l.mounts) {
			continue
		}
		if id, err := procfs.MountOf(link); err == nil {
			addUse(id, place.word)
		}
	}
	p.Descriptors(func(d procfs.Descriptor) { addUse(d.Mount, "open file") })
	for _, device := range l.mapped(ctx, p.Dir) {
		uses = append(uses, use{device: device, word: "mapped file"})
	}
	return uses
}

// onAny reports whether a path may be on one of the mounts, in the given namespace or in ours. It only compares
// paths, so it touches no file system.
func onAny(path, namespace string, mounts []procfs.Mount) bool {
	return slices.ContainsFunc(mounts, func(m procfs.Mount) bool {
		return (m.Namespace == "" || m.Namespace == namespace) && procfs.Within(path, m.Path)
	})
}

// Reading the mappings of a process blocks while the process changes them. That can hang, and any user can prolong it.
const (
	mapsTimeout = time.Second
	maxTimeouts = 3 // timeouts after which the other processes of a user are skipped
)

// errMapsTimeout means that reading the mappings of a process took longer than mapsTimeout.
var errMapsTimeout = errors.New("the mappings change")

// mapped returns the devices from which a process has mapped files, or nil if its mappings cannot be read.
func (l *useScan) mapped(ctx context.Context, dir string) []string {
	var owner unix.Stat_t
	if unix.Stat(dir, &owner) != nil || l.timeouts[owner.Uid] >= maxTimeouts {
		return nil
	}
	devices, err := patience.AbandonAfter(ctx, mapsTimeout, errMapsTimeout, func() ([]string, error) {
		return procfs.MappedDevices(dir)
	})
	if errors.Is(err, errMapsTimeout) {
		l.timeouts[owner.Uid]++
	}
	return devices
}
