// SPDX-License-Identifier: Apache-2.0

package admission

import "errors"

// Reasons why this node must not beat on a device; [volume.ErrOccupied] and
// [volume.ErrAmbiguous] are others.
var (
	// ErrNumberTaken says that another machine writes heartbeats with this node's number.
	ErrNumberTaken = errors.New("this node's number is in use")

	// ErrOtherNodes says that nodes that this cluster does not have write heartbeats to the disk.
	ErrOtherNodes = errors.New("unknown nodes use the disk")

	// ErrOtherSectors says that a node writes its heartbeats in blocks of another size.
	ErrOtherSectors = errors.New("the nodes see different sector sizes")

	// ErrCached says that what this node writes stays in its own page cache.
	ErrCached = errors.New("other nodes would not see this node's heartbeat")

	// ErrReadOnly says that the device cannot be written.
	ErrReadOnly = errors.New("the device is read-only")

	// ErrOtherDevice says that the region runs on another device.
	ErrOtherDevice = errors.New("the region runs on another device")
)

// Refusal is why this node must not beat on a device.
type Refusal struct {
	Found string // which number, which devices
	Fix   string // what to do about it
	Err   error  // one of the reasons
}

var _ error = (*Refusal)(nil)

// Error returns one line: the reason, what was found, and what to do.
func (r *Refusal) Error() string { return r.Err.Error() + ": " + r.Found + "; " + r.Fix }

// Unwrap returns the reason.
func (r *Refusal) Unwrap() error { return r.Err }
