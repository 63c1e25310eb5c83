// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/message/pacemaker"
	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/mounts/latemount"
	"github.com/o2cb-go/o2cb/internal/mounts/mounthelper"
	"github.com/o2cb-go/o2cb/internal/mounts/mountunit"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file checks the volumes that are mounted or listed in fstab. A late
// mount is a mount from fstab that is still pending after the boot, for example
// because its disk is missing. It is made in the background.

// diskCheckTimeout limits the checks of the disks. After a crash they can take minutes.
const diskCheckTimeout = 20 * time.Second

// volumeProblems returns what is wrong with the volumes of a status. While the cluster is offline, it
// leaves out those that are not mounted, unless a late mount waits.
func volumeProblems(s libo2cb.Status) []Result {
	var results []Result
	for _, v := range s.Volumes {
		awaitsCluster := !s.Online && v.State == libo2cb.VolumeNotMounted && v.MountsWhen == ""
		if v.State != libo2cb.VolumeOK && !awaitsCluster {
			results = append(results, volumeResult(v))
		}
		results = append(results, diskRisks(v)...)
	}
	return results
}

// diskRisks returns how the disk of a mounted volume can lose data, or may have lost some, although the volume works now.
func diskRisks(v libo2cb.VolumeStatus) (results []Result) {
	if !v.UncheckedSince.IsZero() {
		results = append(results, Result{
			Check:   "volumes",
			State:   Error,
			Code:    "volume-unchecked",
			Subject: v.Target,
			Found: fmt.Sprintf("%s may be damaged: at %s this node could still write to it after it was declared dead",
				v.Target, v.UncheckedSince.Format(time.DateTime)),
			Fix: "unmount the volume on all nodes, then " + checkCommands(v) +
				"  # then compare the files with a backup: it does not find overwritten contents",
		})
	}
	if v.DiskBytes < v.Bytes {
		results = append(results, Result{
			Check:   "volumes",
			State:   Error,
			Code:    "disk-too-small",
			Subject: v.Target,
			Found: fmt.Sprintf("%s has %d MiB, but its disk %s has only %d MiB on this node, so files beyond that give I/O errors here",
				v.Target, v.Bytes>>20, v.Source, v.DiskBytes>>20),
			Fix: "make this node see the whole disk; for SCSI: echo 1 >/sys/block/DISK/device/rescan, then resize what is on top of it, such as multipath or a partition",
		})
	}
	if isNearlyFull(v) {
		results = append(results, Result{
			Check:   "volumes",
			State:   Warning,
			Code:    "volume-full",
			Subject: v.Target,
			Found: fmt.Sprintf("%s is %.0f %% full: %d MiB are free", v.Target,
				100*float64(v.UsedBytes)/float64(v.Bytes), (v.Bytes-v.UsedBytes)>>20),
			Fix: "remove files, or enlarge the disk and type: tunefs.ocfs2 -S " + v.Source,
		})
	}
	if v.Unflushed {
		results = append(results, Result{
			Check:   "volumes",
			State:   Warning,
			Code:    "volume-unflushed",
			Subject: v.Target,
			Found:   v.Target + " is mounted without barrier=1 and its disk has a write cache, so a power cut can lose synced writes and damage the volume",
			Fix:     "mount -o remount,barrier=1 " + shellword.Quote(v.Target),
		})
	}
	return results
}

// isNearlyFull reports whether less than 5 % of a volume is free. Space that the nodes have reserved counts as
// free, because it can be most of a small volume. A node can use only its own reservation, so at least 0.5 % must
// also be free and unreserved.
func isNearlyFull(v libo2cb.VolumeStatus) bool {
	if v.ReadOnly || v.UsedBytes > v.Bytes {
		return false
	}
	free := v.Bytes - v.UsedBytes
	return free+v.ReservedBytes < v.Bytes/20 || free < v.Bytes/200
}

// volumeResult describes the state of a volume. The result starts as the error
// for a damaged volume, which the last two cases keep. The other cases replace
// its state or its fix.
func volumeResult(v libo2cb.VolumeStatus) Result {
	r := Result{
		Check:   "volumes",
		State:   Error,
		Code:    "volume-" + string(v.State),
		Subject: v.Target,
		Found:   v.Target + " (" + v.Source + ")",
		Fix:     "check the disk, unmount the volume on all nodes, then " + checkCommands(v),
	}
	switch {
	case v.State == libo2cb.VolumeOK:
		r = passed(r.Check, r.Found+" is mounted")
		if v.ReadOnly {
			r.Found += " read-only"
		}
	case v.Mounting:
		r.State = Warning
		r.Found += " is not mounted yet; a mount is in progress"
		r.Fix = "wait, because after a crash this can take two minutes; dmesg may have the reason"
	case v.State == libo2cb.VolumeNotMounted:
		r.State = Warning
		r.Found += " is in fstab, but is not mounted"
		r.Fix = "mount " + shellword.Quote(v.Target) + "; if that fails, o2cb_ctl doctor looks for the cause"
		if v.MountsWhen != "" {
			r.Found += "; it will be mounted when " + v.MountsWhen
		}
		r.Fix = cmp.Or(lateMountFix(v), r.Fix)
	case v.State == libo2cb.VolumeMountedReadOnly:
		r.State = Warning
		r.Found += " is mounted read-only, but fstab asks for a writable volume"
		r.Fix = "mount -o remount,rw " + shellword.Quote(v.Target)
	case v.State == libo2cb.VolumeReadOnly && v.WriteProtected:
		r.Found = r.Found + " is read-only, because its disk is write-protected"
		r.Fix = "make the disk writable, then unmount the volume and mount it again"
	case v.ReadOnly:
		r.Found += " is read-only after an error"
	default:
		r.Found += " has had an error since it was mounted"
	}
	if v.Kernel != "" {
		r.Found += `; the kernel logged "` + v.Kernel + `"`
	}
	return r
}

// checkCommands returns how to check a volume for damage.
func checkCommands(v libo2cb.VolumeStatus) string {
	fsck := "fsck.ocfs2 -f " + v.Source
	if isRead := v.Bytes > 0; isRead && !v.Indexed {
		return fsck
	}
	return removeIndex(v.Source) + "; " + fsck // the check is needed even if the damage makes tunefs.ocfs2 fail
}

// lateMountFix returns the advice for a late mount that is waiting, or "" if there is none.
func lateMountFix(v libo2cb.VolumeStatus) string {
	switch v.WaitReason {
	case latemount.DiskAbsent:
		return "check the storage, and this node's path to it"
	case latemount.NodeUnreachable:
		return "repair the network between the nodes, or shut the other node down"
	case latemount.Unmounted:
		return "unless fsck.ocfs2 or tunefs.ocfs2 is running on a node, type: mount " + shellword.Quote(v.Target)
	}
	return ""
}

// volumes reports each volume. For one that is not mounted it makes the checks of a mount.
func (e *examination) volumes(ctx context.Context) []Result {
	ctx, stop := context.WithTimeout(ctx, diskCheckTimeout)
	defer stop()
	if e.MeasureVolumes != nil {
		e.MeasureVolumes(ctx, e.status.Volumes)
	}
	results := make([][]Result, len(e.status.Volumes))
	var checks sync.WaitGroup
	for i, v := range e.status.Volumes {
		results[i] = append([]Result{volumeResult(v)}, diskRisks(v)...)
		if v.Indexed {
			results[i] = append(results[i], e.indexRisk(v.Target, v.Source)...)
		}
		if v.State == libo2cb.VolumeNotMounted && !v.Mounting {
			// Each goroutine changes only its own element of results.
			checks.Go(func() {
				e.adviseMount(ctx, v, &results[i][0])
				results[i] = append(e.mountObstacles(ctx, v), results[i]...)
			})
		}
	}
	checks.Wait()
	return slices.Concat(results...)
}

// adviseMount adds the state of the mount point to the result for a volume that is not mounted, and says what to type.
func (e *examination) adviseMount(ctx context.Context, v libo2cb.VolumeStatus, r *Result) {
	if lateMountFix(v) != "" {
		return
	}
	target := shellword.Quote(v.Target)
	r.Fix = "mount " + target
	for _, other := range e.status.Volumes {
		same := filepath.Clean(other.Target) == filepath.Clean(v.Target)
		mounted := other.State != libo2cb.VolumeNotMounted
		if same && mounted {
			r.Found += "; another volume, " + other.Source + ", is mounted there"
			r.Fix = "correct fstab, or type: umount " + target + " && " + r.Fix
			return
		}
		if !same && !mounted && procfs.Within(v.Target, filepath.Clean(other.Target)) {
			return // the mount point is on that volume
		}
	}
	missing := make(chan bool, 1)
	go func() { // the file system that has the mount point may hang
		_, err := os.Lstat(e.path(v.Target))
		missing <- errors.Is(err, unix.ENOENT)
	}()
	select {
	case is := <-missing:
		if is {
			r.Found += "; its mount point does not exist"
			r.Fix = "mkdir -p " + target + " && " + r.Fix
		}
	case <-ctx.Done():
	}
}

// mountObstacles returns the problems that would make a mount fail.
func (e *examination) mountObstacles(ctx context.Context, v libo2cb.VolumeStatus) []Result {
	const check = "volumes"
	if e.CheckVolume == nil {
		return nil
	}
	var results []Result
	if mounthelper.Original(e.root) == "" && !mounthelper.Unchecked(e.root) {
		results = append(results, Result{
			Check:   check,
			State:   Error,
			Code:    "mount-helper-missing",
			Subject: v.Target,
			Found:   v.Target + " cannot be mounted: the mount.ocfs2 of ocfs2-tools is missing",
			Fix:     "install ocfs2-tools",
		})
	}
	found, problems := e.checkDisk(ctx, check, v.Source, v.Target+" cannot be mounted")
	results = append(results, problems...)
	isUsable := found != nil && len(problems) == 0 && found.Stack == stack.Label
	if isUsable && e.wanted != nil && found.MaxSlots < len(e.wanted.Nodes) {
		nodes := len(e.wanted.Nodes)
		results = append(results, Result{
			Check:   check,
			State:   Warning,
			Code:    "too-few-slots",
			Subject: v.Target,
			Found:   fmt.Sprintf("%s has slots for only %d of the %d nodes", v.Target, found.MaxSlots, nodes),
			Fix:     fmt.Sprintf("unmount the volume on all nodes, then type: tunefs.ocfs2 -N %d %s", nodes, found.Device),
		})
	}
	if isUsable && found.Features.Has(volume.IncompatIndexedDirs) {
		results = append(results, e.indexRisk(v.Target, found.Device)...)
	}
	return results
}

// checkDisk makes the checks that precede a heartbeat on a disk. failure begins the message if one fails.
func (e *examination) checkDisk(ctx context.Context, check, source, failure string) (*volume.Volume, []Result) {
	v, err := e.CheckVolume(ctx, source)
	isO2CBVolume := err == nil && v != nil && v.Stack == stack.Label
	if isO2CBVolume && !e.status.Online && e.wanted != nil {
		err = heartbeat.Fits(v, e.wanted)
	}
	if v != nil && errors.Is(err, heartbeat.ErrStack) {
		return v, []Result{{
			Check:   check,
			State:   Error,
			Code:    "volume-other-stack",
			Subject: source,
			Found:   fmt.Sprintf("%s: the volume is for the cluster stack %q", failure, v.Stack),
			Fix:     pacemaker.ConvertVolume(v.Device),
		}}
	}
	return v, diskFailure(ctx, check, source, failure, err)
}

// diskFailure converts the error of a disk check to a result, or to none for
// nil. A lack of permission or of time is Unknown, because it says nothing
// about the disk.
func diskFailure(ctx context.Context, check, what, failure string, err error) []Result {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, unix.EACCES):
		return []Result{{
			Check:   check,
			State:   Unknown,
			Code:    "disk-unchecked",
			Subject: what,
			Found:   what + " is not checked: " + err.Error(),
			Fix:     "run as root",
		}}
	case ctx.Err() != nil:
		return []Result{{
			Check:   check,
			State:   Unknown,
			Code:    "disk-unchecked",
			Subject: what,
			Found:   fmt.Sprintf("the checks of %s did not end within %v", what, diskCheckTimeout),
		}}
	}
	return []Result{{
		Check:   check,
		State:   Error,
		Code:    "disk-unusable",
		Subject: what,
		Found:   failure + ": " + err.Error(),
	}}
}

// stoppedHeartbeats checks whether the configured heartbeats that do not run could start. These are the regions of
// a global heartbeat, or the volumes in /etc/ocfs2/heartbeats.
func (e *examination) stoppedHeartbeats(ctx context.Context) []Result {
	const check = "heartbeat"
	if e.CheckVolume == nil || e.wanted == nil {
		return nil
	}
	ctx, stop := context.WithTimeout(ctx, diskCheckTimeout)
	defer stop()
	var targets []libo2cb.Target
	if e.wanted.Mode() == cluster.GlobalHeartbeat {
		for _, r := range e.wanted.Regions {
			targets = append(targets, libo2cb.RegionTarget(r.Name))
		}
	} else {
		config := cmp.Or(e.System.Config, e.path(libo2cb.DefaultConfig))
		// o2cb_ctl check reports its errors.
		targets, _, _ = libo2cb.ReadBootHeartbeats(filepath.Join(filepath.Dir(config), libo2cb.BootHeartbeats))
	}
	var results []Result
	for _, t := range targets {
		if e.hasHeartbeat(t) {
			continue
		}
		source := cmp.Or(t.Device, "UUID="+t.Region)
		_, problems := e.checkDisk(ctx, check, source, "no heartbeat can start on "+source)
		results = append(results, problems...)
	}
	return results
}

// hasHeartbeat reports whether the heartbeat of a volume runs.
func (e *examination) hasHeartbeat(t libo2cb.Target) bool {
	device, _ := filepath.EvalSymlinks(e.path(t.Device))
	return e.status.Cluster != nil && slices.ContainsFunc(e.status.Cluster.Regions, func(r libo2cb.RegionStatus) bool {
		return r.Name == t.Region || t.Device != "" && r.Device == filepath.Base(device)
	})
}

// mountTimeouts finds the user's own timeouts with which systemd would end a mount while it waits for a dead node.
func (e *examination) mountTimeouts(context.Context) (results []Result) {
	set, _, _, err := settings.LoadMachine(e.root)
	if err != nil || !unitfile.HasSystemd(e.root) {
		return nil
	}
	deadTime := set.Timing().DeadTime()
	needed := mountunit.AfterCrash(deadTime)
	text, _ := fstab.Read(e.root)
	for _, u := range mountunit.Find(e.root, fstab.Parse(text)) {
		if timeout, ok := unitfile.ParseTimeout(u.Timeout.Value); ok && timeout < needed {
			results = append(results, Result{
				Check:   "volumes",
				State:   Warning,
				Code:    "mount-timeout-short",
				Subject: u.Target,
				Found: fmt.Sprintf("systemd cancels the mount of %s after %.0f s, but after a crash the mount can take %.0f s",
					u.Target, timeout.Seconds(), needed.Seconds()),
				Fix: fmt.Sprintf("in %s, write %s=%.0f, and type: systemctl daemon-reload",
					u.Timeout.File, u.Key, mountunit.Timeout(deadTime).Seconds()),
			})
		}
	}
	return results
}
