// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"errors"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
)

// This file gives each disk a state. The administrator reads it, and the other kinds of fencing rely on it: only a disk
// in the state Protected is known to refuse the writes of a node whose key was removed.

// Report is the state of one disk.
type Report struct {
	Name    string
	State   string   // one of the constants below
	Problem string   // can be set in any state
	Risk    string   // why the default setting would leave the disk out; only Inspect sets it
	Devices []string // the devices on the disk that this node uses
	Keys    []string // the nodes that have a key, and the keys of other programs
	Missing []string // the nodes that have no key
	Losses  int      // how often the disk has lost its reservation
}

// The states of a disk. These are the usual transitions:
//
//	Off       -> Waiting    storage fencing is switched on, and this node registers its key
//	Waiting   -> Protected  all nodes have keys, or the administrator reserves the disk
//	Protected -> Lost       the disk forgets its reservation, and the setting is true
//	Protected -> Waiting    the same with an empty setting
//	Protected -> Waiting    the last user has released the disk; the keys stay, so the next mount reserves it
//	Lost      -> Protected  all nodes that use the disk have registered again
//	Protected -> Off        storage fencing is switched off, and the administrator clears the disk
const (
	Protected   = "protected"   // the cluster has reserved the disk
	Waiting     = "waiting"     // the first reservation waits for the keys of other nodes
	Lost        = "lost"        // the disk was reserved, and no longer is
	Off         = "off"         // the disk is not reserved, and storage fencing is switched off, or leaves it out by default
	Unsupported = "unsupported" // the disk has no reservations, holds other data, or has keys of another program
	Failed      = "failed"      // a command has failed, or this node has no key on a reserved disk
)

var errForeignKeys = errors.New(
	"it has keys of another program or cluster; if they are stale, remove them with the options --clear and --force of o2cb_ctl fence")

// describe turns the outcome and the error of a guard's step into a report.
// lastState is the state of the disk's previous report.
func describe(o outcome, stepErr error, c *cluster.Cluster, mode mode, lastState string) Report {
	report := Report{
		Keys:    keyNames(c, o.keys, o.foreign),
		Missing: host.Names(c, keyless(o.nodes, o.keys)),
	}
	state, problem := stateOf(o, stepErr, mode, lastState)
	report.State = state
	if problem != nil {
		report.Problem = problem.Error()
	}
	return report
}

// stateOf returns the state of a disk, and its problem if it has one. It has the parameters of [describe].
func stateOf(o outcome, stepErr error, mode mode, lastState string) (state string, problem error) {
	enabled := mode == required // only then is an unprotected disk a failure

	// First the states that follow from a reservation.
	switch {
	case o.fenced:
		return Failed, errors.New("another node has removed this node's key; reboot this node")
	case o.reservedByOthers():
		return Unsupported, errors.New("another program or cluster has reserved it")
	case o.reserved && o.hasKey():
		return Protected, stepErr
	case o.reserved && stepErr == nil:
		return Failed, errNoKey
	}

	// Then the errors of the step.
	if errors.Is(stepErr, reservation.ErrUnsupported) {
		if o.wasReserved && enabled {
			return Lost, stepErr
		}
		return Unsupported, stepErr
	}
	if stepErr != nil {
		// The service rarely reads an unsupported disk. So a disk that may be reserved must count as failed instead.
		takesPart := enabled || lastState == Protected || o.reserved || o.wasReserved
		if !takesPart {
			return Unsupported, stepErr
		}
		if !isPathError(stepErr) {
			return Failed, stepErr
		}
	}

	// What remains is a disk that answers, and is not reserved. At most a path lacks the key.
	switch {
	case o.unsuitable != nil:
		if errors.Is(o.unsuitable, reservation.ErrUnsupported) || !enabled {
			return Unsupported, o.unsuitable
		}
		return Failed, o.unsuitable // the check itself has failed
	case len(o.foreign) > 0:
		return Unsupported, errForeignKeys
	case o.risk != nil:
		return Off, o.risk
	case mode == off:
		return Off, stepErr
	case o.wasReserved:
		return Lost, stepErr
	}
	return Waiting, stepErr
}

// unsupportedReport returns the report for a device that has no disks with reservations.
func unsupportedReport(device string, why error) Report {
	return Report{
		Name:    device,
		Devices: []string{device},
		State:   Unsupported,
		Keys:    []string{},
		Missing: []string{},
		Problem: why.Error(),
	}
}

// keyNames returns the names of the nodes that have keys, followed by the values of the foreign keys.
func keyNames(c *cluster.Cluster, keys, foreign []key) []string {
	names := []string{}
	for _, k := range keys {
		if k.node() == maintenance {
			names = append(names, "maintenance")
		} else {
			names = append(names, host.Name(c, k.node()))
		}
	}
	names = slices.Compact(names)
	for _, k := range foreign {
		names = append(names, k.String())
	}
	return names
}
