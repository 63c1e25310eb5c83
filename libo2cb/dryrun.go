// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"context"
	"fmt"
	"slices"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/compare"
	"github.com/o2cb-go/o2cb/libo2cb/evict"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/internal/overlap"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

// DryRun reports what the operations of a [Manager] would do, or why they would fail. It changes
// nothing. For [Manager.Online], use [Manager.Plan].
type DryRun struct{ manager *Manager }

// NewDryRun returns a DryRun for a Manager with these options. It does not access the system.
func NewDryRun(o Options) *DryRun { return &DryRun{New(o)} }

// CheckOnline returns the cluster that [Manager.Online] would bring online if no cluster were
// running. It checks all preconditions: both files, the local node and its address and, in global
// mode, that there is at least one region and that each has a usable disk. Call it before taking a
// cluster offline to restart it. It changes nothing.
//
// It returns the errors that Online detects before it changes the kernel, [ErrNoRegions], and the
// disk errors of packages volume and heartbeat.
func (d *DryRun) CheckOnline(ctx context.Context, name string) (*cluster.Cluster, error) {
	m := d.manager
	offline := *m
	offline.assumeOffline = true
	t, err := offline.target(name)
	if err == nil {
		err = m.checkRegions(ctx, t.cluster)
	}
	if err != nil {
		return nil, fmt.Errorf("check: %w", err)
	}
	return t.cluster, nil
}

// checkRegions checks that each region of a global heartbeat has a usable disk.
func (m *Manager) checkRegions(ctx context.Context, c *cluster.Cluster) error {
	if c.Mode() != cluster.GlobalHeartbeat {
		return nil
	}
	if len(c.Regions) == 0 {
		return ErrNoRegions
	}
	volumes, err := m.operations.Find(ctx, m.root, cluster.RegionNames(c.Regions))
	if err != nil {
		return err
	}
	for _, v := range volumes {
		if err := heartbeat.Fits(v, c); err != nil {
			return err
		}
	}
	return nil
}

// CheckOffline returns an error if the kernel's cluster is in use, as [Manager.Offline] would. It
// changes nothing, and returns nil if there is no cluster.
func (d *DryRun) CheckOffline(ctx context.Context) (err error) {
	defer explain("offline", &err)
	_, have, err := d.manager.operations.Running()
	if err == nil && have != nil {
		_, err = d.manager.operations.CheckUsers(ctx, have)
	}
	return err
}

// CheckUnload returns an error if the stack is needed although no cluster is online, so that
// [Manager.Unload] could not finish. See [stack.Stack.Needed].
func (d *DryRun) CheckUnload(ctx context.Context) (err error) {
	defer explain("unload", &err)
	return d.manager.stack.Needed(ctx)
}

// StartHeartbeat returns the region to which [Manager.StartHeartbeat] would add a user, with its
// current count. The count is zero if the region would be started. It makes the same checks of the
// disk, and writes nothing.
func (d *DryRun) StartHeartbeat(ctx context.Context, target string) (Heartbeat, error) {
	m := d.manager
	keeper, have, err := m.localHeartbeat()
	if err != nil {
		return Heartbeat{}, fmt.Errorf("start heartbeat on %s: %w", target, err)
	}
	request, err := m.startRequest(ctx, have.Name, target)
	if err != nil {
		return Heartbeat{}, err
	}
	if err := keeper.Check(ctx, request); err != nil {
		return Heartbeat{}, err
	}
	region, err := RegionOf(request.Device)
	if err != nil {
		return Heartbeat{}, err
	}
	users, _, err := keeper.References(region)
	return Heartbeat{Region: region, Device: request.Device, References: users}, err
}

// StopHeartbeat returns the region from which [Manager.StopHeartbeat] would remove a user, with its
// current count. Removing the last user would stop the region.
func (d *DryRun) StopHeartbeat(ctx context.Context, target string) (Heartbeat, error) {
	m := d.manager
	keeper, have, err := m.localHeartbeat()
	if err != nil {
		return Heartbeat{}, fmt.Errorf("stop heartbeat on %s: %w", target, err)
	}
	name, err := m.regionToStop(target)
	if err != nil {
		return Heartbeat{}, fmt.Errorf("stop heartbeat: %w", err)
	}
	region := have.Region(name)
	if region == nil {
		return Heartbeat{}, &heartbeat.Error{Op: "stop", Cluster: have.Name, Region: name, Err: heartbeat.ErrNotRunning}
	}
	users, _, err := keeper.References(name)
	if err == nil && users < 2 { // the caller is the last user, so the region would stop
		err = m.checkRegionUnused(ctx, have, *region)
	}
	return Heartbeat{Region: name, Device: region.Device, References: users}, err
}

// checkRegionUnused returns an error if region r is still needed: by its mounted volume or by a lock domain.
func (m *Manager) checkRegionUnused(ctx context.Context, have *cluster.Cluster, r cluster.Region) error {
	users, _, err := m.usage.Find(ctx)
	if err != nil {
		return err
	}
	in := &InUseError{Cluster: have.Name}
	mounts, err := m.usage.Mounted(ctx)
	if err != nil {
		return err
	}
	// Find the mounts of the region's own volume.
	device, names := compare.DeviceNumber(m.root, r.Device), []string{"/dev/" + r.Device}
	for _, mount := range mounts {
		if mount.Device == device { // it may name the disk by a link, as in /dev/mapper
			names = append(names, mount.Source)
		}
	}
	for _, v := range users.Mounts {
		if slices.Contains(names, v.Source) {
			in.Mounts = append(in.Mounts, v)
		}
	}
	// Open lock domains need the region if it is the last one, or if another node depends on it to see this node.
	if len(users.Domains) > 0 {
		remaining := slices.DeleteFunc(slices.Clone(have.Regions), func(o cluster.Region) bool {
			return o.Name == r.Name || o.Device == ""
		})
		dependents := overlap.Find(ctx, m.root, have.Nodes, r, remaining, overlap.LowerFirst).Dependents(remaining)
		if len(remaining) == 0 || len(dependents) > 0 {
			in.Domains = users.Domains
		}
	}
	if in.Empty() {
		return nil
	}
	return fmt.Errorf("stop heartbeat: %w", in)
}

// localHeartbeat returns the kernel's cluster and the Keeper of its regions. It fails in global
// mode.
func (m *Manager) localHeartbeat() (*heartbeat.Keeper, *cluster.Cluster, error) {
	keeper, _, err := m.keeper()
	if err != nil {
		return nil, nil, err
	}
	_, have, err := m.operations.Running()
	switch {
	case err != nil:
		return nil, nil, err
	case have == nil:
		return nil, nil, ErrNoCluster
	case have.Mode() == cluster.GlobalHeartbeat:
		return nil, nil, fmt.Errorf("cluster %s: %w; --all is for its regions", have.Name, heartbeat.ErrGlobal)
	}
	return keeper, have, nil
}

// Regions returns what [Manager.StartRegions] would do for all configured regions. If stop is true,
// it returns what [Manager.StopRegions] would do. It changes nothing.
func (d *DryRun) Regions(ctx context.Context, stop bool) (report RegionsReport, err error) {
	defer explain("heartbeat", &err)
	m := d.manager
	report = newRegionsReport("")
	_, have, err := m.operations.Running()
	if err != nil {
		return report, err
	}
	p, err := report.plan("", have, func(have *cluster.Cluster) ([]cluster.Region, error) {
		if stop {
			_, err := m.operations.CheckUsers(ctx, have)
			return []cluster.Region{}, err
		}
		return m.configuredRegions(have.Name)
	})
	if err != nil {
		return report, err
	}
	report.addSteps(p.Steps)
	report.Running = append(report.Running, have.Regions...)
	return report, nil
}

// CheckHeartbeat returns an error if this node must not write heartbeats to a device or mount its
// volume, because the device has another owner or an intruder writes heartbeats to it. It writes
// nothing, and blocks if the disk hangs. It returns [ErrNoCluster] or an error of
// [heartbeat.Keeper.Check].
func (d *DryRun) CheckHeartbeat(ctx context.Context, device string) error {
	m := d.manager
	keeper, name, err := m.keeper()
	if err != nil {
		return fmt.Errorf("check %s: %w", device, err)
	}
	return keeper.Check(ctx, heartbeat.Request{Cluster: name, Device: device})
}

// Offline returns what [Manager.Offline] would do, and changes nothing. With a ladder it also
// returns what [Manager.Evict] would do first. Without one it fails with an [*InUseError] while the
// cluster is in use. Without root it sees only the caller's own processes.
func (d *DryRun) Offline(ctx context.Context, name string, ladder *Ladder) (_ []Eviction, report Report, err error) {
	defer explain("offline", &err)
	m := d.manager
	_, have, err := m.operations.Running()
	if err != nil || have == nil {
		return nil, report, err
	}
	report.Cluster = have.Name
	if name != "" && name != have.Name {
		return nil, report, &NotOnlineError{Name: name, Online: have.Name}
	}
	var evicted []Eviction
	if ladder == nil {
		report.Left, err = m.operations.CheckUsers(ctx, have)
	} else {
		evicted, report.Left, err = m.previewEvict(ctx, have, *ladder)
	}
	if err != nil {
		return nil, report, err
	}
	if have.Mode() != cluster.GlobalHeartbeat {
		have.Regions = nil // unmounting or eviction stops them
	}
	p, err := plan.Between(have, nil)
	if err != nil {
		return nil, report, err
	}
	report.Steps = p.Steps
	return evicted, report, nil
}

// previewEvict returns what Evict would do, and the lock domains that this node would leave.
func (m *Manager) previewEvict(
	ctx context.Context, have *cluster.Cluster, ladder Ladder,
) ([]Eviction, []string, error) {
	evicted, err := evict.Preview(ctx, m.eviction(ladder, nil))
	if err != nil {
		return nil, nil, err
	}
	mounts, err := m.usage.Mounted(ctx)
	if err != nil {
		return nil, nil, err
	}
	// In local mode an unmount stops its own region. Evict stops only the regions without a mount.
	for _, r := range have.Regions {
		device := compare.DeviceNumber(m.root, r.Device)
		mounted := slices.ContainsFunc(mounts, func(v procfs.Mount) bool { return v.Device == device })
		if have.Mode() != cluster.GlobalHeartbeat && !mounted {
			evicted = append(evicted, Eviction{Act: Stop, Object: r.Name})
		}
	}
	domains, err := m.usage.Domains(ctx)
	var left []string
	for _, d := range domains {
		left = append(left, d.Name)
	}
	return evicted, left, err
}

// Load returns what [Manager.Load] would do; see [stack.Stack.PreviewLoad].
func (d *DryRun) Load(ctx context.Context) ([]stack.Action, error) {
	return d.manager.stack.PreviewLoad(ctx)
}

// Unload returns what [Manager.Unload] would do. If vacated is true, it assumes that the cluster is
// no longer in use. See [stack.Stack.PreviewUnload].
func (d *DryRun) Unload(ctx context.Context, vacated bool) (_ stack.Unloaded, err error) {
	defer explain("unload", &err)
	if !vacated {
		if err := d.manager.checkProcesses(ctx); err != nil {
			return stack.Unloaded{Actions: []stack.Action{}}, err
		}
	}
	return d.manager.stack.PreviewUnload(vacated)
}
