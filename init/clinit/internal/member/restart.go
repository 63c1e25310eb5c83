// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"

	"github.com/o2cb-go/o2cb/init/clinit/internal/board"
)

// Restarts is the part of a Report about restarts. A restart is a request to the owner, and never changes the desired
// level. So whichever node or program dies meanwhile, the group starts again.
type Restarts struct {
	Requests map[uint64]RestartRequest `json:",omitempty"` // by ID
	Results  map[uint64]RestartResult  `json:",omitempty"` // for as long as the request is published

	LeftRunning []string `json:",omitempty"` // the groups that keep running on this node although their checks fail
}

// RestartRequest asks the owner of a group to stop it and start it again.
type RestartRequest struct{ Group, Owner string }

// RestartResult is how the stop of a restart has ended.
type RestartResult struct {
	State string `json:",omitempty"` // a group.State; empty if the owner has refused
	Why   string `json:",omitempty"`
}

// Renew gives the desired state of a group a new serial. A wait then ignores what the owner has published before.
func (m *Member) Renew(ctx context.Context, group string) error {
	write := func(ctx context.Context, store *board.Store) error { return store.Renew(ctx, group) }
	return m.applyCommand(ctx, group, write, m.groupUpdater(group))
}
