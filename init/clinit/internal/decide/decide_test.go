// SPDX-License-Identifier: Apache-2.0

package decide

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
)

// free is a group that this node may take: it is wanted, and no node has it.
func free() Facts {
	return Facts{Now: 1000 * time.Second, PollInterval: time.Second, Node: "a", Table: Policy{Defined: true, Within: time.Hour},
		Desired: Desired{Known: true, Level: "run"}, Member: Member{Joined: true, Formed: true, HasStandby: true}, OtherReady: true}
}

// TestDecide has one line for each rule that people ask about. The simulator tries them together.
func TestDecide(t *testing.T) {
	mine := func(f *Facts, level string) {
		f.Lease.Owned, f.Lease.Holder, f.Local = true, f.Node, group.View{Level: level, Used: level == "run"}
	}
	for _, test := range []struct {
		name   string
		set    func(*Facts, *Memory)
		state  State
		why    Reason
		do     Action
		moment time.Duration // Until
	}{
		{"free", func(*Facts, *Memory) {}, Acquiring, NoReason, Acquire, 0},
		{"drained", func(f *Facts, _ *Memory) { f.Member.Drained = true }, Ineligible, IsDrained, Nothing, 0},
		{"a preferred node is there", func(f *Facts, _ *Memory) { f.Table.Prefer = []string{"b", "a"} }, Waiting, OthersFirst, Nothing, 1002 * time.Second},
		{"it lacks a program, and the holder cannot be read", func(f *Facts, _ *Memory) {
			f.Unready, f.Outranked, f.Lease.HolderUnknown = true, true, true
		}, Waiting, OthersFirst, Nothing, 1004 * time.Second},
		{"no known connection answers", func(f *Facts, _ *Memory) { f.Member.CutOff = true }, Waiting, OthersFirst, Nothing, 1010 * time.Second},
		{"cut off, but told to take it", func(f *Facts, _ *Memory) { f.Member.CutOff, f.Lease.Target = true, "a" }, Acquiring, NoReason, Acquire, 0},
		{"told to go elsewhere", func(f *Facts, _ *Memory) { f.Lease.Target = "b" }, Waiting, GoesToTarget, Nothing, 1020 * time.Second},
		{"failed a moment ago", func(f *Facts, m *Memory) { m.Failures = []time.Duration{f.Now - 10*time.Second} }, Waiting, HasFailed, Nothing, 1050 * time.Second},
		{"failed a moment ago, and no other node is there", func(f *Facts, m *Memory) {
			f.Member.Alone, m.Tries, m.Failures = true, 2, []time.Duration{f.Now - time.Second}
		}, Waiting, HasFailed, Nothing, 1003 * time.Second},
		{"a rival runs here", func(f *Facts, _ *Memory) { f.Conflict = "db" }, Ineligible, HasConflict, Nothing, 0},
		{"a daemon before this one had it", func(f *Facts, _ *Memory) { f.Local = group.View{Level: "run", Used: true}; f.Desired.Known = false }, Acquiring, NoReason, Acquire, 0},
		{"its lease was left here, and it is frozen", func(f *Facts, _ *Memory) { f.Lease.Holder, f.Desired.Frozen = "a", true }, Acquiring, NoReason, Acquire, 0},
		{"another node has what runs here", func(f *Facts, _ *Memory) { f.Lease.Holder, f.Local = "b", group.View{Level: "run"} }, Leaving, HasOwner, Kill, 0},
		{"the cluster is lost, and a daemon before this one had it", func(f *Facts, _ *Memory) {
			f.Local = group.View{Level: "run"}
			f.Member.Joined, f.Member.Lost = false, true
		}, Leaving, ClusterLost, Kill, 0},
		{"it comes back", func(f *Facts, _ *Memory) { f.Lease.Holder, f.Table.Prefer, f.Table.Failback = "b", []string{"a"}, true }, Elsewhere, HasOwner, Failback, 0},
		{"it comes back, and lacks a program", func(f *Facts, _ *Memory) {
			f.Lease.Holder, f.Table.Prefer, f.Table.Failback, f.Unready = "b", []string{"a"}, true, true
		}, Elsewhere, HasOwner, Nothing, 0},
		{"the record of a frozen group is lost", func(f *Facts, _ *Memory) { mine(f, ""); f.Local.Used, f.Desired.Frozen = true, true }, Held, IsFrozen, Nothing, 0},
		{"the lease is new", func(f *Facts, _ *Memory) { mine(f, "") }, Cleaning, NoReason, SetLevel, 0},
		{"stopped, and wanted", func(f *Facts, _ *Memory) { mine(f, "stop") }, Testing, NoReason, SetLevel, 0},
		{"drained, and a frozen group runs with it", func(f *Facts, _ *Memory) { mine(f, "run"); f.Member.Drained, f.Pinned = true, true }, Running, NoReason, Nothing, 0},
		{"tested", func(f *Facts, _ *Memory) { mine(f, "test") }, Starting, NoReason, SetLevel, 0},
		{"it runs", func(f *Facts, _ *Memory) { mine(f, "run") }, Running, NoReason, Nothing, 0},
		{"free, and a start could crash the node", func(f *Facts, _ *Memory) { f.Member.Hazard = "old socket" }, Ineligible, Unable, Nothing, 0},
		{"stopped, and a start could crash the node", func(f *Facts, _ *Memory) { mine(f, "stop"); f.Member.Hazard = "old socket" }, Leaving, Unable, Halt, 0},
		{"it runs despite that", func(f *Facts, _ *Memory) { mine(f, "run"); f.Member.Hazard = "old socket" }, Running, NoReason, Nothing, 0},
		{"its daemon restarts despite that", func(f *Facts, _ *Memory) {
			f.Local, f.Member.Hazard = group.View{Level: "run", Used: true}, "old socket"
		}, Acquiring, NoReason, Acquire, 0},
		{"free in a split domain", func(f *Facts, _ *Memory) { f.Member.Split = true }, Ineligible, DomainSplit, Nothing, 0},
		{"tested in a split domain", func(f *Facts, _ *Memory) { mine(f, "test"); f.Member.Split = true }, Leaving, DomainSplit, Halt, 0},
		{"it runs in a split domain", func(f *Facts, _ *Memory) { mine(f, "run"); f.Member.Split = true }, Running, NoReason, Nothing, 0},
		{"its daemon restarts in a split domain", func(f *Facts, _ *Memory) { f.Local, f.Member.Split = group.View{Level: "run", Used: true}, true }, Acquiring, NoReason, Acquire, 0},
		{"its check fails in a split domain", func(f *Facts, _ *Memory) {
			mine(f, "run")
			f.Member.Split, f.Table.Restarts, f.Local.Ill, f.Local.Worked = true, 5, "check", true
		}, Running, DomainSplit, Nothing, 0},
		{"it has failed", func(f *Facts, _ *Memory) { mine(f, "run"); f.Local.Broken = "line a" }, Leaving, HasFailed, Halt, 0},
		{"its clients do not reach this node", func(f *Facts, _ *Memory) {
			mine(f, "run")
			f.Table.Roams, f.Member.CutOff, f.Member.Isolated = true, true, true
		}, Leaving, IsIsolated, Halt, 0},
		{"they do not, and no other node took it", func(f *Facts, m *Memory) {
			mine(f, "run")
			f.Table.Roams, f.Member.CutOff, f.Member.Isolated, m.Roamed = true, true, true, true
		}, Running, NoReason, Nothing, 0},
		{"its check fails", func(f *Facts, _ *Memory) {
			mine(f, "run")
			f.Table.Restarts, f.Restarts, f.Local.Ill, f.Local.Worked = 5, 4, "check", true
		}, Cleaning, CheckFails, Restart, 0},
		{"its check fails after five restarts", func(f *Facts, _ *Memory) {
			mine(f, "run")
			f.Table.Restarts, f.Restarts, f.Local.Ill, f.Local.Worked = 5, 5, "check", true
		}, Leaving, HasFailed, Halt, 0},
		{"its check has never passed here", func(f *Facts, _ *Memory) { mine(f, "run"); f.Table.Restarts, f.Local.Ill = 5, "check" }, Leaving, HasFailed, Halt, 0},
		{"its check fails, as on all other nodes", func(f *Facts, m *Memory) {
			mine(f, "run")
			f.Table.Restarts, f.Local.Ill, m.Unrecovered, m.StayUntil = 5, "check", true, f.Now+time.Second
		}, Running, WorksNowhere, Nothing, 1001 * time.Second},
		{"it has failed here and worked nowhere: others first", func(_ *Facts, m *Memory) { m.Unrecovered = true }, Waiting, OthersFirst, Nothing, 1002 * time.Second},
		{"the cluster was halted a moment ago", func(f *Facts, m *Memory) {
			f.Cooldown = 5 * time.Second
			*m, _ = resign(f, *m, IsHalted)
		}, Acquiring, NoReason, Acquire, 0},
		{"its check fails, and it is frozen", func(f *Facts, _ *Memory) { mine(f, "run"); f.Local.Ill, f.Desired.Frozen = "check", true }, Held, IsFrozen, Nothing, 0},
		{"it crashes again and again", func(f *Facts, _ *Memory) { mine(f, "run"); f.Table.Restarts, f.Restarts, f.Crashes = 5, 6, 6 }, Leaving, HasFailed, Halt, 0},
		{"it crashed often while it was frozen, and runs", func(f *Facts, m *Memory) {
			mine(f, "run")
			f.Table.Restarts, f.Restarts, f.Crashes, m.Crashes = 5, 6, 6, 6
		}, Running, NoReason, Nothing, 0},
		{"its guest or resource has ended on each node", func(f *Facts, m *Memory) {
			mine(f, "run")
			f.Local.Ill, f.Local.ServerEnded, f.OtherReady, m.Unrecovered = "monitor", true, false, true
		}, Leaving, HasFailed, Halt, 0},
		{"it comes back after a failure long ago", func(f *Facts, m *Memory) {
			f.Lease.Holder, f.Table.Prefer, f.Table.Failback, m.Failures = "b", []string{"a"}, true, []time.Duration{time.Second}
		}, Elsewhere, HasOwner, Failback, 0},
		{"its daemon has ended, which makes its stop fail", func(f *Facts, _ *Memory) {
			mine(f, "run")
			f.Local.Ill, f.Local.ServerEnded, f.Local.StopFailed = "check", true, true
		}, Running, WorksNowhere, Nothing, 1060 * time.Second},
		{"asked to move", func(f *Facts, _ *Memory) { mine(f, "run"); f.Lease.MoveRequested = true }, Leaving, MoveRequested, Halt, 0},
		{"frozen", func(f *Facts, _ *Memory) { mine(f, "run"); f.Desired.Frozen, f.Member.Drained = true, true }, Held, IsFrozen, Nothing, 0},
		{"it still stops", func(f *Facts, m *Memory) { mine(f, "stop"); f.Local.Ending, m.Leaving = true, MoveRequested }, Leaving, MoveRequested, Nothing, 0},
		{"nothing is left", func(f *Facts, m *Memory) { mine(f, ""); m.Leaving = MoveRequested }, Leaving, MoveRequested, Resign, 0},
		{"it cannot be ended", func(f *Facts, _ *Memory) { mine(f, "stop"); f.Local.Used, f.Local.Stuck = true, true }, Stuck, CannotStop, Nothing, 0},
		{"a test cannot be ended", func(f *Facts, _ *Memory) { mine(f, "test"); f.Local.Stuck = true }, Leaving, CannotStop, Resign, 0},
		{"the cluster is lost", func(f *Facts, _ *Memory) { mine(f, "run"); f.Lease.Lost, f.Member.Joined = true, false }, Leaving, ClusterLost, Kill, 0},
	} {
		f, m := free(), Memory{}
		test.set(&f, &m)
		if _, d := Decide(&f, m); d.State != test.state || d.Why != test.why || d.Action != test.do || d.Until != test.moment {
			t.Errorf("%s: %+v, want %s, %q, %q, until %v", test.name, d, test.state, test.why, test.do, test.moment)
		}
	}
}

// TestClearKeepsCause: a group that is cleared while it leaves after a failure can still say why it leaves.
func TestClearKeepsCause(t *testing.T) {
	m := Memory{Leaving: HasFailed, Cause: "line a timed out", Failures: []time.Duration{time.Second}, Barred: true}.Clear()
	if m.Cause == "" || m.Barred || len(m.Failures) > 0 {
		t.Errorf("%+v", m)
	}
}

// TestTwoFailbacks: two preferred nodes return together, and the second choice is quicker to ask.
func TestTwoFailbacks(t *testing.T) {
	for target, want := range map[string]Action{"b": Failback, "d": Nothing} { // only a command names d
		f, m := free(), Memory{}
		f.Table.Prefer, f.Table.Failback = []string{"a", "b"}, true
		var d Decision
		for _, f.Lease = range []Lease{{Holder: "c", Target: target}, {Target: target}, {Holder: target, Target: target}, {Holder: target}} {
			m, d = Decide(&f, m)
		}
		if d.Action != want {
			t.Errorf("after a move to %s: %q, want %q", target, d.Action, want)
		}
	}
}

// TestLateRepair: a preferred node takes its group back if it becomes ready soon after it has joined, but not days later.
func TestLateRepair(t *testing.T) {
	for wait, want := range map[time.Duration]Action{time.Minute: Failback, time.Hour: Nothing} {
		f := Facts{Now: wait, PollInterval: time.Second, Node: "a", Unready: true, Table: Policy{Defined: true, Prefer: []string{"a"}, Failback: true},
			Desired: Desired{Known: true, Level: "run"}, Lease: Lease{Holder: "b"}, Member: Member{Joined: true, Formed: true}}
		m, _ := Decide(&f, Memory{})
		f.Unready = false
		if _, d := Decide(&f, m); d.Action != want {
			t.Errorf("repaired after %v: %q, want %q", wait, d.Action, want)
		}
	}
}
