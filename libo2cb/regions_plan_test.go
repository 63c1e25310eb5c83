// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/regiontest"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
)

// TestWhichRegionsChange checks the first step of each operation. The regions A and B run, and the file has only A.
// The step is refused before it reaches the kernel, because the fixture cannot remove a region.
func TestWhichRegionsChange(t *testing.T) {
	const global, local = cluster.GlobalHeartbeat, cluster.LocalHeartbeat
	a, b, c := regiontest.New(t), regiontest.New(t), regiontest.New(t)
	if a > b { // the kernel's regions are sorted
		a, b = b, a
	}
	ctx := t.Context()
	commit := func() error { return nil }
	errOf := func(_ any, err error) error { return err }
	stop := func(regions ...string) string { return fmt.Sprint(plan.StopRegions, regions) }
	start := func(regions ...string) string { return fmt.Sprint(plan.StartRegions, regions) }
	for _, test := range []struct {
		name string
		mode cluster.HeartbeatMode
		call func(m *Manager) error
		want string // empty for no step
	}{
		{"stop all", global, func(m *Manager) error { return errOf(m.StopRegions(ctx, "web", nil)) }, stop(a, b)},
		{"stop one", global, func(m *Manager) error { return errOf(m.StopRegions(ctx, "web", []string{a})) }, stop(a)},
		{"stop none", global, func(m *Manager) error { return errOf(m.StopRegions(ctx, "web", []string{})) }, ""},
		{"start as in the file", global, func(m *Manager) error { return errOf(m.StartRegions(ctx, "web", nil)) }, stop(b)},
		{"start one", global, func(m *Manager) error { return errOf(m.StartRegions(ctx, "web", []string{c})) }, start(c)},
		{"add", global, func(m *Manager) error { return errOf(m.AddRegion(ctx, "web", c, commit)) }, start(c)},
		{"remove", global, func(m *Manager) error { return errOf(m.RemoveRegion(ctx, "web", a, commit)) }, stop(a)},
		{"remove from another cluster", global, func(m *Manager) error { return errOf(m.RemoveRegion(ctx, "db", a, commit)) }, ""},
		{"remove in local mode", local, func(m *Manager) error { return errOf(m.RemoveRegion(ctx, "web", a, commit)) }, ""},
		{"remove another cluster", global, func(m *Manager) error { return errOf(m.RemoveCluster(ctx, "db", commit)) }, ""},
		{"online", global, func(m *Manager) error { return errOf(m.Online(ctx, "web")) }, stop(b)},
		{"online in local mode", local, func(m *Manager) error { return errOf(m.Online(ctx, "web")) }, ""},
		{"register", global, func(m *Manager) error { return errOf(m.Register(ctx, "web")) }, ""},
		{"offline", global, func(m *Manager) error { return errOf(m.Offline(ctx, "web")) }, stop(a, b)},
	} {
		const at = "sys/kernel/config/cluster/web/heartbeat/"
		files := onlineMachine()
		for name := range files {
			if strings.Contains(name, "/R1/") || strings.HasPrefix(name, "dlm/") || strings.HasPrefix(name, "proc/1") {
				delete(files, name)
			}
		}
		// No volume is mounted. The stack must stay complete, or Online and Register would try to mount the rest of it.
		files["proc/self/mountinfo"], _, _ = strings.Cut(files["proc/self/mountinfo"], "40 25 ")
		files["dlm/.keep"] = ""
		files[at+"mode"] = fmt.Sprintln(test.mode)
		files[at+a+"/dev"] = "sda1\n"
		files[at+b+"/dev"] = "sdb1\n"
		files["etc/ocfs2/cluster.conf"] = strings.Replace(conf2, "node_count", fmt.Sprint("heartbeat_mode = ", test.mode, "\n\tnode_count"), 1) +
			"heartbeat:\n\tcluster = web\n\tregion = " + a + "\n"
		refused := errors.New("the test refuses each step")
		got := ""
		m, _ := manager(t, files, Options{Find: findAll, Observe: func(e plan.Event) error {
			if got == "" {
				got = fmt.Sprint(e.Step.Kind, e.Step.Regions)
			}
			return refused
		}})
		err := test.call(m)
		if got != test.want || err != nil && !errors.Is(err, refused) {
			t.Errorf("%s: the first step is %q, want %q; %v", test.name, got, test.want, err)
		}
	}
}

// Without a cluster, a removal changes only the file, and an addition fails.
func TestRegionsWithoutACluster(t *testing.T) {
	m, _ := manager(t, machine(), Options{})
	commits := 0
	commit := func() error {
		commits++
		return nil
	}
	if _, err := m.AddRegion(t.Context(), "web", regionB, commit); !errors.As(err, new(*NotOnlineError)) || commits != 0 {
		t.Errorf("AddRegion() = %v, with %d commits", err, commits)
	}
	if _, err := m.StopRegions(t.Context(), "web", nil); !errors.As(err, new(*NotOnlineError)) {
		t.Errorf("StopRegions() = %v", err)
	}
	if _, err := m.RemoveRegion(t.Context(), "web", regionB, commit); err != nil || commits != 1 {
		t.Errorf("RemoveRegion() = %v, with %d commits", err, commits)
	}
}

func TestClusterInUseIsNotRemoved(t *testing.T) {
	m, _ := manager(t, onlineMachine(), Options{})
	_, err := m.RemoveCluster(t.Context(), "web", func() error { return errors.New("the file was changed") })
	if !errors.As(err, new(*InUseError)) {
		t.Errorf("RemoveCluster() = %v", err)
	}
}
