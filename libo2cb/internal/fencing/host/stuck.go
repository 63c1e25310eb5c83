// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"io/fs"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/debugfs"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/o2net"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

// This file keeps a healthy node from resetting after the death of another node. Requests to the dead node can fill the send
// buffer of its o2net connection. The kernel then cannot close that connection, and its heartbeat thread waits for the close.
// A dead time later, the node would reset for its missing heartbeats. See fault 21 in docs/kernel-faults.md.

// debugFSRetry is the pause between two searches for debugfs.
const debugFSRetry = 30 * time.Second

// CloseDeadLinks aborts the stuck connections to dead nodes, once a second, until ctx ends.
func (l *linux) CloseDeadLinks(ctx context.Context, online func() *cluster.Cluster, log Log) {
	// Only debugfs shows which nodes the kernel has declared dead. The abort loses messages, so it must hit no other node.
	mountPoint, err := l.awaitDebugFS(ctx)
	if err != nil {
		return
	}
	finder := o2net.StuckFinder{LiveNodes: func() []int { return debugfs.Nodes(mountPoint, "o2hb/livenodes") }}
	lastFailed := map[int]uint64{} // for each node, the cookie of the last socket that could not be closed
	for l.Sleep(ctx, time.Second) == nil {
		for _, socket := range finder.Find(online()) {
			err := socket.Destroy()
			switch {
			case err == nil:
				log.Warnf(
					"closed the connection to the dead node %s, because the kernel could not; o2cb_ctl doctor checks the send buffers",
					socket.Node.Name)
			case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ESTALE):
				// The connection has ended meanwhile.
			case lastFailed[socket.Node.Number] != socket.Cookie:
				// The abort is tried again each second, but its failure is logged once for each socket.
				lastFailed[socket.Node.Number] = socket.Cookie
				log.Errorf("cannot close the connection to the dead node %s, so this node may reset: %v", socket.Node.Name, err)
			}
		}
	}
}

// awaitDebugFS waits until debugfs is mounted, and returns its mount point. It fails only if ctx ends.
func (l *linux) awaitDebugFS(ctx context.Context) (string, error) {
	for {
		mountPoint, err := stack.New(l.root, nil).DebugFS()
		if err == nil {
			return mountPoint, nil
		}
		if err := l.Sleep(ctx, debugFSRetry); err != nil {
			return "", err
		}
	}
}
