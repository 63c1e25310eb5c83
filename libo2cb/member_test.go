// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"errors"
	"maps"
	"net/netip"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
)

// The local node decides into which block this machine writes its heartbeats. No other node may get that role.
func TestWithLocalSet(t *testing.T) {
	for _, test := range []struct {
		option, name, address string // the host is a, with the address 10.0.0.1
		local, refused        bool
	}{
		{name: "a", address: "10.0.0.1", local: true},
		{name: "b", address: "10.0.0.1"},
		{name: "a", address: "10.0.0.2", refused: true},
		{option: "b", name: "b", address: "10.0.0.1", local: true},
		{option: "b", name: "a", address: "10.0.0.1"},
	} {
		m, _ := manager(t, machine(), Options{LocalNode: test.option})
		n, err := m.withLocalSet(cluster.Node{Name: test.name, Address: netip.MustParseAddr(test.address), Local: true})
		if n.Local != test.local || (err != nil) != test.refused {
			t.Errorf("%+v: got %+v, %v", test, n, err)
		}
	}
}

// The host name can change while the cluster is online. The kernel's local node counts only for its own cluster.
func TestRegisteredLocalNode(t *testing.T) {
	files := onlineMachine()
	files["proc/sys/kernel/hostname"] = "b\n"
	m, _ := manager(t, files, Options{})
	for name, want := range map[string]string{"web": "a", "db": "b", "": "b"} {
		n, err := m.local(&cluster.Cluster{Name: name, Nodes: []cluster.Node{{Name: "a"}, {Name: "b"}}})
		if err != nil || n.Name != want {
			t.Errorf("cluster %q: got %+v, %v, want %s", name, n, err, want)
		}
	}
}

// A change for another cluster, or one that is made already, must leave the kernel's cluster and its heartbeats alone.
func TestChangesThatLeaveTheKernelAlone(t *testing.T) {
	m, _ := manager(t, onlineMachine(), Options{})
	ctx := t.Context()
	b := cluster.Node{Name: "b", Number: 1, Address: netip.MustParseAddr("10.0.0.2"), Port: 7777}
	committed := false
	commit := func() error {
		committed = true
		return nil
	}
	for name, test := range map[string]struct {
		change  func() ([]plan.Step, error)
		refusal any // for errors.As
	}{
		"add a known node":        {change: func() ([]plan.Step, error) { return m.AddNode(ctx, "web", b, commit) }},
		"remove a node of db":     {change: func() ([]plan.Step, error) { return m.RemoveNode(ctx, "db", "b", commit) }},
		"remove db":               {change: func() ([]plan.Step, error) { return m.RemoveCluster(ctx, "db", commit) }},
		"add a node to db":        {func() ([]plan.Step, error) { return m.AddNode(ctx, "db", b, commit) }, new(*NotOnlineError)},
		"remove a cluster in use": {func() ([]plan.Step, error) { return m.RemoveCluster(ctx, "web", commit) }, new(*InUseError)},
	} {
		committed = false
		steps, err := test.change()
		wantSuccess := test.refusal == nil
		if len(steps) != 0 || committed != wantSuccess || (err == nil) != wantSuccess || err != nil && !errors.As(err, test.refusal) {
			t.Errorf("%s: got %v, %v; committed: %t", name, steps, err, committed)
		}
	}
}

// An undo that removes the cluster stops its heartbeats, so it needs the checks of an offline.
func TestUndoOfOnlineInUse(t *testing.T) {
	m, _ := manager(t, onlineMachine(), Options{})
	have, err := m.Registered()
	fixture.Must(t, err)
	have.Regions = nil
	online, err := plan.Between(nil, have)
	fixture.Must(t, err)
	if _, err := m.planUndo(t.Context(), have, &undoTarget{steps: online.Steps}, &Report{}); !errors.As(err, new(*InUseError)) {
		t.Errorf("the undo of all steps: %v", err)
	}
	lastStep := online.Steps[len(online.Steps)-1:]
	if _, err := m.planUndo(t.Context(), have, &undoTarget{steps: lastStep}, &Report{}); err != nil {
		t.Errorf("an undo that keeps the cluster: %v", err)
	}
}

// The user has agreed to the undo of one operation, and another one has happened since.
func TestUndoOfAnotherOperation(t *testing.T) {
	m, _ := manager(t, onlineMachine(), Options{})
	cutShort(t, m, false, 1)
	shown, err := (&DryRun{m}).Undo(UndoOptions{})
	fixture.Must(t, err)
	for _, seen := range []Undoing{{PID: shown.PID + 1, Begun: shown.Begun}, {PID: shown.PID}} {
		m.undoOptions.Seen = &seen
		if _, err := m.Undo(t.Context()); !errors.Is(err, plan.ErrStale) {
			t.Errorf("%+v: Undo() = %v", seen, err)
		}
	}
	m.undoOptions.Seen = shown
	if _, err := m.Undo(t.Context()); err != nil {
		t.Errorf("the operation that was shown: Undo() = %v", err)
	}
}

// An unload, and the labels of a plan, depend on whether a volume or a lock domain uses the cluster.
func TestUsersOfTheCluster(t *testing.T) {
	for name, test := range map[string]struct{ mount, domain bool }{
		"a mount":       {mount: true},
		"a lock domain": {domain: true},
		"idle":          {},
	} {
		files := onlineMachine()
		if !test.mount {
			files["proc/self/mountinfo"], _, _ = strings.Cut(files["proc/self/mountinfo"], "40 25 ")
		}
		if !test.domain {
			maps.DeleteFunc(files, func(name, _ string) bool { return strings.HasPrefix(name, "dlm/") || strings.HasPrefix(name, "proc/1") })
			files["dlm/"+peers.DomainName+"/res"] = ""
		}
		m, _ := manager(t, files, Options{})
		want := test.mount || test.domain
		if got := m.used(t.Context()); got != want {
			t.Errorf("%s: used() = %t", name, got)
		}
		err := m.checkProcesses(t.Context())
		if inUse, is := errors.AsType[*InUseError](err); (err != nil) != want || want && (!is || inUse.Cluster != "web") {
			t.Errorf("%s: checkProcesses() = %v", name, err)
		}
	}
}
