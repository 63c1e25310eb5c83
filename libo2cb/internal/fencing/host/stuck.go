// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"io/fs"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/internal/debugfs"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/o2net"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

func (l *linux) CloseDeadLinks(ctx context.Context, online func() *cluster.Cluster, log Log) {
	mount, err := stack.New(l.root, nil).DebugFS()
	for ; err != nil; mount, err = stack.New(l.root, nil).DebugFS() {
		if l.Sleep(ctx, 30*time.Second) != nil {
			return
		}
	}
	finder := o2net.StuckFinder{LiveNodes: func() []int { return debugfs.Nodes(mount, "o2hb/livenodes") }}
	reported := map[int]uint64{} // by node, the cookie of the last failure
	for l.Sleep(ctx, time.Second) == nil {
		for _, s := range finder.Find(online()) {
			switch err := s.Destroy(); {
			case err == nil:
				log.Warnf("closed the connection to the dead node %s, because the kernel could not; o2cb_ctl doctor checks the send buffers", s.Node.Name)
			case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ESTALE): // it has ended meanwhile
			case reported[s.Node.Number] != s.Cookie:
				reported[s.Node.Number] = s.Cookie
				log.Errorf("cannot close the connection to the dead node %s, so this node may reset: %v", s.Node.Name, err)
			}
		}
	}
}
