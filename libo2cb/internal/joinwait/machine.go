// SPDX-License-Identifier: Apache-2.0

package joinwait

// This file reads the kernel and the disks for a check.

import (
	"context"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbrecord"
	"github.com/o2cb-go/o2cb/libo2cb/internal/o2net"
	"github.com/o2cb-go/o2cb/libo2cb/internal/overlap"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// machine is what a check reads. Tests replace it. read and scan block while a disk hangs.
type machine interface {
	cluster() (*cluster.Cluster, error)
	connected(c *cluster.Cluster, node int) bool
	listed() []listed
	pathOf(r cluster.Region) (string, error)
	read(path string) (reading, error)
	scan() []*volume.Volume
	hasExpired(block volume.Slot) bool // this node has seen the dead time pass for this very block
	hasStarted(block volume.Slot) bool // package heartbeat has started the heartbeat of this block
}

// reading is the state of a volume at one moment.
type reading struct {
	volume   *volume.Volume
	blocks   []volume.Slot
	mounted  []int // the nodes in the slot map
	original bool  // the volume is known not to be a snapshot
}

// thisMachine is the real machine.
type thisMachine struct{}

func (thisMachine) cluster() (*cluster.Cluster, error) {
	c, _, err := host.Online("/")
	return c, err
}

func (thisMachine) connected(c *cluster.Cluster, node int) bool {
	links, _ := o2net.Silences(c)
	_, connected := links[node]
	return connected
}

func (thisMachine) listed() []listed { return listVolumes("/") }

func (thisMachine) pathOf(r cluster.Region) (string, error) { return volume.Node("/", r.Device) }

// read opens the disk for each reading, so that a long wait does not keep it busy.
func (thisMachine) read(path string) (reading, error) {
	device, err := volume.OpenDevice(path)
	if err != nil {
		return reading{}, err
	}
	defer device.Close()
	v, err := volume.Read(device, device.SectorSize())
	if err != nil {
		return reading{}, err
	}
	r := reading{volume: v, original: overlap.IsOriginal(device, v)}
	if slotMap, err := volume.FindSlotMap(device); err == nil {
		r.mounted, _ = slotMap.Nodes(device) // without it, the check only takes longer
	}
	r.blocks, err = volume.ReadSlots(device, v.Area)
	return r, err
}

func (thisMachine) scan() []*volume.Volume {
	survey, err := volume.Scan(context.Background(), "/")
	if err != nil {
		return nil
	}
	return survey.Volumes
}

func (thisMachine) hasExpired(block volume.Slot) bool {
	return hbrecord.Ended("/").Has(block, block.DeadTime)
}

func (thisMachine) hasStarted(block volume.Slot) bool {
	return hbrecord.Started("/").HasGeneration(block)
}
