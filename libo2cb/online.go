// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"context"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/operation"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

// Report describes what Online, Register, Apply, Offline or Undo did.
type Report struct {
	Cluster   string         `json:"cluster"`              // empty if there was no cluster to take offline
	LocalNode string         `json:"local_node,omitempty"` // Online only
	Online    bool           `json:"online"`               // as in Status: in global mode only while a heartbeat region runs
	Stack     []stack.Action `json:"stack,omitempty"`      // the actions on the stack, taken or found unnecessary, before the steps
	Left      []string       `json:"left,omitempty"`       // idle lock domains that Offline left
	Steps     []plan.Step    `json:"steps,omitempty"`      // the steps taken in the kernel's cluster, in order
	Completed []string       `json:"completed,omitempty"`  // nodes whose interrupted registration was completed
	// SettingsFindings are the findings in the settings file. None of them is fatal.
	SettingsFindings settings.Findings `json:"settings_findings,omitempty"`
	// Recovered is an earlier operation that was interrupted. This operation resumed it or rolled
	// it back first.
	Recovered *plan.Interrupted `json:"recovered,omitempty"`
	Findings  conf.Findings     `json:"findings,omitempty"` // the findings in the configuration, none of them fatal
}

// Changed reports whether anything was done at all.
func (r Report) Changed() bool {
	loaded := slices.ContainsFunc(r.Stack, func(a stack.Action) bool { return !a.Already })
	return loaded || len(r.Left)+len(r.Steps)+len(r.Completed) > 0
}

// Online makes the kernel's cluster match the named cluster in the configuration. The name may be
// empty if the file has exactly one cluster. Online loads the stack, and applies the timing from
// the settings. In global mode it starts and stops heartbeat regions, which takes the kernel 10
// seconds. In local mode regions belong to volumes and are left alone. Online needs root.
//
// Before it changes the kernel, it checks:
//
//   - the file and the settings ([*conf.InvalidError], [*settings.InvalidError])
//   - that the cluster and the local node exist ([*UnknownClusterError], [*cluster.LocalNodeError],
//     [*UnknownNodeError])
//   - that this host has the local node's address ([*LocalAddressError])
//
// If the kernel refuses a step, the earlier steps are undone, and the error is a [*plan.ApplyError]
// that wraps a [*configfs.Error]. Online returns a [*plan.OtherClusterError] if another cluster is
// running, and a [*NeedsOfflineError] for a change that a running cluster does not accept.
//
// The report describes what was done, even after a failure. Its Changed method returns false if
// there was nothing to do.
func (m *Manager) Online(ctx context.Context, name string) (Report, error) {
	t, err := m.target(name)
	report := Report{Findings: append(t.findings, Untrusted(ctx, Options{Root: m.root})...), SettingsFindings: t.settings}
	if err == nil {
		err = m.reach(ctx, "online", t.cluster, &report, nil)
	}
	return report, m.operations.Failed("online", err)
}

// Register is like Online, but applies only the cluster, its mode and its nodes. Like the
// registration by the C programs, it leaves the timing and the heartbeat alone.
func (m *Manager) Register(ctx context.Context, name string) (Report, error) {
	want, findings, err := m.wanted(name)
	report := Report{Findings: findings}
	if err == nil {
		want.Regions = nil
		err = m.reach(ctx, "register", want, &report, nil)
	}
	return report, m.operations.Failed("register", err)
}

// reach loads the stack and makes the kernel's cluster like want. seen, unless
// nil, is the plan that has to come of it.
func (m *Manager) reach(ctx context.Context, name string, want *cluster.Cluster, report *Report, seen *plan.Plan) error {
	report.Cluster = want.Name
	report.LocalNode = localName(want)
	done, err := m.operations.Do(ctx, &operation.Operation{Name: name, Load: true, Settled: true, Toward: want, Seen: seen, Plan: func(ctx context.Context, have *cluster.Cluster) (*plan.Plan, error) {
		return m.between(ctx, have, want)
	}})
	report.Stack, report.Recovered, report.Completed = done.Stack, done.Recovered, done.Completed
	if done.Plan != nil {
		report.Steps, report.Online = done.Plan.Steps, isOnline(done.Plan.Want)
	}
	return err
}

// localName returns the name of the node that is marked as the local one.
func localName(c *cluster.Cluster) string {
	if n := c.Local(); n != nil {
		return n.Name
	}
	return ""
}
