// SPDX-License-Identifier: Apache-2.0

package heartbeat

// This file opens the device on which a heartbeat is to start, and checks its superblock and its location.
// A heartbeat writes to the disk every two seconds. These checks keep it off a volume of another cluster, and
// off a disk that now belongs to another program, where those writes would destroy data. Nothing here writes.

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/o2cb-go/o2cb/internal/message/pacemaker"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/join"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// candidate is a device on which a region is about to start, with the state of that start.
type candidate struct {
	Request // Its Device is the path that was opened.
	volume  *volume.Volume
	place   *volume.Place // nil if Trust is set and the device could not be located
	dev     *os.File

	// guard keeps the cluster from being removed while the kernel gets the region. It may be nil.
	guard Guard

	// admitted is true if the caller has already run admit, so that the first attempt need not do so.
	admitted bool

	// admit sets these two fields for checkAfterStart. They stay nil with Trust, which skips both checks.
	before *beat.Snapshot  // the heartbeat blocks before this node's first write
	peers  *join.PeerWatch // follows the heartbeats of the other nodes

	// callerUndoes is true if the caller stops the region after a cancellation, as StartAll does. A cancellation then
	// ends only the waits before the kernel begins.
	callerUndoes bool

	// registerKey replaces fence.Join in tests, which have no block device.
	registerKey func(ctx context.Context, device string) error
}

// startError returns the error of this start, with err as its cause.
func (cand *candidate) startError(err error) error {
	return startError(cand.Request, cand.volume.UUID, err)
}

// disk returns the volume in the form that package join reads.
func (cand *candidate) disk(k *Keeper) host.Volume {
	return host.VolumeAt(k.root, cand.volume.Device, cand.volume)
}

// openCandidate opens the requested device with the given flag of os.OpenFile, and checks the volume on it. If another
// device with the same volume is built on that one, as a multipath device is on its paths, it opens the topmost one.
// The caller must close the result's dev.
func (k *Keeper) openCandidate(r Request, c *cluster.Cluster, flag int) (candidate, error) {
	place, err := k.locate(k.root, r.Device)
	if err == nil {
		r.Device = place.Volume.Device
	} else if !r.Trust {
		// The disk may now belong to LVM, LUKS or a RAID, and still have its old superblock. Heartbeats would
		// overwrite the data of that owner.
		return candidate{}, startError(r, r.UUID, err)
	}

	dev, err := os.OpenFile(r.Device, flag, 0)
	if err != nil {
		return candidate{}, startError(r, r.UUID, err)
	}
	v, err := volume.ReadFile(dev)
	if err != nil {
		dev.Close()
		return candidate{}, startError(r, r.UUID, err)
	}
	if err := checkSuperblock(r, v, c); err != nil {
		dev.Close()
		return candidate{}, err
	}
	return candidate{Request: r, volume: v, place: place, dev: dev}, nil
}

// checkPlace fails if the device is read-only, if other nodes would not see its writes, or if the region already runs
// on a copy of the volume. In each case a mount would have no heartbeat that the other users of its disk can see.
func (cand *candidate) checkPlace(c *cluster.Cluster) error {
	if cand.Trust || cand.place == nil {
		return nil
	}
	if err := admission.Look(cand.place, c); err != nil {
		return cand.startError(err)
	}
	return nil
}

// Fits returns an error if a volume's superblock does not allow a heartbeat in cluster c, whose
// local node must be marked. It does no I/O.
func Fits(v *volume.Volume, c *cluster.Cluster) error {
	return checkSuperblock(Request{Cluster: c.Name, Device: v.Device}, v, c)
}

// stackO2CB is the label of the kernel's own cluster stack.
// See OCFS2_STACK_PLUGIN_O2CB in fs/ocfs2/stackglue.c.
const stackO2CB = "o2cb"

// checkSuperblock returns an error if cluster c must not write heartbeats to a volume. The C programs check the stack,
// the cluster name and the mode too (o2cb_begin_group_join in libo2cb of ocfs2-tools). The kernel does not read the
// superblock when it starts a region. Of these checks, it then makes only the one for a local node.
func checkSuperblock(r Request, v *volume.Volume, c *cluster.Cluster) error {
	// The advice names o2cluster, because tunefs.ocfs2 needs a running cluster, and a failed start has just removed that.
	adapt := fmt.Sprintf("if no node of any cluster uses the volume, adapt it: o2cluster --update=o2cb,%s,%s %s",
		r.Cluster, c.Mode(), shellword.Quote(r.Device))

	refusal := &Error{Op: "start", Cluster: r.Cluster, Region: v.UUID, Device: r.Device}
	switch {
	case r.UUID != "" && !strings.EqualFold(r.UUID, v.UUID):
		// The path leads to another disk than the caller expects.
		refusal.Err = ErrOtherVolume
		refusal.Found = fmt.Sprintf("UUID %s instead of %s", v.UUID, r.UUID)
	case v.LocalMount:
		// Such a volume is mounted without a heartbeat and without cluster locks.
		refusal.Err = ErrNoCluster
		refusal.Found = "made for one node (-M local)"
		refusal.Mend = "to convert it for a cluster, use tunefs.ocfs2 -M cluster"
	case v.Stack != stackO2CB:
		// The nodes of another stack write no heartbeats here, so this node would not know that they use the volume.
		refusal.Err = ErrStack
		refusal.Found = fmt.Sprintf("stack %q", v.Stack)
		refusal.Mend = pacemaker.ConvertVolume(r.Device)
	case v.ClusterName != "" && v.ClusterName != r.Cluster:
		// A mount would replay the journals of the other cluster's live nodes. A volume without a name fits any cluster.
		refusal.Err = ErrOtherCluster
		refusal.Found = fmt.Sprintf("cluster %q", v.ClusterName)
		refusal.Mend = adapt
	case v.HeartbeatMode() != c.Mode():
		// Nodes in different modes look for each other's heartbeats on different disks.
		refusal.Err = ErrMode
		refusal.Found = fmt.Sprintf("the volume is made for %s heartbeat, the kernel runs %s", v.HeartbeatMode(), c.Mode())
		refusal.Mend = adapt
	case c.Local() == nil:
		// The local node's number selects the block to write.
		refusal.Err = ErrNoLocalNode
		refusal.Found = fmt.Sprintf("%d nodes, none of them local", len(c.Nodes))
		refusal.Mend = "bring the cluster online first"
	default:
		return nil
	}
	return refusal
}
