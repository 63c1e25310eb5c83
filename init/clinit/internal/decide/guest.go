// SPDX-License-Identifier: Apache-2.0

package decide

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
)

// A libvirt guest moves before its lease does. The owner keeps the lease during a migration, so a failed one changes
// nothing. Once the guest is on another host, whether clinit or an administrator migrated it, the owner sets that
// host as the target and resigns. The libvirt hook, not the lease, keeps the guest from running twice.

// offerPolls is how long the owner waits for a node that accepts the guest, or says that it runs it.
const offerPolls = 10

// Guest holds the facts about the libvirt guest of a group.
type Guest struct {
	Is          bool    // the group is a guest; if not, the other fields do not apply
	Here        bool    // its QEMU runs on this node
	Unprotected bool    // the libvirt hook is not enabled on this node
	Host        string  // the other node on which the guest was found; "": none
	Offers      []Offer // from the other daemons that know the guest, best first
	Queued      bool    // too many other guests are migrating from this node
	PrimaryNode string  // the node on which its primary is or will be; may be empty
}

// Offer says whether a node accepts a guest.
type Offer struct {
	Node    string
	Refusal string // empty if it does
	Runs    bool   // the guest's QEMU runs there
}

// offer returns the offer of a node, and whether that node has made one.
func (g *Guest) offer(node string) (Offer, bool) {
	if at := slices.IndexFunc(g.Offers, func(o Offer) bool { return o.Node == node }); at >= 0 {
		return g.Offers[at], true
	}
	return Offer{}, false
}

// Move is what the owner of a guest remembers about migrating it. It is part of Memory.
type Move struct {
	Why     Reason        `json:",omitempty"` // why the guest has to leave
	Target  string        `json:",omitempty"` // the destination that a command has named
	Since   time.Duration `json:",omitempty"` // since when no node accepts it
	Tried   []string      `json:",omitempty"` // the nodes to which it has failed to migrate
	Retry   time.Duration `json:",omitempty"` // when all nodes are tried again
	Failure string        `json:",omitempty"` // of the last attempt
	Host    string        `json:",omitempty"` // the node to which it has moved
	Found   time.Duration `json:",omitempty"` // when it was first seen there

	HandledID      uint64 `json:"Seen,omitempty"`   // the last migration whose failure was handled
	RequestHandled bool   `json:"Asked,omitempty"`  // Lease.MoveRequested, which is never withdrawn, was handled
	Unpublished    bool   `json:"Unsaid,omitempty"` // Failure or Host is not published yet; the caller resets it
}

// reset forgets the attempts so far.
func (v *Move) reset(why Reason, target string) {
	*v = Move{Why: why, Target: target, HandledID: v.HandledID, RequestHandled: v.RequestHandled}
}

// Accepts returns why this node would not take over a guest, or NoReason. It ignores a freeze: a frozen guest
// migrates when its host shuts down.
func Accepts(f Facts, m Memory) Reason {
	f.Lease.Target = f.Node
	f.Primary = Primary{}
	f.Desired.Frozen = false
	return mayRun(&f, &m).Why
}

// mustAcquire reports whether this node acquires a free lease because the guest runs here. No other node could
// control the guest, so preferences and failures do not count. A drained node acquires the lease too, and then
// migrates the guest away.
func mustAcquire(f *Facts) bool {
	if !f.Guest.Here || f.Member.ShuttingDown || f.Lease.NameClash {
		return false
	}
	managed := f.Table.Defined && hasDesiredLevel(f)
	suspended := f.Member.Halted || f.Desired.Frozen
	return managed && (!suspended || f.Lease.Target == f.Node)
}

func hasDesiredLevel(f *Facts) bool { return f.Desired.Known && f.Desired.Level != "" }

// staysFrozen reports whether a frozen guest is left as it is. It still leaves a host that shuts down, and the next host adopts it.
func staysFrozen(f *Facts) bool {
	notStarted := f.Local.Level == "" || f.Local.Level == group.TestLevel
	arrives := f.Desired.Level == cltab.GuestLevel && f.Guest.Here && notStarted
	leaves := f.Member.ShuttingDown && f.Local.Level == cltab.GuestLevel
	return f.Desired.Frozen && !arrives && !leaves
}

// falseAlarm reports whether the check of QEMU's process has failed although that process runs. The check could not
// start or has timed out, which is no reason to reboot the guest.
func falseAlarm(f *Facts) bool {
	return f.Guest.Here && strings.HasPrefix(f.Local.Ill, cltab.GuestCheck+" ")
}

// withGuest decides for the owner of a guest. If it returns false, the rules for all groups apply, and these may shut
// the guest down. The first case that matches wins.
func withGuest(f *Facts, m *Memory) (Decision, bool) {
	g, v := &f.Local, &m.Move
	switch {
	case v.Unpublished && m.Leaving == Migrated:
		// The guest has migrated. Publish its host as the target before resigning, so that the lease goes there.
		return Decision{
			State:  Leaving,
			Why:    Migrated,
			Detail: v.Host,
			Action: SetTarget,
			Until:  f.Now + f.PollInterval,
		}, true
	case m.Leaving != NoReason || g.Stuck || g.Ending:
		// The group is already leaving or stopping.
		return Decision{}, false
	case v.Unpublished:
		// A migration has failed, and the other nodes do not know that yet.
		return Decision{
			State:  Running,
			Why:    NotMigrated,
			Detail: v.Failure,
			Action: ReportFailure,
			Until:  f.Now + f.PollInterval,
		}, true
	case g.Migrating:
		return migrating(f, v), true
	case g.Booting && !f.Member.Stalled:
		// Let the start finish. A stop would find no guest yet, and libvirt would complete the start afterwards.
		return Decision{State: Starting}, true
	case !hasDesiredLevel(f) || staysFrozen(f) || f.Lease.NameClash:
		return Decision{}, false
	case !f.Guest.Here:
		return followGuest(f, m)
	case g.Broken != "" || g.Held:
		// From here on, the guest's QEMU runs on this node. This group has failed, or waits for another group.
		return Decision{}, false
	case g.Level == "" || g.Level != cltab.GuestLevel && f.Desired.Level == cltab.GuestLevel:
		return advance(f, m), true // the start line adopts a guest that is already running
	case f.Desired.Level != cltab.GuestLevel || f.Member.Halted:
		// The guest was told to stop.
		return Decision{}, false
	}
	return depart(f, m)
}

// migrating waits for the end of a migration, and cancels one that has become pointless.
func migrating(f *Facts, v *Move) Decision {
	to, why := f.Local.Migration.To, ""
	final := v.Why == ShuttingDown || v.Why == NeedsPrimary // the guest cannot stay, so a new target does not cancel the migration
	switch offer, _ := f.Guest.offer(to); {
	case !f.Local.Migration.Busy:
		// No migration is in progress that could be canceled.
	case f.Member.Halted || f.Desired.Known && f.Desired.Level != cltab.GuestLevel:
		why = "the guest was told to stop"
	case v.Target != "" && f.Lease.Target == f.Node && v.Why != NeedsPrimary, staysFrozen(f):
		why = "the guest was told to stay"
	case targetsOtherNode(f) && f.Lease.Target != to && !final:
		why = "the guest was told to go to " + f.Lease.Target
	case slices.Contains(f.Member.Missing, to):
		why = "clinit on " + to + " has left the cluster"
	case offer.Refusal != "":
		why = offer.String()
	}
	if why != "" {
		return Decision{State: Migrating, Why: IsCanceled, Detail: why, Action: Cancel}
	}
	return Decision{State: Migrating, Why: LiveMigration, Detail: to}
}

// followGuest decides for an owner on which the guest's QEMU does not run. It passes the lease to the node that has
// the guest. If no daemon there would acquire the lease, this node keeps it: the guest's check then notices when the
// guest ends.
func followGuest(f *Facts, m *Memory) (Decision, bool) {
	host := f.Guest.Host
	if offer, known := f.Guest.offer(host); known {
		// Wait a limited time until the host's offer says that the guest runs there. While the lease is free, only
		// that offer tells the other nodes that the guest runs.
		m.Move.Found = cmp.Or(m.Move.Found, f.Now)
		if !offer.Runs && f.Now < m.Move.Found+offerPolls*f.PollInterval {
			return Decision{State: Migrating, Why: LiveMigration, Detail: host, Until: f.Now + f.PollInterval}, true
		}
		m.Leaving, m.Move = Migrated, Move{Host: host, Unpublished: true}
		return withGuest(f, m)
	}
	g := &f.Local
	started := g.Level == cltab.GuestLevel && g.Level == f.Desired.Level && !g.Held
	seemsHealthy := started && g.Ill == "" && g.Broken == ""
	clusterRuns := !f.Member.Halted && !f.Member.Stalled
	if host == "" && seemsHealthy && clusterRuns {
		return stay(f, m) // until its check finds that it has ended or migrated
	}
	mustLeave := f.Member.ShuttingDown || f.Member.Halted || f.Member.Drained
	if host == "" || g.Level != f.Desired.Level || mustLeave {
		return Decision{}, false
	}
	return Decision{State: Held, Why: Unmanaged, Detail: host}, true
}

// departure returns why a running guest has to leave this node, or NoReason if it stays. to is the destination, or ""
// if any node will do. The first reason that applies wins.
func departure(f *Facts, m *Memory) (why Reason, to string) {
	primaryCanMove := f.Primary.Here && !f.Primary.Stuck
	switch {
	case f.Primary.Away && f.Guest.PrimaryNode != f.Node:
		return NeedsPrimary, f.Guest.PrimaryNode
	case f.Primary.Name != "" && (!f.Member.ShuttingDown || primaryCanMove):
		return NoReason, "" // its primary chooses the node
	case f.Member.ShuttingDown:
		return ShuttingDown, ""
	case targetsOtherNode(f):
		return MoveRequested, f.Lease.Target
	case f.Lease.MoveRequested && !m.Move.RequestHandled:
		return MoveRequested, ""
	case f.Member.Drained && !f.Pinned:
		return IsDrained, ""
	case f.Table.Excluded && !f.Table.UnknownNode:
		return IsExcluded, ""
	case f.Table.Roams && f.Member.Isolated:
		return IsIsolated, ""
	case f.MissingLocal != "" && !f.Pinned && !f.Member.Stalled:
		return NeedsLocal, ""
	}
	return NoReason, ""
}

// depart migrates a running guest that has to leave. After a failure the guest stays, unless its daemon shuts down or
// its primary has left.
func depart(f *Facts, m *Memory) (Decision, bool) {
	v := &m.Move
	v.Found, v.RequestHandled = 0, v.RequestHandled && f.Lease.MoveRequested // the next daemon has a new lease, without a request
	why, to := departure(f, m)
	// Record each failed migration once.
	if last := f.Local.Migration; last.Failure != "" && last.ID != v.HandledID {
		v.HandledID, v.Tried = last.ID, append(slices.Clone(v.Tried), last.To)
		v.Failure = fmt.Sprintf("the migration to %s failed: %s", last.To, last.Failure)
	}
	// Try all nodes again after the backoff, or when the reason or the destination has changed.
	retryDue := v.Retry != 0 && f.Now >= v.Retry
	if retryDue || why != v.Why || to != v.Target {
		v.reset(why, to)
	}
	final := why == ShuttingDown || why == NeedsPrimary
	if why == NoReason {
		return stay(f, m)
	}
	// next is the best node that accepts the guest and has not been tried, or -1.
	next := slices.IndexFunc(f.Guest.Offers, func(o Offer) bool {
		matches := to == "" || o.Node == to
		return o.Refusal == "" && matches && !slices.Contains(v.Tried, o.Node)
	})
	noDestination := next < 0 || why == NeedsPrimary && to == ""
	switch {
	case final && (noDestination || len(v.Tried) > 0):
		// The guest can neither stay nor migrate. The rules for all groups shut it down.
		m.Leaving = why
		return Decision{}, false
	case next >= 0 && f.Guest.Queued:
		return Decision{State: Migrating, Why: IsQueued, Until: f.Now + f.PollInterval}, true
	case next >= 0:
		v.Since, v.Retry = 0, 0
		node := f.Guest.Offers[next].Node
		return Decision{State: Migrating, Why: LiveMigration, Detail: node, Action: Migrate}, true
	case v.Retry != 0:
		// All attempts have failed. The guest stays until the backoff ends.
		d, decided := stay(f, m)
		if d.State == Running && d.Why == NoReason {
			d.Why = NotMigrated
			d.Detail = v.Failure
			d.Until = v.Retry
		}
		return d, decided
	case len(v.Tried) == 0:
		// No node accepts the guest yet. Wait a limited time for an offer.
		v.Since = cmp.Or(v.Since, f.Now)
		if until := v.Since + offerPolls*f.PollInterval; f.Now < until {
			return Decision{State: Migrating, Why: NeedsOffer, Until: until}, true
		}
		v.Failure = refusals(f, to)
	}
	// Give up for now. withGuest publishes the failure.
	v.Retry = f.Now + retryPolls*f.PollInterval
	v.Unpublished = true
	v.RequestHandled = f.Lease.MoveRequested
	return withGuest(f, m)
}

// stay keeps a running guest on this node, whatever would make another group leave. Only its checks can still end it.
func stay(f *Facts, m *Memory) (Decision, bool) {
	// Decide with a copy of the facts that lacks every reason to move the guest.
	pinned := *f
	pinned.Member.ShuttingDown, pinned.Member.Drained = false, false
	pinned.Lease.MoveRequested, pinned.Primary.Away = false, false
	pinned.Table.Excluded = false
	pinned.Table.Roams = false
	pinned.MissingLocal = ""
	*m, _ = checkLeave(&pinned, *m)
	if m.Leaving != NoReason {
		return Decision{}, false
	}
	return advance(&pinned, m), true
}

// refusals says why no node accepts the guest, or why the node to does not.
func refusals(f *Facts, to string) string {
	var all []string
	for _, o := range f.Guest.Offers {
		if to == "" || o.Node == to {
			all = append(all, o.String())
		}
	}
	switch {
	case len(all) > 0:
		return strings.Join(all, "; ")
	case to != "":
		return NoOffer(to)
	}
	return "no other node has a clinit that knows the guest"
}

// String describes a refusal.
func (o Offer) String() string { return "node " + o.Node + " does not accept it: " + o.Refusal }

// NoOffer describes a node that has made no offer.
func NoOffer(node string) string {
	return "clinit on " + node + " does not know the guest: it is stopped, or has a different table"
}

// skipsCleaning reports whether a group starts without its stop lines. They would shut down a guest that has just arrived.
func skipsCleaning(f *Facts) bool {
	return f.Guest.Is && f.Local.Level == "" && f.Desired.Level != group.StopLevel
}
