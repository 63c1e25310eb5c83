// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/process"
	"github.com/o2cb-go/o2cb/init/clinit/unit"
)

// Machine has the processes, units and addresses: this host, or a simulated one. Its methods return
// at once, and their results may arrive on any goroutine.
type Machine interface {
	// Perform starts, adopts or signals a run.
	Perform(Job, Events)
	// Forget removes the files of a run that is over.
	Forget(process.ID)
	// Survey looks for resources. done gets one answer for each of them.
	Survey(all []Resource, done func([]Presence))
	// Evict stops units and removes addresses that belong to no run. It calls done when it has tried all.
	Evict(all []Resource, done func())
	// Cgroup returns the folder that has the cgroups of the runs, or "".
	Cgroup() string
	// Complete reports whether a stop ends every process, whatever that does.
	Complete() bool
	// HasGuest reports whether the QEMU of a libvirt guest runs here.
	HasGuest(name string) bool
	// ProtectsGuests reports whether the libvirt hook is enabled.
	ProtectsGuests() bool
}

// Job is an act of a group.
type Job struct {
	group.Act
	ID     process.ID
	Level  string // of the group
	Output string // the file for the output; "": the journal

	Ending, Aborted bool // see group.Group
}

// Events hears what becomes of a run.
type Events interface {
	process.Events
	process.Listener
	unit.Patient
	unit.Observer
}

// Resource is what a line puts on a machine: its unit, its address, or else the processes of the run ID.
type Resource struct {
	Line cltab.Line
	ID   process.ID
}

// Name returns the unit or the address, and "" for processes.
func (r Resource) Name() string {
	if a, _, is := addressOf(r.Line); is {
		return "the address " + a.String()
	}
	return r.Line.Unit()
}

// Presence says whether a resource is on the machine.
type Presence int

// The answers of a survey.
const (
	Unknown Presence = iota
	Absent
	Present
)
