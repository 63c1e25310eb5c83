// SPDX-License-Identifier: Apache-2.0

package settings

import "slices"

// The members of a cluster must agree on most variables. clbuild is the program
// that copies the configuration from one node to the others.

// scope says whether a variable must be the same on all nodes. A new node gets all that are not local.
type scope int

const (
	local    scope = iota // each node has its own value
	copied                // shared, and clbuild copies it to the members
	compared              // shared, but clbuild only reports a difference
)

type definition struct {
	name  string
	scope scope
}

// definitions returns all variables, those of the init script first, in its order. Add a new one at the end, as local
// or compared: nodes of different versions identify the compared ones by their order.
func definitions() []definition {
	return []definition{
		{Enabled, local},
		{Stack, copied},
		{BootCluster, copied},
		{HeartbeatThreshold, copied},
		{IdleTimeoutMS, copied},
		{KeepaliveDelayMS, copied},
		{ReconnectDelayMS, copied},
		{FenceMethod, copied},
		{Node, local},
		{KnownConnections, copied},
		{StorageFencing, copied},
		{IfDeclaredDead, compared},
		{FenceAfter, copied},
		{FenceRestart, copied},
		{WatchdogFencing, copied},
		{LockGroup, compared},
		{Notify, copied},
	}
}

func variables() (names []string) {
	for _, d := range definitions() {
		names = append(names, d.name)
	}
	return names
}

// Shared returns the variables that should be the same on all nodes, in a fixed order. Defaults are filled in, so
// the values of two nodes can be compared. If O2CB_NOTIFY is a URL, it returns only the host.
func (s *Settings) Shared() []Change { return s.values(copied, compared) }

// Uncopied returns those of [Settings.Shared] that clbuild does not copy to the members of a cluster.
func (s *Settings) Uncopied() []Change { return s.values(compared) }

func (s *Settings) values(scopes ...scope) (all []Change) {
	for _, d := range definitions() {
		if slices.Contains(scopes, d.scope) {
			all = append(all, Change{d.name, s.value(d.name)})
		}
	}
	return all
}
