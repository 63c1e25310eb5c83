// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbrecord"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Tally is how long this boot has watched a node be silent on a volume. The processes of a machine pass it on in a
// file, so that the dead time of one heartbeat is awaited only once. A tally that is lost only costs that time again.
type Tally struct {
	Block  volume.Slot
	Silent time.Duration // for which Block has not changed

	// OnlyIn names a region if the tally comes from the keys of its disk. If it is empty, the tally also applies to
	// copies of the block in snapshots.
	OnlyIn string

	// Activity describes the node's keys and its other heartbeats. It is empty if the node has no key to lose.
	Activity string
	Idle     time.Duration // for which neither Block nor Activity has changed
}

// Limit is the silence after which both this kernel and the block's writer regard that writer as dead.
func (t Tally) Limit(c *cluster.Cluster) time.Duration {
	return max(time.Duration(c.Timing.DeadThreshold)*liveness.Interval, t.Block.DeadTime)
}

// Expired reports whether the block has not changed for the dead time.
func (t Tally) Expired(c *cluster.Cluster) bool { return t.Silent >= t.Limit(c) }

func tallyFile(m host.Machine, block volume.Slot) string {
	return m.Path(host.RunDir, fmt.Sprintf("%d.%x.silent", block.Number, block.Generation))
}

// LoadTally returns the tally of a block in a region. It starts at zero unless one was saved for the same content.
func LoadTally(m host.Machine, region string, block volume.Slot) Tally {
	var saved Tally
	text, err := os.ReadFile(tallyFile(m, block))
	if err != nil || json.Unmarshal(text, &saved) != nil {
		return Tally{Block: block}
	}
	if saved.Block != block || saved.OnlyIn != "" && saved.OnlyIn != region {
		return Tally{Block: block}
	}
	return saved
}

// Save passes the tally on to other processes.
func (t Tally) Save(m host.Machine) {
	if _, err := smallfile.MakeDirectory(m.Path(host.RunDir)); err != nil {
		return
	}
	text, _ := json.Marshal(t) // it has only plain types
	_ = smallfile.Write(tallyFile(m, t.Block), text, 0o600)
}

// Remember passes an expired tally on to later boots, unless it comes from keys. A failure only costs time.
func (t Tally) Remember(m host.Machine, c *cluster.Cluster, region string) {
	if t.Expired(c) && t.OnlyIn == "" && t.Block.Valid && !t.Remembered(m, c) {
		_ = hbrecord.Ended(m.Root).Save(region, hbrecord.Record{Block: t.Block, Silent: t.Silent}, c.Regions...)
	}
}

// Remembered reports whether any boot has seen the tally's block expire. Without the reboot, the kernel would still hold
// that verdict, because a dead node stays dead until its block changes (o2hb_check_slot in fs/ocfs2/cluster/heartbeat.c).
func (t Tally) Remembered(m host.Machine, c *cluster.Cluster) bool {
	return hbrecord.Ended(m.Root).Has(t.Block, t.Limit(c))
}

// SaveDeaths saves a tally for each heartbeat that has just expired in a running region. So a survivor can
// mount the volume again, also after a reboot, without a wait.
func (w *Watcher) SaveDeaths() {
	deaths := map[Tally]string{} // the region of each
	w.Look(func(v *View) {
		for id, r := range v.Running {
			for node, b := range r.Blocks {
				missed := r.BeatsSince(b.Changed)
				justExpired := missed >= v.Threshold() && missed <= v.Threshold()+4
				if justExpired && node != v.Me && b.Generation != 0 {
					deaths[Tally{Block: b.Slot, Silent: time.Duration(missed) * liveness.Interval}] = id.Name
				}
			}
		}
	})
	for t, region := range deaths {
		t.Save(w.Machine)
		go t.Remember(w.Machine, w.Online(), region) // the local disk may be slow
	}
}
