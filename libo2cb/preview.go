// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"context"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/compare"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// Preview describes what [Manager.Online] would do.
type Preview struct {
	Cluster   string     `json:"cluster"`
	LocalNode string     `json:"local_node"`
	InSync    bool       `json:"in_sync"`      // nothing to do
	Loaded    bool       `json:"stack_loaded"` // whether the kernel's stack is loaded; if not, it is loaded first
	Plan      *plan.Plan `json:"plan"`
	// Interrupted is an interrupted operation, which the next operation will recover.
	Interrupted *plan.Interrupted `json:"interrupted"`
	// Broken lists heartbeat regions without a device. No volume can be mounted on them.
	Broken   []string      `json:"broken_regions,omitempty"`
	Findings conf.Findings `json:"findings,omitempty"` // the findings in the configuration, none of them fatal
	// SettingsFindings are the findings in the settings file. None of them is fatal.
	SettingsFindings settings.Findings `json:"settings_findings,omitempty"`
	// Peers is the result of [Manager.Peers], or null if it was not called.
	Peers *PeerReport `json:"peers"`
}

// Plan returns what [Manager.Online] would do, and changes nothing. It needs no privilege. It
// returns the errors that Online detects before it changes the kernel. Steps that need the cluster
// offline are included in the plan, and marked as such.
func (m *Manager) Plan(ctx context.Context, name string) (_ *Preview, err error) {
	defer func() {
		if err != nil {
			err = &OperationError{"plan", err}
		}
	}()
	t, err := m.target(name)
	if err != nil {
		return nil, err
	}
	want := t.cluster
	p := &Preview{Cluster: want.Name, LocalNode: localName(want), Findings: t.findings, SettingsFindings: t.settings}
	kernel, have, err := m.operations.Running()
	if err != nil {
		return nil, err
	}
	// kernel is nil if configfs is not mounted. The stack counts as loaded if its clusters can be listed.
	if kernel != nil {
		_, err := kernel.Clusters()
		p.Loaded = err == nil
	}
	if p.Plan, err = m.between(ctx, have, want); err != nil {
		return nil, err
	}
	if p.Interrupted, err = m.Interrupted(); err != nil {
		return nil, err
	}
	if have != nil {
		for _, r := range have.Regions {
			if r.Device == "" {
				p.Broken = append(p.Broken, r.Name)
			}
		}
	}
	p.InSync = p.inSync()
	return p, nil
}

// between is like plan.Between, but also labels the steps according to the current connections,
// mounts and lock domains.
func (m *Manager) between(ctx context.Context, have, want *cluster.Cluster) (*plan.Plan, error) {
	p, err := plan.Between(have, want)
	if err != nil || p.Empty() {
		return p, err
	}
	c := plan.Circumstances{Used: func() bool { return m.used(ctx) }}
	if have != nil && len(have.Regions) > 0 { // without a heartbeat there are no connections
		if all, known := compare.Connected(m.root); known {
			c.Connected = func(n cluster.Node) bool { return all.To(n, have) }
		}
	}
	p.Consider(c)
	return p, nil
}

// used reports whether a volume is mounted or a lock domain is joined. The peers' domain does not
// count, because this node leaves it before regions stop.
func (m *Manager) used(ctx context.Context) bool {
	mounts, err := m.stack.Mounts("ocfs2")
	if err == nil && len(mounts) > 0 {
		return true
	}
	domains, err := m.usage.Domains(ctx)
	return err == nil && slices.ContainsFunc(domains, func(d Domain) bool { return d.Name != peers.DomainName })
}

// inSync reports whether Online would have nothing to do: no step, no module to load, and nothing to repair.
func (p *Preview) inSync() bool {
	needsRepair := p.wasInterrupted() || len(p.Broken) > 0
	return p.Plan.Empty() && p.Loaded && !needsRepair
}

// wasInterrupted reports whether an operation is known to have been interrupted.
func (p *Preview) wasInterrupted() bool {
	return p.Interrupted != nil && p.Interrupted.Unreadable == ""
}

// EndsOnline reports whether the cluster would be online after the plan, in the sense of [Status].Online.
func (p *Preview) EndsOnline() bool { return p.Plan.Want != nil && isOnline(p.Plan.Want) }

// Live returns the preview without the steps that need the cluster offline. The result shares its
// clusters and findings with p.
func (p *Preview) Live() *Preview {
	live := *p
	live.Plan = p.Plan.Live()
	live.InSync = live.inSync()
	return &live
}

// Apply is like [Manager.Online], but carries out the plan of a preview. If that plan is out of
// date, Apply fails with [plan.ErrStale] and changes nothing except for loading the stack. For a
// preview from [Preview.Live] it takes only the live steps.
func (m *Manager) Apply(ctx context.Context, seen *Preview) (Report, error) {
	t, err := m.target(seen.Cluster)
	report := Report{Findings: t.findings, SettingsFindings: t.settings}
	if err == nil {
		err = m.reconcile(ctx, "apply", t.cluster, &report, seen.Plan)
	}
	return report, m.operations.Failed("apply", err)
}
