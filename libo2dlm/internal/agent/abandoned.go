// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/linux"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockdir"
)

// setTag creates or removes the dlmfs.PassOnTag of a lease. The tag only tells o2cb_ctl where to look
// for an abandoned lease, so a failure must not keep a candidate from leading or an owner from resigning.
func setTag(dir *lockdir.Dir, lease string, passOn bool) {
	switch {
	case dir.Threads == nil: // a plain directory caches no locks, so it needs no tag
	case passOn:
		_ = linux.Mknodat(dir.FD, dlmfs.PassOnTag(lease), unix.S_IFREG, 0)
	default:
		_ = unix.Unlinkat(dir.FD, dlmfs.PassOnTag(lease), 0)
	}
}

// untag removes the tag of a lease that this node must not pass on: another node has it, or it has to stay
// here.
func (s *Server) untag(lease string) error {
	dir, err := s.domain.AcquireDir()
	if err != nil {
		return err
	}
	defer s.domain.ReleaseDir(dir)
	setTag(dir, lease, false)
	return nil
}

// releaseAbandoned implements OpReleaseAbandoned. A lease is abandoned if its owner had PassOn, but was killed
// together with its agent. This node then still caches the lock, and refuses the candidates of other nodes.
//
// releaseAbandoned takes the lease like a candidate, and releases it at once. So the previous owner's signature
// decides whether the lease passes on. The tag cannot decide that, because earlier versions do not update it.
func (s *Server) releaseAbandoned(ctx context.Context, req Request) (Response, error) {
	name := string(req.Name)
	taken, err := s.take(Request{Name: req.Name, PID: req.PID, PassOn: true})
	if errors.Is(err, errOnOtherNode) {
		return Response{Owned: true}, s.untag(name)
	}
	if err != nil {
		return Response{}, err
	}
	// take returns a signature only for a dead owner without PassOn, whose processes may still run here.
	stays := taken.Found != nil
	if !stays {
		// The probe removes the guard lock, whose name is in req.Info. While this node caches that lock, the
		// other nodes see a live owner.
		_, err = s.probe(ctx, Request{Name: req.Info, Info: req.Name})
	}
	return Response{Owned: stays}, errors.Join(err, s.release(&custody{name: name, files: taken.FDs, previous: taken.Found}))
}
