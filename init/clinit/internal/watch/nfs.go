// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"context"
	"io"
	"time"

	"github.com/o2cb-go/o2cb/init/hanfs"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
)

// nfsInterval is the time between two scans of the NFS packages. A scan reads only files in /run and /proc.
const nfsInterval = 3 * time.Second

// watchNFS keeps State.NFSUnsafe up to date until ctx ends.
func (w *Watcher) watchNFS(ctx context.Context) {
	for patience.Sleep(ctx, nfsInterval) == nil {
		unsafe := unsafePackages(w.currentNeeds())
		w.update(func(s *State) { s.NFSUnsafe = unsafe })
	}
}

// unsafePackages returns the CommitFault of each NFS package that has one, or nil.
func unsafePackages(needs map[string]Needs) (all map[string]string) {
	for _, n := range needs {
		for _, name := range n.Packages {
			p, err := hanfs.New(name, io.Discard, func(string) {})
			if err != nil {
				continue
			}
			if fault := p.CommitFault(); fault != "" {
				if all == nil {
					all = make(map[string]string)
				}
				all[name] = fault
			}
		}
	}
	return all
}
