// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"context"
	"fmt"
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
// empty if the file has exactly one cluster. Online loads the stack, sets the kernel's parameters as
// [stack.Stack.Load] does, and applies the timing from the settings. In global mode it starts and stops
// heartbeat regions, which takes the kernel 10 seconds. In local mode regions belong to volumes and
// are left alone. Online needs root.
//
// Unlike the commands, this package does not start the service o2cb-fence. Without it the node fences no other node, and
// can miss the death of one that reboots quickly. So run "o2cb_ctl fence --start" after Online.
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
	report := Report{
		Findings:         append(t.findings, Untrusted(ctx, Options{Root: m.root})...),
		SettingsFindings: t.settings,
	}
	if err == nil {
		err = m.reconcile(ctx, "online", t.cluster, &report, nil)
	}
	return report, m.operations.Failed("online", err)
}

// Register is like Online, but applies only the cluster, its mode and its nodes. Like the
// registration by the C programs, it leaves the timing and the heartbeat alone.
func (m *Manager) Register(ctx context.Context, name string) (Report, error) {
	want, findings, err := m.configuredCluster(name)
	report := Report{Findings: findings}
	if err == nil {
		want.Regions = nil
		err = m.reconcile(ctx, "register", want, &report, nil)
	}
	return report, m.operations.Failed("register", err)
}

// reconcile loads the stack and makes the kernel's cluster match want. If seen is not nil, it fails
// unless it would carry out that plan.
func (m *Manager) reconcile(
	ctx context.Context, name string, want *cluster.Cluster, report *Report, seen *plan.Plan,
) error {
	report.Cluster = want.Name
	report.LocalNode = localName(want)
	done, err := m.operations.Do(ctx, &operation.Operation{
		Name: name, Load: true, Settled: true, Toward: want, Seen: seen,
		Plan: func(ctx context.Context, have *cluster.Cluster) (*plan.Plan, error) {
			return m.between(ctx, have, want)
		},
	})
	report.Stack = done.Stack
	report.Recovered = done.Recovered
	report.Completed = done.Completed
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

// NotOnlineError reports that the named cluster is not the one that is online.
type NotOnlineError struct {
	Name   string // the requested cluster
	Online string // the kernel's cluster; empty if there is none
}

// Error returns one line that names the online cluster, if any.
func (e *NotOnlineError) Error() string {
	if e.Online == "" {
		return fmt.Sprintf("cluster %s is not online", e.Name)
	}
	return fmt.Sprintf("cluster %s is not online, cluster %s is", e.Name, e.Online)
}

// Offline removes the kernel's cluster: in global mode first its heartbeat, and then its nodes one
// by one. The name must be empty or match that cluster. Offline ignores the configuration, and does
// nothing if the kernel has no cluster. It needs root.
//
// It first checks for users: mounted volumes, lock domains that processes have open, and in local
// mode heartbeat regions without a mount. If there are any, it changes nothing and returns an
// [*InUseError] that names them all. It never stops a process.
//
// Offline leaves idle lock domains before it removes the first node, and does not rejoin them if a
// later step fails. Their value blocks are lost unless another node has them, as they would be with
// the cluster. If the kernel refuses a step, the earlier steps are undone and the error is a
// [*plan.ApplyError].
func (m *Manager) Offline(ctx context.Context, name string) (Report, error) {
	var report Report
	makePlan := func(ctx context.Context, have *cluster.Cluster) (*plan.Plan, error) {
		if have == nil {
			return &plan.Plan{}, nil
		}
		report.Cluster = have.Name
		if name != "" && name != have.Name {
			return nil, &NotOnlineError{Name: name, Online: have.Name}
		}
		var err error
		if report.Left, err = m.leaveIdle(ctx, have); err != nil {
			return nil, err
		}
		return plan.Between(have, nil)
	}
	done, err := m.operations.Do(ctx, &operation.Operation{Name: "offline", Plan: makePlan})
	report.Recovered = done.Recovered
	if err == nil {
		report.Steps = done.Plan.Steps
	}
	return report, m.operations.Failed("offline", err)
}

// leaveIdle fails if the cluster is in use. Otherwise it leaves its lock domains, and returns them.
func (m *Manager) leaveIdle(ctx context.Context, have *cluster.Cluster) ([]string, error) {
	idle, err := m.operations.CheckUsers(ctx, have)
	if err != nil {
		return nil, err
	}
	return m.usage.Leave(ctx, idle)
}

// Load loads the modules of the o2cb stack and mounts its file systems, skipping those that are
// already present. It returns what it did and found, even if it fails. See [stack.Stack.Load]. It
// needs root.
func (m *Manager) Load(ctx context.Context) ([]stack.Action, error) {
	_, unlock, err := m.operations.Lock(ctx)
	if err != nil {
		return []stack.Action{}, err
	}
	defer unlock()
	return m.stack.Load(ctx, nil)
}

// Unload undoes [Manager.Load]. While a cluster is online, a lock domain is joined or a volume is
// mounted, it changes nothing and returns a [*stack.InUseError], or an [*InUseError] that names the
// processes. See [stack.Stack.Unload]. It needs root.
func (m *Manager) Unload(ctx context.Context) (stack.Unloaded, error) {
	_, unlock, err := m.operations.Lock(ctx)
	if err != nil {
		return stack.Unloaded{Actions: []stack.Action{}}, err
	}
	defer unlock()
	if err := m.checkProcesses(ctx); err != nil {
		return stack.Unloaded{Actions: []stack.Action{}}, fmt.Errorf("unload: %w", err)
	}
	return m.stack.Unload(ctx, nil)
}

// checkProcesses refuses while a volume is mounted or a process uses a lock domain.
func (m *Manager) checkProcesses(ctx context.Context) error {
	users, _, err := m.usage.Find(ctx)
	if err != nil || users.Empty() {
		return err
	}
	_, have, err := m.operations.Running()
	if err != nil {
		return err
	}
	if have != nil {
		users.Cluster = have.Name
	}
	return users
}
