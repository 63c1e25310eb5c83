// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/operation"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

// An operation is one change of the kernel's cluster, such as online or offline. The journal records its steps
// (package plan). An undo takes those steps backwards.

// ErrNothingToUndo means that no operation since the last boot can be undone.
var ErrNothingToUndo = errors.New("nothing to undo")

// Why there is nothing to undo.
var (
	errNotLoaded = fmt.Errorf("%w: the cluster stack is not loaded", ErrNothingToUndo)
	errNoChange  = fmt.Errorf("%w: the cluster has not changed since this machine booted", ErrNothingToUndo)
)

// nothingToUndo returns the reason why there is nothing to undo. withFileEdit is the last operation if
// that also changed the configuration file, and nil otherwise.
func nothingToUndo(withFileEdit *plan.Failure) error {
	if withFileEdit == nil {
		return errNoChange
	}
	return fmt.Errorf("%w: the last change, %s, is in the configuration file too; take it back there, then type: o2cb_ctl apply",
		ErrNothingToUndo, withFileEdit.Operation)
}

// FailedSinceError reports that the last operation failed and left no changes, so an undo would
// revert an older operation.
type FailedSinceError struct {
	Failed   plan.Failure
	Previous string // the operation that would be reverted
}

// Error returns one line that explains how to revert the older operation.
func (e *FailedSinceError) Error() string {
	return fmt.Sprintf("%s by process %d at %s failed and left nothing to undo; o2cb_ctl undo --previous takes back the %s before it",
		e.Failed.Operation, e.Failed.PID, e.Failed.Time.Format(time.TimeOnly), e.Previous)
}

// Undoing describes what an undo would revert.
type Undoing struct {
	Operation string      `json:"operation"`
	PID       int         `json:"pid"`
	Begun     time.Time   `json:"begun"`
	Steps     []plan.Step `json:"steps"` // in the order in which they would be taken
}

// UndoOptions select what [Manager.Undo] reverts.
type UndoOptions struct {
	// Previous reverts the last successful operation even if a later one failed.
	Previous bool
	// Seen, if not nil, is the result of [DryRun.Undo]. If the undo would revert a different
	// operation, it fails with [plan.ErrStale].
	Seen *Undoing
}

// Undo returns what [Manager.Undo] would revert with these options. It returns the same errors as
// Manager.Undo.
func (d *DryRun) Undo(o UndoOptions) (_ *Undoing, err error) {
	defer explain("undo", &err)
	kernel, have, err := d.manager.operations.Running()
	if err != nil {
		return nil, err
	}
	if kernel == nil {
		return nil, errNotLoaded
	}
	back, err := d.manager.findUndoTarget(have, o)
	if err != nil {
		return nil, err
	}
	e := back.entry
	steps := plan.Backwards(have, back.steps).Steps
	return &Undoing{Operation: e.Operation, PID: e.PID, Begun: e.Begun, Steps: steps}, nil
}

// Undo restores the kernel's cluster to its state before the interrupted operation or, if there is
// none, before the last successful online, apply or offline. It does not change the configuration
// file. To revert an operation that also edited the file, make the opposite edit. Undoing an undo
// redoes the operation. Undo needs root.
//
// It fails with a [*FailedSinceError] if a later operation failed, with [plan.ErrStale] if the
// cluster has been changed in another way since, and otherwise like [Manager.Offline] and
// [Manager.Online].
func (m *Manager) Undo(ctx context.Context) (report Report, err error) {
	defer explain("undo", &err)
	o := m.undoOptions
	if _, err := m.operations.Kernel(); errors.Is(err, stack.ErrNotMounted) {
		return report, errNotLoaded
	}
	op := &operation.Operation{Undo: true}
	op.Plan = func(ctx context.Context, have *cluster.Cluster) (*plan.Plan, error) {
		back, err := m.findUndoTarget(have, o)
		if err != nil {
			return nil, err
		}
		if o.Seen != nil && (o.Seen.PID != back.entry.PID || !o.Seen.Begun.Equal(back.entry.Begun)) {
			return nil, fmt.Errorf("%s by process %d is not the operation that was shown: %w",
				back.entry.Operation, back.entry.PID, plan.ErrStale)
		}
		op.Name = "undo of " + back.entry.Operation
		return m.planUndo(ctx, have, back, &report)
	}
	done, err := m.operations.Do(ctx, op)
	if err != nil {
		return report, err
	}
	report.Steps = done.Plan.Steps
	if want := done.Plan.Want; want != nil {
		report.Cluster = want.Name
		report.LocalNode = localName(want)
		report.Online = isOnline(want)
	}
	return report, nil
}

// undoTarget is an operation to undo, with its journal entry. The last of its steps may not have
// taken effect.
type undoTarget struct {
	entry plan.Entry
	steps []plan.Step
}

// findUndoTarget returns the interrupted operation or, if there is none, the last successful one.
func (m *Manager) findUndoTarget(have *cluster.Cluster, o UndoOptions) (*undoTarget, error) {
	journal, err := m.operations.Journal()
	if err != nil {
		return nil, err
	}
	interrupted, err := journal.Read()
	if err != nil {
		return nil, err
	}
	var last *plan.Entry
	switch {
	case interrupted == nil:
		last, err = journal.Last()
	case interrupted.AllStand() && interrupted.Commit == nil:
		// The operation took all its steps and had no file to edit. Only its journal was not closed.
		last = &interrupted.Entry
	case interrupted.AllStand() && operation.Committed(interrupted.Entry):
		// The operation has also edited the configuration file, so it cannot be undone. last stays nil.
	default:
		// The operation is really incomplete. Revert the steps that it took.
		return &undoTarget{interrupted.Entry, interrupted.Taken()}, nil
	}
	switch {
	case err != nil:
		return nil, err
	case last == nil:
		return nil, nothingToUndo(journal.LastFiled())
	case !plan.Equal(have, last.Plan.Want):
		// The cluster has changed since, so the reversed steps would not fit.
		return nil, fmt.Errorf("%s by process %d cannot be taken back: %w; edit cluster.conf instead, and type: o2cb_ctl plan",
			last.Operation, last.PID, plan.ErrStale)
	}
	if failed := journal.LastFailure(); failed != nil && !o.Previous {
		return nil, &FailedSinceError{Failed: *failed, Previous: last.Operation}
	}
	return &undoTarget{*last, last.Plan.Steps}, nil
}

// planUndo returns the plan that reverts an operation. If that plan removes the cluster, it first
// leaves the idle lock domains.
func (m *Manager) planUndo(
	ctx context.Context, have *cluster.Cluster, back *undoTarget, report *Report,
) (*plan.Plan, error) {
	if have != nil {
		report.Cluster = have.Name
	}
	p := plan.Backwards(have, back.steps)
	if p.Want != nil || have == nil {
		return p, nil
	}
	var err error
	report.Left, err = m.leaveIdle(ctx, have)
	return p, err
}

// Interrupted returns the operation that was interrupted by a crash or a failed rollback, or nil if
// there is none. An operation in progress does not count. It needs no privilege.
func (m *Manager) Interrupted() (*plan.Interrupted, error) { return m.operations.Interrupted() }
