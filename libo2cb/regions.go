// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/operation"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
)

// This file starts and stops the heartbeat regions of a cluster in global mode. For local mode, see heartbeat.go.

// ErrNoRegions means that the configuration has no heartbeat region to start.
var ErrNoRegions = errors.New("the configuration has no heartbeat region for the cluster (o2cb add-heartbeat)")

// RegionsReport describes what StartRegions or StopRegions did.
type RegionsReport struct {
	Cluster string           `json:"cluster"`
	Started []string         `json:"started"` // UUIDs
	Stopped []string         `json:"stopped"` // UUIDs
	Running []cluster.Region `json:"running"` // all regions that are now running
}

func newRegionsReport(name string) RegionsReport {
	return RegionsReport{Cluster: name, Started: []string{}, Stopped: []string{}, Running: []cluster.Region{}}
}

// addSteps adds the regions that steps start or stop to the report.
func (r *RegionsReport) addSteps(steps []plan.Step) {
	for _, s := range steps {
		if s.Kind == plan.StartRegions {
			r.Started = append(r.Started, s.Regions...)
		} else {
			r.Stopped = append(r.Stopped, s.Regions...)
		}
	}
}

// StartRegions starts heartbeat regions of the kernel's cluster in parallel. The cluster must be in
// global mode. If regions is nil, StartRegions makes the running regions match the configuration,
// as the C program o2cb does: it starts the missing ones, and then stops the extra ones. It makes
// all changes or none, and needs root.
//
// The name must be empty or match the running cluster. The volumes are searched for on all block
// devices of this machine (see [volume.FindAll]), and checked before the kernel is changed (see
// [heartbeat.Keeper.StartAll]). Progress is reported to [Options].Progress. The errors are
// [ErrNoCluster], [*NotOnlineError], [ErrNoRegions], [heartbeat.ErrLocal], and a [*plan.ApplyError]
// that wraps an error of package heartbeat or volume.
func (m *Manager) StartRegions(ctx context.Context, name string, regions []string) (RegionsReport, error) {
	return m.setRegions(ctx, "start heartbeat", name, func(have *cluster.Cluster) ([]cluster.Region, error) {
		if regions == nil {
			return m.configuredRegions(have.Name)
		}
		return cluster.WithRegions(have.Regions, regions), nil
	})
}

// StopRegions stops heartbeat regions of the kernel's cluster, which must be in global mode. If
// regions is nil, it stops all of them. The name must be empty or match the running cluster. A
// region that is not running is ignored. StopRegions makes all changes or none, and needs root.
//
// Before the last region stops, this node leaves its idle lock domains. StopRegions refuses to stop that region
// with an [*InUseError] while volumes are mounted or processes have domains open. The kernel refuses with EBUSY
// if the cluster is in use and 3 or fewer regions are running. StopRegions can also fail with [ErrRegionShared],
// or with the errors of StartRegions.
func (m *Manager) StopRegions(ctx context.Context, name string, regions []string) (RegionsReport, error) {
	return m.setRegions(ctx, "stop heartbeat", name, func(have *cluster.Cluster) ([]cluster.Region, error) {
		if regions == nil {
			return []cluster.Region{}, nil
		}
		return cluster.WithoutRegions(have.Regions, regions), nil
	})
}

// AddRegion starts a region in the kernel's cluster with the given name, which must be in global
// mode, and then calls commit as [Manager.CreateCluster] does. A running region is left alone.
// AddRegion needs root, and returns the same errors as StartRegions.
func (m *Manager) AddRegion(ctx context.Context, clusterName, region string, commit func() error) ([]plan.Step, error) {
	desired := func(_ context.Context, have *cluster.Cluster) (*cluster.Cluster, error) {
		if have == nil || have.Name != clusterName {
			return nil, notOnline(clusterName, have)
		}
		if err := requireGlobal(have); err != nil {
			return nil, err
		}
		return replaceRegions(have, cluster.WithRegions(have.Regions, []string{region})), nil
	}
	return m.change(ctx, "add heartbeat region "+region, desired, commit)
}

// RemoveRegion stops a region in the kernel's cluster with the given name, and then calls commit as
// [Manager.CreateCluster] does. It stops nothing if the region is not running, or if that cluster
// is not online in global mode. RemoveRegion needs root, and returns the same errors as
// StopRegions.
func (m *Manager) RemoveRegion(ctx context.Context, clusterName, region string, commit func() error) ([]plan.Step, error) {
	desired := func(_ context.Context, have *cluster.Cluster) (*cluster.Cluster, error) {
		if have == nil || have.Name != clusterName || have.Mode() != cluster.GlobalHeartbeat {
			return have, nil
		}
		return replaceRegions(have, cluster.WithoutRegions(have.Regions, []string{region})), nil
	}
	return m.change(ctx, "remove heartbeat region "+region, desired, commit)
}

// regionsFunc returns the regions that should run, given the kernel's current cluster.
type regionsFunc func(have *cluster.Cluster) ([]cluster.Region, error)

// setRegions starts and stops regions so that they match the result of choose.
func (m *Manager) setRegions(
	ctx context.Context, operationName, name string, choose regionsFunc,
) (report RegionsReport, err error) {
	defer explain(operationName, &err)
	report = newRegionsReport(name)
	makePlan := func(_ context.Context, have *cluster.Cluster) (*plan.Plan, error) {
		return report.plan(name, have, choose)
	}
	done, err := m.operations.Do(ctx, &operation.Operation{Name: operationName, Settled: true, Plan: makePlan})
	if err != nil {
		return report, err
	}
	report.addSteps(done.Plan.Steps)
	_, now, err := m.operations.Running()
	if now != nil {
		report.Running = append(report.Running, now.Regions...)
	}
	return report, err
}

// plan returns the plan that makes the regions of have match the result of choose. It sets
// r.Cluster.
func (r *RegionsReport) plan(name string, have *cluster.Cluster, choose regionsFunc) (*plan.Plan, error) {
	switch {
	case have == nil && name == "":
		return nil, ErrNoCluster
	case have == nil, name != "" && have.Name != name:
		return nil, notOnline(name, have)
	}
	r.Cluster = have.Name
	if err := requireGlobal(have); err != nil {
		return nil, err
	}
	regions, err := choose(have)
	if err != nil {
		return nil, err
	}
	return plan.Between(have, replaceRegions(have, regions))
}

// replaceRegions returns a copy of have with the given regions, or have itself if it already has
// them.
func replaceRegions(have *cluster.Cluster, regions []cluster.Region) *cluster.Cluster {
	if slices.Equal(have.Regions, regions) {
		return have
	}
	want := *have
	want.Regions = regions
	return &want
}

// configuredRegions returns the regions that the configuration has for a cluster.
func (m *Manager) configuredRegions(name string) ([]cluster.Region, error) {
	file, findings, err := conf.Load(m.configPath())
	if err != nil {
		return nil, err
	}
	if err := findings.ErrPermissive(); err != nil {
		return nil, err
	}
	c, err := m.choose(file, name)
	if err != nil {
		return nil, err
	}
	if len(c.Regions) == 0 {
		return nil, ErrNoRegions
	}
	return c.Regions, nil
}

// requireGlobal refuses a cluster in local mode.
func requireGlobal(c *cluster.Cluster) error {
	if c.Mode() == cluster.GlobalHeartbeat {
		return nil
	}
	return fmt.Errorf("cluster %s: %w: a region is started and stopped with its volume (o2cb_ctl heartbeat start DEVICE)",
		c.Name, heartbeat.ErrLocal)
}
