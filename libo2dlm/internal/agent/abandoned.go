// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/linux"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockdir"
)

// setTag creates or removes the dlmfs.PassOnTag of a lease. The tag only tells o2cb_ctl where to look
// for an abandoned lease, so a failure must not keep a candidate from leading or an owner from resigning.
func setTag(dir *lockdir.Dir, lease string, passOn bool) {
	switch {
	case dir.Threads == nil: // a plain directory caches no locks
	case passOn:
		_ = linux.Mknodat(dir.FD, dlmfs.PassOnTag(lease), unix.S_IFREG, 0)
	default:
		_ = unix.Unlinkat(dir.FD, dlmfs.PassOnTag(lease), 0)
	}
}

// untag removes the tag of a lease that is not this node's to pass on.
func (s *Server) untag(lease string) error {
	dir, err := s.domain.AcquireDir()
	if err != nil {
		return err
	}
	defer s.domain.ReleaseDir(dir)
	setTag(dir, lease, false)
	return nil
}

// releaseAbandoned implements OpReleaseAbandoned. It acts as a candidate that declines the lease, so the
// signature decides whether the lease passes on. The tag may be stale, because earlier versions ignore it.
func (s *Server) releaseAbandoned(ctx context.Context, req Request) (Response, error) {
	name := string(req.Name)
	taken, err := s.take(Request{Name: req.Name, PID: req.PID, PassOn: true})
	if errors.Is(err, errOnOtherNode) {
		return Response{Owned: true}, s.untag(name)
	}
	if err != nil {
		return Response{}, err
	}
	stays := taken.Found != nil
	if !stays {
		// The probe removes the guard. While this node caches it, the other nodes see a live owner.
		_, err = s.probe(ctx, Request{Name: req.Info, Info: req.Name})
	}
	return Response{Owned: stays}, errors.Join(err, s.release(&custody{name: name, files: taken.FDs, previous: taken.Found}))
}
