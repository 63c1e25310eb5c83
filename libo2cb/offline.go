// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"context"
	"fmt"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/operation"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
)

// NotOnlineError says that the cluster that is to go offline is not the one that
// is online.
type NotOnlineError struct {
	Name   string // what was asked for
	Online string // what is in the kernel; empty for nothing
}

// Error returns one line with what is online.
func (e *NotOnlineError) Error() string {
	if e.Online == "" {
		return fmt.Sprintf("cluster %s is not online", e.Name)
	}
	return fmt.Sprintf("cluster %s is not online, cluster %s is", e.Name, e.Online)
}

// Offline removes the kernel's cluster, in global mode its heartbeat first, then
// node by node; name may be empty, or must be that cluster's. It works on what the kernel has, whatever the configuration
// says. Without a cluster it does nothing. Needs root.
//
// It looks first: mounted volumes, lock domains that processes have open, and in
// local mode heartbeat regions without a mount are an [*InUseError] that names them all, and nothing is
// touched. Nobody is stopped. Lock domains that nobody has open are left before
// the first node goes, and stay left if a later step fails: their value blocks go
// if no other node knows them, as they would with the cluster. A step that the
// kernel refuses is an [*plan.ApplyError], and the steps before it are undone.
func (m *Manager) Offline(ctx context.Context, name string) (Report, error) {
	var report Report
	done, err := m.operations.Do(ctx, &operation.Operation{Name: "offline", Plan: func(ctx context.Context, have *cluster.Cluster) (*plan.Plan, error) {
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
	}})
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
