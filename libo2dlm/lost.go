// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"path/filepath"
	"time"

	"github.com/o2cb-go/o2cb/internal/smallfile"
)

const (
	// regionDevices are the devices of the heartbeat regions, empty for one that has not
	// started. fs/ocfs2/cluster/heartbeat.c.
	regionDevices = "/sys/kernel/config/cluster/*/heartbeat/*/dev"

	// lookForHeartbeat is well below the two seconds after which other nodes take the locks
	// over of one that has stopped its heartbeat.
	lookForHeartbeat = 250 * time.Millisecond
)

// Lost returns a channel that is closed when the last heartbeat region of this node has
// stopped. In local mode the C ocfs2_hb_ctl of ocfs2-tools does that at the last unmount, even
// if locks are held. The ocfs2_hb_ctl of this project does not. Within two seconds the other
// nodes take over this node's locks, so a program that listens stops using them. The channel is
// also closed when the Domain is.
//
// With global heartbeat the kernel keeps a region that locks need, so there is nothing to
// lose, and nothing of the kind exists with SingleNode or over another stack than o2cb. A
// node that loses the cluster is reset, and tells nobody.
func (d *Domain) Lost() <-chan struct{} {
	d.lostMu.Lock()
	defer d.lostMu.Unlock()
	if d.lost == nil {
		d.lost = make(chan struct{})
		go d.listen(d.lost)
	}
	return d.lost
}

func (d *Domain) listen(lost chan struct{}) {
	defer close(lost)
	look := time.NewTicker(lookForHeartbeat)
	defer look.Stop()
	for beats := d.hadHeartbeat(); ; <-look.C {
		if d.isClosed() {
			return
		}
		now := heartbeatRuns(d.regions)
		if beats && !now {
			return
		}
		beats = now
	}
}

// hadHeartbeat reports whether a region has run on this node, since nobody joins without one. Where
// the regions cannot be seen, as in a container, that says nothing.
func (d *Domain) hadHeartbeat() bool {
	if d.singleNode || d.mustQueue {
		return false
	}
	clusters, err := filepath.Glob(filepath.Dir(filepath.Dir(d.regions)))
	return err == nil && len(clusters) > 0
}

// heartbeatRuns reports whether a region has a device.
func heartbeatRuns(pattern string) bool {
	devices, err := filepath.Glob(pattern)
	if err != nil {
		return false
	}
	for _, path := range devices {
		if device, err := smallfile.Read(path); err == nil && device != "" {
			return true
		}
	}
	return false
}
