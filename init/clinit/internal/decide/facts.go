// SPDX-License-Identifier: Apache-2.0

package decide

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
)

// Facts are what a node knows when it decides about one group. All times are from a monotonic clock that starts at
// boot.
type Facts struct {
	Now          time.Duration
	PollInterval time.Duration // between two polls of the cluster; most delays are multiples of it
	Cooldown     time.Duration // how long a node waits before it acquires a group that it has just resigned
	Node         string        // the name of this node
	Table        Policy
	Local        group.View // the state of the group on this node, from the engine

	Restarts int    // restarts of the group or its lines on this node, within the table's time window
	Cause    string // the cause of the last restart
	Crashes  int    // changes with each restart after a failure on the group's owner

	OtherReady  bool // another node lacks nothing for the group, and has not failed with it lately
	HolderUnfit bool // another node has the group, but lacks a link, a volume or a local group for it

	ColdUntil       time.Duration // until when a cold start reserves the group for other nodes; 0: it does not
	RefusesFailback bool          // this node would not start the group, or one that moves with it

	Conflict     string // a conflicting group that is on this node; "": none
	Stray        string // a unit or an address of the group that is on this node without it; "": none
	Evicting     bool   // Stray is being removed
	Primary      Primary
	Unready      bool   // the standby checks have found that this machine lacks something, or its /run is full
	Unchecked    bool   // the standby checks have no result yet
	Outranked    bool   // Unready, and another node is better prepared
	MissingLocal string // a local group that it needs and that is down here, while another node is ready; "": none
	Fault        string // a fault of a volume or a link that keeps it off this node; "": none
	Yields       bool   // it is free, and a node with fewer groups should take it
	Pinned       bool   // a colocated group is frozen on this node
	Colocated    string // a colocated group that is still on this node; "": none
	Guest        Guest
	Desired      Desired
	Lease        Lease
	Member       Member
}

// Primary is the group with which this one is colocated by the setting "with".
type Primary struct {
	Name  string // empty if the group has no primary
	Here  bool   // this node owns it, and it is not leaving
	Away  bool   // it is leaving this node or is not on it; if neither Here nor Away is set, that is not known yet
	Stuck bool   // it cannot leave this node
}

// Policy is what the table says about the group. The quoted words are settings of cltab(5).
type Policy struct {
	Defined      bool          // the table has lines for the group, and makes it a cluster group
	Unable       string        // why this node can never run it; "": it can
	Prefer       []string      // its preferred nodes, best first
	Failback     bool          // it moves back to a more preferred node that has rejoined
	Failures     int           // this many failures within Within bar the group from this node; 0: no limit
	Within       time.Duration // how long a failure counts; 0: only the last one does
	Roams        bool          // it leaves a node that is isolated
	Restarts     int           // how many failures are answered by a restart on the same node
	SetsRestarts bool          // Restarts is a setting, and not the default
	Excluded     bool          // the setting "only" does not name this node
	UnknownNode  bool          // the setting "only" names an unknown node, which may be a misspelling of this one
	HasColocated bool          // it is the primary of other groups
	Reset        bool          // a node that cannot stop it resets itself
}

// Rank returns how many nodes are preferred to the given one.
func (p *Policy) Rank(node string) int {
	if i := slices.Index(p.Prefer, node); i >= 0 {
		return i
	}
	return len(p.Prefer)
}

// Desired is the desired state of the group.
type Desired struct {
	Known  bool   // it has been read since this node joined the cluster
	Level  string // "": none was set
	Frozen bool   // no node starts, stops or moves the group
}

// Lease is what the node knows about the group's lease, which is the right to run it.
type Lease struct {
	Owned         bool   // this daemon holds it
	Lost          bool   // the cluster was lost while this daemon held it, so another node soon starts the group
	MoveRequested bool   // this node was asked to resign
	NameClash     bool   // when this node last acquired it, another node ran a local group of that name
	Unfenced      bool   // this daemon holds it, and a dead node may still write to the group's disks
	FenceFails    bool   // the last attempt to fence that node has failed
	Holder        string // the node that the others read as its owner; "": none
	HolderUnknown bool   // it has an owner, and it is not known which
	Target        string // the node to which the group was told to move; "": none
	Healthy       bool   // another node runs the group at its desired level, and all checks pass
}

// Member is the state of this node in the cluster.
type Member struct {
	Joined       bool          // this node is in the cluster's lock domain
	Lost         bool          // it has lost the cluster, and not joined again yet
	Formed       bool          // it waits for no other node
	FormDeadline time.Duration // when it stops waiting at the latest
	Missing      []string      // nodes whose daemon is not in the cluster
	Alone        bool          // no other node is present
	Drained      bool          // this node is to run no cluster groups
	Halted       bool          // all cluster groups are to stop
	CutOff       bool          // none of the known connections, the addresses that test the network, answers this node
	Isolated     bool          // CutOff for some time, while another node has a known connection that answers
	Stalled      bool          // a node is being recovered or the disk does not answer, so services block through no fault of their own
	Split        bool          // the lock domain is split, so any group may run on another node
	Hazard       string        // why the start of a group could crash this node; a running group stays
	HasStandby   bool          // another node is known to be able to take the group
	ShuttingDown bool          // this daemon shuts down for good
}

// Memory is what a node remembers about a group between decisions. The state file keeps it across a restart or an
// upgrade of the daemon, so the JSON names must not change.
//
// In the comments below, "it" is the group. The times are those of Facts.Now. A group is cured when it has worked for
// curePolls on some node.
type Memory struct {
	Leaving      Reason          `json:",omitempty"`          // why it has to leave, until nothing of it is here
	Failures     []time.Duration `json:",omitempty"`          // when it has failed here
	Cause        string          `json:",omitempty"`          // what has failed last
	Tries        int             `json:",omitempty"`          // how often it has failed here in a row
	Failed       bool            `json:",omitempty"`          // it has failed here, and has neither run here nor been cured since
	Barred       bool            `json:",omitempty"`          // it has failed too often, and an administrator has to clear it
	Unrecovered  bool            `json:"Fruitless,omitempty"` // it has left this node for a failing check, and is not cured yet
	Attempts     int             `json:"Returns,omitempty"`   // the moves and late restarts by this node that have not cured it
	Restarted    int             `json:",omitempty"`          // the restarts for a failing check that have not cured it
	WorksSince   time.Duration   `json:",omitempty"`          // since when it works on some node; 0: it does not
	Crashes      int             `json:",omitempty"`          // the last Facts.Crashes
	StopTries    int             `json:",omitempty"`          // how often its failed stop was repeated
	NextStop     time.Duration   `json:",omitempty"`          // when that is next due
	StayUntil    time.Duration   `json:"Stays,omitempty"`     // until when it stays although it fails
	NoneReady    bool            `json:",omitempty"`          // it stays with a failing check, and no other node was ready
	Served       bool            `json:",omitempty"`          // it has worked on some node since an administrator last stopped it
	Roamed       bool            `json:",omitempty"`          // it has left this node because of isolation; if it returns, it stays
	FailbackDone bool            `json:"AskedBack,omitempty"` // since it rejoined, this node has requested a failback or decided against one
	FreeSince    time.Duration   `json:"Free,omitempty"`      // since when this node could take it; 0: it cannot
	ResignedAt   time.Duration   `json:"Left,omitempty"`      // when this node last resigned its lease
	Target       string          `json:",omitempty"`          // the last Lease.Target
	TargetSince  time.Duration   `json:"Told,omitempty"`      // since when the target could have acquired it
	Move         Move            `json:",omitzero"`
}

// Clear forgets that the group has failed here.
func (m Memory) Clear() Memory {
	m.FailbackDone = m.FailbackDone && len(m.Failures) == 0 // the failures have prevented the failback
	m.Failures = nil
	m.Barred = false
	m.Failed = false
	if m.Leaving != HasFailed { // else it still explains why the group leaves
		m.Cause = ""
	}
	// The group was left running on this node although it does not work.
	stayed := m.StayUntil != 0 && m.WorksSince == 0
	m = m.Recovered()
	if stayed {
		m.StayUntil = 1 // a time long past, so that the other nodes are tried now; 0 would mean "not set"
	}
	return m
}

// Recovered forgets what was tried to cure the group.
func (m Memory) Recovered() Memory {
	m.Unrecovered = false
	m.Attempts = 0
	m.Restarted = 0
	m.StayUntil = 0
	m.NoneReady = false
	return m
}

// State is what a node does about a group.
type State string

// The states of a group on a node.
const (
	NotMember  State = "apart"     // the node is in no cluster
	Syncing    State = "learning"  // the desired state has not been read yet
	Unwanted   State = "unwanted"  // the group has no desired level, or the cluster is halted
	Held       State = "held"      // it is frozen: nothing is started, stopped or moved
	Ineligible State = "kept away" // this node may not run it until something changes
	Waiting    State = "waiting"   // this node may run it after a delay
	Elsewhere  State = "elsewhere" // another node has it
	Acquiring  State = "asking"    // this node tries to acquire the lease
	Cleaning   State = "cleaning"  // this node holds the lease, and runs the stop lines first
	Testing    State = "testing"   // the test lines run
	Starting   State = "starting"  // the lines of the level start
	Running    State = "running"   // the level is reached
	Migrating  State = "migrating" // its guest runs here, and moves to another node
	Leaving    State = "leaving"   // it stops, and then this node resigns
	Stuck      State = "stuck"     // part of it cannot be stopped, so it runs nowhere
)

// Reason is why a group is in its state.
type Reason string

// The reasons. Their values are stored in the state file. Package placement turns them into messages.
const (
	NoReason      Reason = ""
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
	HasConflict   Reason = "rival"
	HasFailed     Reason = "failed"
	CheckFails    Reason = "a check fails"
	WorksNowhere  Reason = "works nowhere"
	WaitsForNode  Reason = "waits for a node"
	GoesToTarget  Reason = "goes to another node"
	OthersFirst   Reason = "others first"
	JustLeft      Reason = "just left"
	HasOwner      Reason = "another node has it"
	NameClash     Reason = "own group elsewhere"
	IsIsolated    Reason = "isolated"
	MoveRequested Reason = "asked to move"
	ShuttingDown  Reason = "the daemon ends"
	ClusterLost   Reason = "the cluster is lost"
	CannotStop    Reason = "cannot end"
	LastNode      Reason = "cannot end on the last node"
	HasStray      Reason = "stray"
	IsExcluded    Reason = "excluded"
	NeedsPrimary  Reason = "needs its leader"
	NeedsLocal    Reason = "needs a local group"
	HasFault      Reason = "a volume or link is lost"
	DomainSplit   Reason = "the domain is split"
	ClusterStalls Reason = "the cluster stalls"
	AwaitsFence   Reason = "waits for the fence"

	// Of libvirt guests.
	Unprotected   Reason = "no hook"
	NeedsOffer    Reason = "needs an offer"
	IsQueued      Reason = "queued"
	LiveMigration Reason = "migrates"
	IsCanceled    Reason = "migration canceled"
	NotMigrated   Reason = "not migrated"
	Migrated      Reason = "migrated"
	Unmanaged     Reason = "no daemon follows"
)

// Action is what a node has to do about a group.
type Action string

// The actions.
const (
	Nothing   Action = ""
	Acquire   Action = "ask"        // try once to acquire the lease
	SetLevel  Action = "bring"      // bring the group to the level of the decision
	Restart   Action = "restart"    // run its stop lines, and then decide again
	Halt      Action = "halt"       // run its stop lines, and kill what is left
	RetryStop Action = "stop again" // run its stop lines again, after one has failed
	Kill      Action = "kill"       // kill its processes at once, then run its stop lines
	Resign    Action = "give up"    // release the lease
	Failback  Action = "pull"       // ask the owner to hand the group over to this node
	Reset     Action = "reset"      // reset this machine

	Migrate       Action = "migrate" // migrate its guest to the node in Detail
	Cancel        Action = "cancel"  // abort the migration; Detail says why
	SetTarget     Action = "direct"  // make Move.Host its target
	ReportFailure Action = "refuse"  // publish Move.Failure, and remove Move.Target
)

// Decision is what a node does about a group now.
type Decision struct {
	State       State
	Why         Reason        // NoReason if the state needs no explanation
	Detail      string        // the node, group or line that Why is about
	Until       time.Duration // when time alone changes the decision; 0: never
	Action      Action
	Level       string // for SetLevel
	ClearTarget bool   // the move is over, so its target can be cleared
}
