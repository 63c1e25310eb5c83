// SPDX-License-Identifier: Apache-2.0

// Package admission decides whether this node may start a heartbeat on a device.
//
// The rule is that a node writes heartbeats only to a device on which the other nodes see them, and to which no machine
// outside its cluster writes. A heartbeat writes to the shared disk every two seconds, and the mount that follows replays
// the journals of nodes that it takes for dead. On a disk that another cluster or program uses, or if another machine
// has the same node number, either one destroys a file system.
//
// [Look] compares the device with the other devices of this machine. [Watch] reads which nodes
// write to it, and [Confirm] reads that again after the start. All three only read.
//
// A region is the heartbeat area of a volume, with one block for each node number. An intruder is a machine that writes
// heartbeats there with this node's number, with a number that the cluster does not have, or in blocks of another size.
//
// This package exists for the product itself. Other programs should start at package libo2cb.
//
// To learn which nodes are alive, use package beat.
package admission

import "errors"

// Reasons why this node must not write heartbeats to a device. [volume.ErrOccupied] and
// [volume.ErrAmbiguous] are two more.
var (
	// ErrNumberTaken means that another machine writes heartbeats with this node's number.
	ErrNumberTaken = errors.New("this node's number is in use")

	// ErrOtherNodes means that nodes outside this cluster write heartbeats to the disk.
	ErrOtherNodes = errors.New("unknown nodes use the disk")

	// ErrOtherSectors means that a node writes its heartbeats in blocks of another size.
	ErrOtherSectors = errors.New("the nodes see different sector sizes")

	// ErrCached means that this node's writes stay in its own page cache.
	ErrCached = errors.New("other nodes would not see this node's heartbeat")

	// ErrReadOnly means that the device cannot be written.
	ErrReadOnly = errors.New("the device is read-only")

	// ErrOtherDevice means that the region runs on another device.
	ErrOtherDevice = errors.New("the region runs on another device")
)

// Refusal explains why this node must not write heartbeats to a device.
type Refusal struct {
	Found string // the details, such as a node number or devices
	Fix   string // what to do about it
	Err   error  // one of the reasons
}

var _ error = (*Refusal)(nil)

// Error returns one line: the reason, what was found, and what to do.
func (r *Refusal) Error() string { return r.Err.Error() + ": " + r.Found + "; " + r.Fix }

// Unwrap returns the reason.
func (r *Refusal) Unwrap() error { return r.Err }
