// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"sync"

	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockdir"
)

// Locks is the part of a libo2dlm.Domain that a Server uses.
type Locks interface {
	// AcquireDir returns the domain's directory with a reference, which ReleaseDir drops.
	AcquireDir() (*lockdir.Dir, error)
	ReleaseDir(*lockdir.Dir)

	// Guard acquires a lock exclusively and returns the descriptors that hold it.
	Guard(ctx context.Context, name string) (files []int, err error)

	// Write sets the value of a lock, or clears it if value is nil. With fence it returns a new
	// fencing token. Otherwise a nonzero restore replaces a token that was lost.
	Write(ctx context.Context, name string, value []byte, fence bool, restore uint64) (token uint64, err error)

	// Read returns the value of a lock, or nil if it has none, and its token.
	Read(ctx context.Context, name string) (value []byte, token uint64, err error)
}

// Server executes requests. It is safe for concurrent use.
type Server struct {
	domain Locks
	bootID string   // of this node's running kernel
	probes sync.Map // a channel for each running probe, by guard; it is closed at the end

	mu      sync.Mutex
	custody map[string]*custody // by lease name
}

// NewServer returns a server for the leases of a domain.
func NewServer(domain Locks) (*Server, error) {
	bootID, err := smallfile.Read("/" + smallfile.BootID)
	return &Server{domain: domain, bootID: bootID, custody: map[string]*custody{}}, err
}

// Do executes a request that has a response. files are the descriptors that came with the
// request. The caller keeps them open until Do returns.
func (s *Server) Do(ctx context.Context, req Request, files []int) (resp Response, err error) {
	if req.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, req.Timeout)
		defer cancel()
	}
	name := string(req.Name)
	switch req.Op {
	case OpTake:
		return s.take(req)
	case OpDrop:
		s.endCustody(name)
		if req.Left {
			return resp, nil
		}
		return resp, s.drop(ctx, name)
	case OpGuard:
		resp.FDs, err = s.domain.Guard(ctx, name)
		return resp, err
	case OpProbe:
		resp.Owned, err = s.probe(ctx, req)
		return resp, err
	case OpWrite:
		value := append([]byte{}, req.Info...) // not nil, even if it is empty
		if req.Clear {
			value = nil
		}
		resp.Token, err = s.domain.Write(ctx, name, value, req.Fence, req.Token)
		return resp, err
	case OpRead:
		resp.Info, resp.Token, err = s.domain.Read(ctx, name)
		return resp, err
	}
	return resp, fmt.Errorf("unknown request %q (%d files)", req.Op, len(files))
}
