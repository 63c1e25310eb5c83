// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"reflect"
	"strconv"
)

// Answers holds settings that were entered by a user or read from an answer file. A nil field keeps
// the value in the settings file.
type Answers struct {
	Enabled            *bool
	Stack              *string
	Cluster            *string // empty or "none" clears it
	HeartbeatThreshold *int64  // 0 means the kernel's default, as in the next three fields
	IdleTimeoutMS      *int64
	KeepaliveDelayMS   *int64
	ReconnectDelayMS   *int64
	FenceMethod        *string // empty means the kernel's default
	Node               *string // empty means the node that matches the host name
	KnownConnections   *string // as in the settings file
	StorageFencing     *bool
	IfDeclaredDead     *string // empty means Reset
	FenceAfter         *string // empty means DefaultFenceAfter
	FenceRestart       *bool
	Notify             *string // empty means no messages
}

// NoCluster is the answer that clears the cluster to start at boot, as in the dialogue
// of the C init script.
const NoCluster = "none"

// answer is one of them: a pointer to the field, for the variable that it sets.
type answer struct {
	variable string
	to       any // **bool, **string or **int64
}

// all returns the answers in the order of the template.
func (a *Answers) all() []answer {
	return []answer{
		{Enabled, &a.Enabled}, {Stack, &a.Stack}, {BootCluster, &a.Cluster},
		{HeartbeatThreshold, &a.HeartbeatThreshold}, {IdleTimeoutMS, &a.IdleTimeoutMS},
		{KeepaliveDelayMS, &a.KeepaliveDelayMS}, {ReconnectDelayMS, &a.ReconnectDelayMS},
		{FenceMethod, &a.FenceMethod}, {Node, &a.Node}, {KnownConnections, &a.KnownConnections},
		{StorageFencing, &a.StorageFencing}, {IfDeclaredDead, &a.IfDeclaredDead}, {FenceAfter, &a.FenceAfter}, {FenceRestart, &a.FenceRestart},
		{Notify, &a.Notify},
	}
}

// Or returns a with its nil fields filled in from other.
func (a Answers) Or(other Answers) Answers {
	all, others := reflect.ValueOf(&a).Elem(), reflect.ValueOf(other)
	for i := range all.NumField() {
		if field := all.Field(i); field.IsNil() {
			field.Set(others.Field(i))
		}
	}
	return a
}

// Changes returns the variables that the answers set, in the order of the template.
func (a Answers) Changes() []Change {
	var changes []Change
	for _, each := range a.all() {
		value, answered := "", false
		switch to := each.to.(type) {
		case **bool:
			if answered = *to != nil; answered {
				value = strconv.FormatBool(**to)
			}
		case **string:
			if answered = *to != nil; answered && (each.variable != BootCluster || **to != NoCluster) {
				value = **to
			}
		case **int64:
			if answered = *to != nil; answered && **to != 0 {
				value = strconv.FormatInt(**to, 10)
			}
		}
		if answered {
			changes = append(changes, Change{each.variable, value})
		}
	}
	return changes
}
