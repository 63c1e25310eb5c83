// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"fmt"
	"time"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
)

const (
	// clustersDir is the directory below which the heartbeat regions show their devices.
	clustersDir = dlmfs.Clusters

	// heartbeatPoll is well below the two seconds after which the other nodes take over the locks
	// of a node that has stopped its heartbeat.
	heartbeatPoll = 250 * time.Millisecond
)

// Lost returns a channel that is closed when this node's last heartbeat has stopped, or when the Domain is
// closed. The program must then stop using its locks, because other nodes take them over within two
// seconds. Lease and Semaphore check the heartbeat after each grant, and fail with ErrOffline. Lock and
// Mutex do not.
//
// With SingleNode, with another stack than o2cb, and without configfs, only Close closes the channel. A
// node that loses its connection to the cluster is reset without notice.
func (d *Domain) Lost() <-chan struct{} {
	d.lostMu.Lock()
	defer d.lostMu.Unlock()
	if d.lost == nil {
		d.lost = make(chan struct{})
		go d.monitorHeartbeat(d.lost)
	}
	return d.lost
}

// monitorHeartbeat polls the heartbeat, and closes lost when it has stopped or the domain is closed.
func (d *Domain) monitorHeartbeat(lost chan struct{}) {
	defer close(lost)
	poll := time.NewTicker(heartbeatPoll)
	defer poll.Stop()
	for seenRunning := false; !d.isClosed(); {
		state := d.heartbeat()
		// NoCluster is also what a container without configfs sees. So it means a loss only if the heartbeat
		// was seen running before.
		if state == dlmfs.HeartbeatStopped || state == dlmfs.NoCluster && seenRunning {
			return
		}
		seenRunning = seenRunning || state == dlmfs.HeartbeatRunning
		select {
		case <-poll.C:
		case <-d.closing:
		}
	}
}

// needsHeartbeat reports whether the domain's locks depend on the heartbeat of o2cb.
func (d *Domain) needsHeartbeat() bool { return !d.singleNode && !d.userStack }

func (d *Domain) heartbeat() dlmfs.HeartbeatState {
	if !d.needsHeartbeat() {
		return dlmfs.HeartbeatUnknown
	}
	return dlmfs.Heartbeat(d.clusters)
}

var errHeartbeatStopped = fmt.Errorf("the heartbeat of this node has stopped, so its locks exclude no other node: %w", ErrOffline)

// checkHeartbeat returns an error if a grant cannot be trusted. The first call starts the monitor,
// so later calls also fail if the heartbeat has stopped and started again.
func (d *Domain) checkHeartbeat() error {
	if !d.needsHeartbeat() {
		return nil
	}
	select {
	case <-d.Lost():
		return d.lostCause()
	default:
	}
	if d.heartbeat() == dlmfs.HeartbeatStopped {
		return errHeartbeatStopped
	}
	return nil
}

// lostCause returns why the channel of Lost is closed.
func (d *Domain) lostCause() error {
	if d.isClosed() {
		return ErrClosed
	}
	return errHeartbeatStopped
}
