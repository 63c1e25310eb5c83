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

// Report is what an operation did: Online, Register, Apply, Offline, Undo.
type Report struct {
	Cluster   string         `json:"cluster"`              // empty when there was none to take offline
	LocalNode string         `json:"local_node,omitempty"` // Online only
	Online    bool           `json:"online"`               // as in Status: in global mode only while a heartbeat region runs
	Stack     []stack.Action `json:"stack,omitempty"`      // done or found done, before the steps
	Left      []string       `json:"left,omitempty"`       // idle lock domains that Offline left
	Steps     []plan.Step    `json:"steps,omitempty"`      // done in the kernel's cluster, in order
	Completed []string       `json:"completed,omitempty"`  // nodes whose registration had been cut short
	// SettingsFindings are about the settings file, none of them fatal.
	SettingsFindings settings.Findings `json:"settings_findings,omitempty"`
	// Recovered is an operation that had been cut short before; this one went on
	// from what it left, or took it back first.
	Recovered *plan.Interrupted `json:"recovered,omitempty"`
	Findings  conf.Findings     `json:"findings,omitempty"` // about the configuration, none of them fatal
}

// Changed reports whether anything was done at all.
func (r Report) Changed() bool {
	loaded := slices.ContainsFunc(r.Stack, func(a stack.Action) bool { return !a.Already })
	return loaded || len(r.Left)+len(r.Steps)+len(r.Completed) > 0
}

// Online makes the kernel's cluster like the one called name in the
// configuration; name may be empty when the file has exactly one. It loads the
// stack first, sets the timing that the settings have, and in global mode starts
// and stops heartbeat regions, which takes the kernel 10 s. In local mode regions
// belong to volumes and are left alone. Needs root.
//
// Before the kernel is touched file and settings are validated
// ([*conf.InvalidError], [*settings.InvalidError]), the cluster and the local node are looked for ([*UnknownClusterError],
// [*cluster.LocalNodeError], [*UnknownNodeError]) and the local node's address is
// compared with those of this host ([*LocalAddressError]). A step that the
// kernel refuses is an [*plan.ApplyError] with a [*configfs.Error] inside, and
// the steps before it are undone. Another running cluster is a
// [*plan.OtherClusterError], a change that a living cluster does not take a
// [*NeedsOfflineError].
//
// The report tells what was done, also on failure; when nothing had to be,
// its Changed is false.
func (m *Manager) Online(ctx context.Context, name string) (Report, error) {
	t, err := m.target(name)
	report := Report{Findings: t.findings, SettingsFindings: t.settings}
	if err == nil {
		err = m.reach(ctx, "online", t.cluster, &report, nil)
	}
	return report, m.operations.Failed("online", err)
}

// Register is Online for the cluster, its mode and its nodes alone: timing and
// heartbeat are left alone. It is what the C programs do at this.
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
