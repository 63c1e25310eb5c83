// SPDX-License-Identifier: Apache-2.0

// Package admission decides whether this node may start a heartbeat on a device. A heartbeat
// writes to the shared disk every two seconds, and the mount that follows replays the journals
// of nodes that it takes for dead. On a disk that another cluster or program uses, or if
// another machine has the same node number, either one destroys a file system.
//
// [Look] compares the device with the other devices of this machine. [Watch] reads which nodes
// write to it, and [Confirm] reads that again after the start. All three only read.
//
// This package exists for the product itself. Other programs should start at package libo2cb.
//
// To learn which nodes are alive, use package beat.
package admission

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/internal/shellword"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbrecord"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Look checks whether the location of a volume is suitable for a heartbeat of c, the kernel's
// cluster. The error is a [*Refusal].
func Look(p *volume.Place, c *cluster.Cluster) error {
	if running := c.Region(p.Volume.UUID); running != nil && running.Device != "" {
		return sameDevice(p, running.Device)
	}
	if p.ReadOnly != "" {
		return &Refusal{Err: ErrReadOnly,
			Found: fmt.Sprintf("%s is read-only, so no heartbeat can be written to it", p.ReadOnly),
			Fix:   "blockdev --setrw /dev/" + p.ReadOnly + " if the disk itself takes writes"}
	}
	if p.Cached != "" && len(c.Nodes) > 1 {
		return &Refusal{Err: ErrCached,
			Found: fmt.Sprintf("loop device %s writes through this node's page cache", p.Cached),
			Fix:   "name the disk itself; for an image, name the device that this prints: losetup --direct-io=on --find --show FILE"}
	}
	return nil
}

// sameDevice fails unless the device of the running region has the same sectors as p.
func sameDevice(p *volume.Place, running string) error {
	name := func(s string) string { return strings.ReplaceAll(s, "/", "!") } // cciss/c0d0 in sysfs
	if p.Device == "" || slices.ContainsFunc(p.Related, func(r string) bool { return name(r) == name(running) }) {
		return nil
	}
	return &Refusal{Err: ErrOtherDevice,
		Found: fmt.Sprintf("region %s runs on %s, which is not %s but carries a volume with the same UUID",
			p.Volume.UUID, running, p.Volume.Device),
		Fix: "if " + running + " is a disk below DRBD or a RAID, restart the cluster on this node (service o2cb restart); " +
			"if " + p.Volume.Device + " is a second path to the same disk, it is no copy, and a new UUID would damage the volume; " +
			"only if it is a copy that no node has mounted, type: tunefs.ocfs2 --cloned-volume " + shellword.Quote(p.Volume.Device)}
}

// Watch checks which nodes write heartbeats to the region of v, against c, the kernel's cluster.
// The device must bypass the page cache. If the region already runs on this node, this node's own
// heartbeats are accepted. Watch takes as long as [beat.Intruders]. It returns a [*Refusal] or the
// error from reading the device.
func Watch(ctx context.Context, device io.ReaderAt, v *volume.Volume, c *cluster.Cluster) error {
	root := "/"
	if d, is := device.(hbrecord.Device); is {
		device, root = d.ReaderAt, d.Root
	}
	return checkIntruders(v, c, func(w beat.Watch) ([]beat.Intruder, error) {
		w.Expired = func(s volume.Slot) bool { return hbrecord.Ended(root).Has(s, s.DeadTime) }
		w.Wrote = hbrecord.Started(root).HasGeneration
		return beat.Intruders(ctx, device, v, w)
	})
}

// Confirm checks which nodes have written to the region of v since a snapshot, which was taken
// before this node started its heartbeat there. Two machines that start at the same moment both
// pass [Watch], but they do not both pass Confirm. It does not wait, and returns the same errors as
// Watch.
func Confirm(device io.ReaderAt, before *beat.Snapshot, v *volume.Volume, c *cluster.Cluster) error {
	return checkIntruders(v, c, func(w beat.Watch) ([]beat.Intruder, error) { return before.Intruders(device, w) })
}

// checkIntruders returns a refusal if find returns any intruder.
func checkIntruders(v *volume.Volume, c *cluster.Cluster, find func(beat.Watch) ([]beat.Intruder, error)) error {
	own := c.Local()
	if own == nil {
		return cluster.ErrNoLocalNode
	}
	known := func(number int) bool {
		return slices.ContainsFunc(c.Nodes, func(n cluster.Node) bool { return n.Number == number })
	}
	watch := beat.Watch{Own: own.Number, Known: known, Booted: time.Now().Add(-procfs.SinceBoot())}
	if running := c.Region(v.UUID); running != nil && running.Device != "" {
		watch.Own = noNode
	}
	found, err := find(watch)
	if err != nil || len(found) == 0 {
		return err
	}
	return refuse(found, *own, v, c.Name)
}

// noNode matches no node number.
const noNode = -1

// refuse returns the refusal for some intruders. A wrong sector size or this node's number outranks unknown nodes.
func refuse(found []beat.Intruder, own cluster.Node, v *volume.Volume, clusterName string) error {
	var numbers []int
	for _, i := range found {
		if i.BlockBytes != v.Area.BlockBytes {
			return &Refusal{Err: ErrOtherSectors,
				Found: fmt.Sprintf("node %d writes blocks of %d bytes to volume %s, and %s has sectors of %d",
					i.Number, i.BlockBytes, v.UUID, v.Device, v.Area.BlockBytes),
				Fix: "use a device with the same sector size on all nodes"}
		}
		if i.Number == own.Number {
			return &Refusal{Err: ErrNumberTaken,
				Found: fmt.Sprintf("another machine uses number %d, which is node %s here, and writes to its block on %s", own.Number, own.Name, v.Device),
				Fix:   "give each node its own number, in the same cluster.conf on all of them"}
		}
		numbers = append(numbers, i.Number)
	}
	return otherNodes(numbers, v, clusterName)
}

func otherNodes(numbers []int, v *volume.Volume, clusterName string) error {
	texts := make([]string, len(numbers))
	for i, n := range numbers {
		texts[i] = strconv.Itoa(n)
	}
	nodes, lacks := "node "+texts[0]+" writes", "that number"
	if len(numbers) > 1 {
		nodes, lacks = "nodes "+strings.Join(texts, ", ")+" write", "these numbers"
	}
	return &Refusal{Err: ErrOtherNodes,
		Found: fmt.Sprintf("%s to %s, and cluster %s has no node of %s", nodes, v.Device, clusterName, lacks),
		Fix:   "stop that machine if it was removed from the cluster or belongs to another one; otherwise add it to cluster.conf here, and type o2cb_ctl apply"}
}

// Reasons why this node must not write heartbeats to a device. [volume.ErrOccupied] and
// [volume.ErrAmbiguous] are two more.
var (
	// ErrNumberTaken means that another machine writes heartbeats with this node's number.
	ErrNumberTaken = errors.New("this node's number is in use")

	// ErrOtherNodes means that nodes outside this cluster write heartbeats to the disk.
	ErrOtherNodes = errors.New("unknown nodes use the disk")

	// ErrOtherSectors means that a node writes its heartbeats in blocks of another size.
	ErrOtherSectors = errors.New("the nodes see different sector sizes")

	// ErrCached means that this node's writes stay in its own page cache.
	ErrCached = errors.New("other nodes would not see this node's heartbeat")

	// ErrReadOnly means that the device cannot be written.
	ErrReadOnly = errors.New("the device is read-only")

	// ErrOtherDevice means that the region runs on another device.
	ErrOtherDevice = errors.New("the region runs on another device")
)

// Refusal explains why this node must not write heartbeats to a device.
type Refusal struct {
	Found string // the details, such as a node number or devices
	Fix   string // what to do about it
	Err   error  // one of the reasons
}

var _ error = (*Refusal)(nil)

// Error returns one line: the reason, what was found, and what to do.
func (r *Refusal) Error() string { return r.Err.Error() + ": " + r.Found + "; " + r.Fix }

// Unwrap returns the reason.
func (r *Refusal) Unwrap() error { return r.Err }
