// SPDX-License-Identifier: Apache-2.0

package operation

// This file carries the error of a job to its caller, so that errors.Is and errors.As work as within one process.

import (
	"cmp"
	"context"

	"github.com/o2cb-go/o2cb/internal/mounts/latemount"
	"github.com/o2cb-go/o2cb/internal/mounts/startlock"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// reasons returns the error variables that a job can return. canceled stands for context.Canceled.
func reasons(canceled error) []error {
	return []error{
		canceled, context.DeadlineExceeded, ErrLocked, stack.ErrNotMounted, fence.ErrFenced,
		latemount.ErrMembersChanged, startlock.ErrGoingOffline, configfs.ErrHalfStarted, configfs.ErrIgnored,
		volume.ErrNotOCFS2, volume.ErrOCFS1, volume.ErrCorrupt, volume.ErrUnsupported, volume.ErrSectorSize,
		volume.ErrAmbiguous, volume.ErrOccupied, volume.ErrNotFound,
		heartbeat.ErrStack, heartbeat.ErrNoCluster, heartbeat.ErrOtherCluster, heartbeat.ErrOtherVolume, heartbeat.ErrMode,
		heartbeat.ErrGlobal, heartbeat.ErrLocal, heartbeat.ErrTooManyRegions, heartbeat.ErrNoLocalNode,
		heartbeat.ErrHalfStarted, heartbeat.ErrNotRunning,
		admission.ErrNumberTaken, admission.ErrOtherNodes, admission.ErrOtherSectors, admission.ErrCached,
		admission.ErrReadOnly, admission.ErrOtherDevice,
	}
}

// failure is an error in a form that JSON can carry. Exactly one of the pointers is set. The field Err of its target is
// nil, and Causes has that error.
type failure struct {
	Heartbeat *heartbeat.Error        `json:",omitempty"`
	Busy      *heartbeat.BusyError    `json:",omitempty"`
	Foreign   *heartbeat.ForeignError `json:",omitempty"`
	Refusal   *admission.Refusal      `json:",omitempty"`
	Volume    *volume.Error           `json:",omitempty"`
	Kernel    *configfs.Error         `json:",omitempty"`
	Other     *reexec.Failure         `json:",omitempty"`

	Causes []*failure `json:",omitempty"`
}

// describe converts an error and all that it wraps. It returns nil for nil.
func describe(err error) *failure {
	f := new(failure)
	switch e := err.(type) {
	case nil:
		return nil
	case *heartbeat.Error:
		f.Heartbeat = new(*e)
	case *heartbeat.BusyError:
		f.Busy = e
	case *heartbeat.ForeignError:
		f.Foreign = new(*e)
	case *admission.Refusal:
		f.Refusal = new(*e)
	case *volume.Error:
		f.Volume = new(*e)
	case *configfs.Error:
		f.Kernel = new(*e)
	default:
		f.Other = new(reexec.Describe(err, reasons(context.Canceled)...))
	}
	if _, cause := f.typed(); cause != nil {
		*cause = nil
	}
	switch e := err.(type) {
	case interface{ Unwrap() error }:
		f.Causes = append(f.Causes, describe(e.Unwrap()))
	case interface{ Unwrap() []error }:
		for _, cause := range e.Unwrap() {
			f.Causes = append(f.Causes, describe(cause))
		}
	}
	return f
}

// typed returns the error that has kept its type, and its field Err if it has one. Both are nil for Other.
func (f *failure) typed() (err error, cause *error) {
	switch {
	case f.Heartbeat != nil:
		return f.Heartbeat, &f.Heartbeat.Err
	case f.Busy != nil:
		return f.Busy, nil
	case f.Foreign != nil:
		return f.Foreign, &f.Foreign.Err
	case f.Refusal != nil:
		return f.Refusal, &f.Refusal.Err
	case f.Volume != nil:
		return f.Volume, &f.Volume.Err
	case f.Kernel != nil:
		return f.Kernel, &f.Kernel.Err
	}
	return nil, nil
}

// restore is the inverse of describe. ctx is the context of the job's caller.
func (f *failure) restore(ctx context.Context) error {
	if f == nil {
		return nil
	}
	if err, cause := f.typed(); err != nil {
		if cause != nil {
			*cause = f.Causes[0].restore(ctx)
		}
		return err
	}
	// A signal has cancelled the job, so only the caller knows whether that was for a deadline.
	restored := &jobError{causes: []error{f.Other.Err(reasons(cmp.Or(ctx.Err(), context.Canceled))...)}, message: f.Other.Message}
	for _, cause := range f.Causes {
		if cause != nil {
			restored.causes = append(restored.causes, cause.restore(ctx))
		}
	}
	return restored
}

// jobError replaces an error whose type is not exported, such as one of fmt.Errorf.
type jobError struct {
	message string
	causes  []error
}

func (e *jobError) Error() string   { return e.message }
func (e *jobError) Unwrap() []error { return e.causes }
