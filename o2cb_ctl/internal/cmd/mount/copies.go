// SPDX-License-Identifier: Apache-2.0

package mount

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/copies"
)

// This file keeps a mount by UUID or label away from a copy of the volume; see package copies.

// checkNoCopy fails if a UUID or a label has selected the device of v, and may have selected another disk on
// another node. folder has no symbolic links, and typed is the command line of mount(8).
func checkNoCopy(ctx context.Context, device, folder string, typed []string, v *volume.Volume) error {
	name := kernelName(device)
	if v.Stack != stack.Label || v.Owner != "" || name == "" || copies.IsComponent(blockdev.ByName("/", name)) {
		return nil // the volume does not use our cluster, or the mount fails with a better message
	}
	text, _ := fstab.Read("/") // without fstab, only the command line counts
	isDevice := func(path string) bool { return kernelName(path) == name }
	mayHang, _ := procfs.New("/").Here("ocfs2", "autofs") // the other lines may lie on a volume that hangs
	isFolder := func(path string) bool { return fstab.Resolve("/", path, mayHang) == folder }
	source, found := taggedSource(typed, fstab.Parse(text), isDevice, isFolder)
	if !found {
		return nil
	}
	all, err := child.DevicesForMount(ctx)
	if err != nil {
		return ctx.Err() // a machine that cannot list its devices, such as a container, must still mount
	}
	given := copies.Device{Name: name, Path: v.Device, UUID: v.UUID, Label: []byte(v.Label)}
	if path, err := volume.Node("/", name); err == nil {
		given.Path = path // the link of udev would not tell the user which disk is meant
	}
	if !given.Matches(source) {
		return checkLink(source, given, all, isDevice(source.Device()))
	}
	others := copies.Of("/", given, all)
	if len(others) == 0 {
		return nil
	}
	var live []copies.Device
	if !v.GlobalHeartbeat { // with a global heartbeat, a volume does not show who uses it
		live = liveDisks(ctx, append([]copies.Device{given}, others...), v.UUID)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return chooseDisk(source, given, others, live)
}

// kernelName returns the kernel's name of a device file, or "".
func kernelName(path string) string {
	name, _ := blockdev.ByPath(path).LinkedName()
	return name
}

// typedArguments returns the command line of mount(8), which gives its helper a device in place of a UUID or a label.
// If another program has called the helper, that has named the device.
func typedArguments(device string) []string {
	parent := fmt.Sprintf("/proc/%d", os.Getppid())
	if procfs.Command(parent) != "mount" {
		return []string{device}
	}
	text, _ := os.ReadFile(parent + "/cmdline") // without it, fstab decides
	return strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
}

// taggedSource returns the UUID or the label from which the mount has got its device, as the source of a line. found is
// false if the user or fstab has named the device itself.
func taggedSource(args []string, lines []fstab.Line, isDevice, isFolder func(path string) bool) (l fstab.Line, found bool) {
	for _, arg := range args {
		typed := fstab.Line{Source: strings.TrimPrefix(arg, "--source=")}
		if typed.NamesContent() { // systemd passes the link of udev
			return typed, true
		}
		// Other paths are not looked up, because the folder may be an automount that waits for this process.
		if strings.HasPrefix(typed.Source, "/dev/") && isDevice(typed.Source) {
			return fstab.Line{}, false
		}
	}
	for _, l := range lines {
		if l.MayBeOCFS2() && l.NamesContent() && isFolder(l.Target) {
			return l, true
		}
	}
	return fstab.Line{}, false
}

// checkLink handles a device that lacks the UUID or label of source. udev does not notice that another node has
// given a copy its own UUID and label, so its link can still lead to that copy.
func checkLink(source fstab.Line, given copies.Device, all []copies.Device, isLinked bool) error {
	i := slices.IndexFunc(all, func(d copies.Device) bool { return d.Matches(source) })
	if i < 0 || !isLinked {
		return nil
	}
	return fmt.Errorf("%s is on %s, but udev still links it to %s, which has another volume now; type: udevadm trigger --settle %[3]s %[2]s",
		source.Source, all[i].Path, given.Path)
}

// liveDisks returns the disks to which a node writes heartbeats. It takes up to five seconds, or longer if a disk hangs.
func liveDisks(ctx context.Context, disks []copies.Device, uuid string) (live []copies.Device) {
	ctx, stop := context.WithTimeout(ctx, volume.Patience)
	defer stop()
	writers := make([][]int, len(disks))
	var watches sync.WaitGroup
	for i, d := range disks {
		watches.Go(func() {
			// A disk that cannot be read does not count as live, so an error never selects a disk.
			writers[i], _ = child.HeartbeatingNodes(ctx, &volume.Volume{Device: d.Path, UUID: uuid})
		})
	}
	watches.Wait()
	for i, d := range disks {
		if len(writers[i]) > 0 {
			live = append(live, d)
		}
	}
	return live
}

// chooseDisk fails unless the given disk is the only live one. The node then joins the nodes that use the volume.
// Without a live disk, two nodes that boot together could each take another one.
func chooseDisk(source fstab.Line, given copies.Device, others, live []copies.Device) error {
	if len(live) == 1 && live[0].Name == given.Name {
		return nil
	}
	finding := "nothing shows which is the copy"
	if len(live) > 0 {
		finding = "the cluster uses " + copies.Paths(live)
	}
	return fmt.Errorf("%s leads to %s, but the same volume is on %s, and %s; %s",
		source.Source, given.Path, copies.Paths(others), finding, copies.Fix)
}
