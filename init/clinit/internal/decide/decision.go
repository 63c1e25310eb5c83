// SPDX-License-Identifier: Apache-2.0

package decide

import "time"

// State is what a node does about a group.
type State string

// The states of a group on a node.
const (
	Apart     State = "apart"     // the node is in no cluster
	Learning  State = "learning"  // it does not know yet what is wanted
	Unwanted  State = "unwanted"  // nobody wants the group to run
	Held      State = "held"      // it is frozen: nothing is started, stopped or moved
	KeptAway  State = "kept away" // not here, until somebody does something
	Waiting   State = "waiting"   // not here yet: only time is missing
	Elsewhere State = "elsewhere" // another node has it
	Asking    State = "asking"    // this node asks for the lease
	Cleaning  State = "cleaning"  // it has the lease, and the stop lines run first
	Testing   State = "testing"   // the test lines run
	Starting  State = "starting"  // the lines of the level start
	Running   State = "running"   // the level is reached
	Migrating State = "migrating" // its guest runs here, and moves to another node
	Leaving   State = "leaving"   // it stops, and then the lease is given up
	Stuck     State = "stuck"     // something of it does not end: it runs nowhere
)

// Reason is why a group is in its state.
type Reason string

// The reasons. Their text is for the record of a daemon; people read Explain.
const (
	Fine          Reason = ""
	NotJoined     Reason = "not joined"
	NotKnown      Reason = "not known"
	NotInTable    Reason = "not in the table"
	Unable        Reason = "unable"
	StillHere     Reason = "still here"
	IsDrained     Reason = "drained"
	IsHalted      Reason = "halted"
	IsFrozen      Reason = "frozen"
	IsBarred      Reason = "barred"
	NoLevel       Reason = "no level"
	HasRival      Reason = "rival"
	HasFailed     Reason = "failed"
	CheckFails    Reason = "a check fails"
	WorksNowhere  Reason = "works nowhere"
	WaitsForNode  Reason = "waits for a node"
	GoesToTarget  Reason = "goes to another node"
	OthersFirst   Reason = "others first"
	JustLeft      Reason = "just left"
	HasOwner      Reason = "another node has it"
	OnOtherSide   Reason = "own group elsewhere"
	IsIsolated    Reason = "isolated"
	WasAsked      Reason = "asked to move"
	DaemonEnds    Reason = "the daemon ends"
	ClusterLost   Reason = "the cluster is lost"
	CannotEnd     Reason = "cannot end"
	LastNode      Reason = "cannot end on the last node"
	HasStray      Reason = "stray"
	IsExcluded    Reason = "excluded"
	NeedsLeader   Reason = "needs its leader"
	NeedsLocal    Reason = "needs a local group"
	ClusterStalls Reason = "the cluster stalls"

	// Of libvirt guests.
	Unprotected Reason = "no hook"
	NeedsOffer  Reason = "needs an offer"
	IsQueued    Reason = "queued"
	GoesLive    Reason = "migrates"
	IsCanceled  Reason = "migration canceled"
	NotMigrated Reason = "not migrated"
	Migrated    Reason = "migrated"
	Unfollowed  Reason = "no daemon follows"
)

// Do is what a node has to do about a group.
type Do string

// The acts.
const (
	Nothing Do = ""
	Ask     Do = "ask"     // try once to get the lease
	Bring   Do = "bring"   // bring the group to the level of the decision
	Restart Do = "restart" // stop it by its stop lines, and then decide again
	Halt    Do = "halt"    // stop it by its stop lines, and end what is left
	Kill    Do = "kill"    // end its processes at once, then run its stop lines
	GiveUp  Do = "give up" // give the lease back
	Pull    Do = "pull"    // ask the owner to give the group to this node
	Reset   Do = "reset"   // reset this machine

	Migrate Do = "migrate" // migrate its guest to the node in Detail
	Cancel  Do = "cancel"  // abort that; Detail says why
	Direct  Do = "direct"  // make Move.Host its target
	Refuse  Do = "refuse"  // publish Move.Failure, and remove Move.Target
)

// Decision is what a node does about a group now.
type Decision struct {
	State   State
	Why     Reason
	Detail  string        // the node, group or line that Why is about
	Until   time.Duration // when time alone changes the decision; 0: never
	Do      Do
	Level   string // with Bring
	Arrived bool   // where the group was told to go is settled, and can be forgotten
}
