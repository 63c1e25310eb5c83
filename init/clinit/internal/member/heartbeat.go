// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/owner"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/spare"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// With local heartbeat, the last umount of a volume stops its heartbeat, and that removes this node from the cluster.
// So the daemon registers as a user of every running region, as a mount does. Like the groups, that use outlives the
// daemon: the next one inherits it, and only a daemon that shuts down for good releases it.
//
// The exception is a private region, which no other node uses (private.go). It must stop with its umount, or the
// removal of its disk would reset this node.
//
// A daemon that cannot join uses no region. A node that writes heartbeats and is not connected, for example because of
// another threshold, keeps all other nodes from joining and mounting. So its heartbeat must end with its failed mount.

// regionUse records the heartbeat regions that this node's daemons use. It is stored as JSON. It belongs to the
// goroutine of Member.Run while that runs.
type regionUse struct {
	path string   // of the record; "": there is none, and no region is used
	Boot string   // the boot ID; a record from another boot is ignored
	Used []string // names of regions
	Lost bool     // all regions stopped while this node was in the lock domain

	unsaved bool // the last write of the record has failed

	shared []string // the running regions in which this daemon has seen another node
}

// loadRegionUse reads the record that an earlier daemon has left since the last boot. Without one, no region is in
// use.
func loadRegionUse(path string) *regionUse {
	b := &regionUse{path: path, Boot: BootID()}
	if path == "" {
		return b
	}
	var prev regionUse
	if text, err := os.ReadFile(b.path); err == nil && json.Unmarshal(text, &prev) == nil && prev.Boot == b.Boot {
		b.Used, b.Lost = prev.Used, prev.Lost
	}
	return b
}

// useRegions makes this daemon a user of the running regions that are not private. It logs its errors.
func (m *Member) useRegions(ctx context.Context) {
	if m.regions.path == "" {
		return
	}
	c, err := m.kernel.readCluster()
	if err != nil && !errors.Is(err, os.ErrNotExist) { // a node or a region may just have been removed
		m.failures.Report(m.Log.Warnf, "cannot read the cluster, so its nodes and disks are not watched", err)
	}
	if err != nil || c == nil || c.Mode() == cluster.GlobalHeartbeat {
		return
	}
	live := m.readLiveNodes(c)
	m.regions.shared = live.shared(c, m.regions.shared)
	private := live.private(c, m.regions.Used, m.regions.shared)
	if err := m.regions.use(ctx, m.kernel, c, slices.Concat(private, inTransition(c, m.regions.Used))); err != nil && ctx.Err() == nil {
		m.failures.Report(m.Log.Warnf,
			"cannot keep the heartbeat running for clinit, so unmounting the last volume may stop the cluster groups on this node", err)
	}
	for _, name := range private {
		if err := m.regions.releaseOne(ctx, m.kernel, name); err != nil && ctx.Err() == nil {
			m.failures.Report(m.Log.Warnf, "a heartbeat may keep running after its umount", err)
		}
	}
}

// inTransition returns the regions that another process is starting or stopping. To become a user of one would start it
// again after an interrupted mount or an unmount.
// Such a region has a device, but no users.
func inTransition(c *cluster.Cluster, used []string) (regions []string) {
	for _, r := range c.Regions {
		if r.Device == "" || slices.Contains(used, r.Name) {
			continue
		}
		if n, counted, _ := heartbeat.New(nil, nil).References(r.Name); counted && n == 0 {
			regions = append(regions, r.Name)
		}
	}
	return regions
}

// awaitRegions waits for the regions in transition. During the start of the first one, the kernel may not know the other
// nodes yet, and the C tools do not make a join wait for that.
func (m *Member) awaitRegions(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, regionTimeout)
	defer cancel()
	for c := m.kernelCluster(); c != nil && len(inTransition(c, m.regions.Used)) > 0; c = m.kernelCluster() {
		if patience.Sleep(ctx, regionTimeout/50) != nil {
			return
		}
	}
}

// ReleaseRegions ends this node's use of the heartbeat regions. A region without another user stops.
func (m *Member) ReleaseRegions(ctx context.Context) error { return m.regions.release(ctx, m.kernel) }

// regionTimeout limits the time to begin or end the use of a running region.
const regionTimeout = 10 * time.Second

// use makes this daemon a user of the running regions of c, apart from those in except. It forgets the regions that
// have stopped.
func (u *regionUse) use(ctx context.Context, k kernel, c *cluster.Cluster, except []string) error {
	used := slices.DeleteFunc(slices.Clone(u.Used), func(name string) bool { return c.Region(name) == nil })
	var errs error
	for _, r := range c.Regions {
		if r.Device == "" || slices.Contains(used, r.Name) || slices.Contains(except, r.Name) {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, regionTimeout)
		err := k.startHeartbeat(ctx, r.Device)
		cancel()
		if err != nil {
			errs = errors.Join(errs, err)
			continue
		}
		used = append(used, r.Name)
	}
	return errors.Join(errs, u.save(used, u.Lost))
}

// save sets Used and Lost, and writes the record if they have changed, or if the last write has failed.
func (u *regionUse) save(used []string, lost bool) error {
	if u.path == "" {
		return nil
	}
	if slices.Equal(used, u.Used) && lost == u.Lost {
		// With the old record, the next daemon could drop the reference of another user, or stay in a lock domain that
		// has lost its heartbeat. Only the first failure is returned, so that a full /run does not prevent each join.
		if u.unsaved {
			u.unsaved = u.write() != nil
		}
		return nil
	}
	u.Used, u.Lost = used, lost
	err := u.write()
	u.unsaved = err != nil
	return err
}

func (u *regionUse) write() error {
	text, err := json.Marshal(u)
	if err != nil {
		return err
	}
	file := spare.JSON(u.path)
	if err := file.Write(text, 0o600); err != nil {
		return err
	}
	_ = file.Reserve(2 * len(text)) // keeps room for a later record; after an error the next save tries again
	return nil
}

// releaseOne ends the use of a region, if it is used.
func (u *regionUse) releaseOne(ctx context.Context, k kernel, name string) error {
	i := slices.Index(u.Used, name)
	if i < 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, regionTimeout)
	defer cancel()
	// Save first. After a crash in between, the next daemon would otherwise drop the reference of another user.
	used := u.Used
	err := u.save(slices.Concat(used[:i], used[i+1:]), u.Lost)
	if err == nil {
		_, _, err = k.heartbeats().StopHeartbeat(ctx, name)
	}
	if err != nil {
		return errors.Join(err, u.save(used, u.Lost))
	}
	return nil
}

// release ends the use of all regions. If a lock still needs one, the process o2cb-kept repeats its stop.
func (u *regionUse) release(ctx context.Context, k kernel) error {
	return u.releaseEach(func(name string) error {
		return k.heartbeats().ReleaseHeartbeat(ctx, name)
	})
}

// heartbeatManager is the part of libo2cb.Manager that ends the use of a region.
type heartbeatManager interface {
	Heartbeats() ([]libo2cb.Heartbeat, error)
	StopHeartbeat(ctx context.Context, target string) (region string, stopped bool, err error)
	ReleaseHeartbeat(ctx context.Context, region string) error
}

// releaseAfterFailedJoin is release for a daemon that will try again in a few seconds. If a region has another user, it
// only drops the reference. ReleaseHeartbeat would log that region at each attempt, and start another o2cb-kept.
//
// If the other user ends meanwhile, a lock can refuse the stop. The region then stays in the record for the next attempt.
func (u *regionUse) releaseAfterFailedJoin(ctx context.Context, m heartbeatManager) error {
	running, _ := m.Heartbeats() // after an error, each region gets a full release
	var refused []string
	err := u.releaseEach(func(name string) error {
		if !slices.ContainsFunc(running, func(h libo2cb.Heartbeat) bool { return h.Region == name && h.References > 1 }) {
			return m.ReleaseHeartbeat(ctx, name)
		}
		_, _, err := m.StopHeartbeat(ctx, name)
		if err != nil && !errors.Is(err, heartbeat.ErrNotRunning) {
			refused = append(refused, name)
		}
		return err
	})
	return errors.Join(err, u.save(refused, u.Lost))
}

// releaseEach removes each region from the record just before its release. After a kill in between, the next daemon
// neither drops the reference of another user, nor forgets the remaining regions.
func (u *regionUse) releaseEach(release func(name string) error) (errs error) {
	used := u.Used
	for i, name := range used {
		err := u.save(used[i+1:], u.Lost)
		if err != nil && !u.Lost {
			err = spare.JSON(u.path).Remove() // the old record would be worse than none
		}
		errs = errors.Join(errs, err, release(name))
	}
	return errs
}

// join joins the lock domain of the groups. With local heartbeat, a domain is useless once the heartbeat under which
// it was joined has stopped: this node would be alone in it, and acquire every group. In that case join first kills
// the cluster groups and leaves the old domain.
func (m *Member) join(ctx context.Context) (*libo2dlm.Domain, error) {
	c := m.kernelCluster()
	if m.regions.path == "" || c == nil || c.Mode() == cluster.GlobalHeartbeat {
		return m.joinUnlessUnsafe(ctx)
	}
	// If all regions that this node's daemons used have stopped, the heartbeat was interrupted.
	isActive := func(name string) bool { return c.Region(name) != nil }
	if len(m.regions.Used) > 0 && !slices.ContainsFunc(m.regions.Used, isActive) {
		m.recordRegionsLost()
	}
	if !slices.ContainsFunc(c.Regions, func(r cluster.Region) bool { return r.Device != "" }) {
		return nil, errors.New("no heartbeat runs on this node: mount a volume, or type o2cb_ctl heartbeat start DEVICE")
	}
	// Leave an old domain that was joined under a lost or an unrecorded heartbeat. That is safe only when no cluster
	// group is left on this node. Vacate reports that, and first kills the groups if the heartbeat was lost.
	if (m.regions.Lost || len(m.regions.Used) == 0) && m.Vacate(m.regions.Lost) {
		if err := m.kernel.leaveDomain(ctx); err != nil {
			return nil, fmt.Errorf("the heartbeat has stopped while the lock domain %s was open, and this node cannot leave the domain: reboot the node (%w)",
				owner.DomainName, err)
		}
		if err := m.regions.save(nil, false); err != nil {
			return nil, err
		}
	}
	var domain *libo2dlm.Domain
	err := m.checkJoin(ctx)
	if err == nil {
		m.awaitRegions(ctx)
		m.useRegions(ctx)
		domain, err = m.Join(ctx)
	}
	// A daemon that cannot join must use no region; see the top of this file.
	if err != nil && ctx.Err() == nil && !m.kernel.isInDomain() {
		err = errors.Join(err, m.regions.releaseAfterFailedJoin(ctx, m.kernel.heartbeats()))
	}
	return domain, err
}

// recordRegionsLost records that the heartbeat has stopped. The lock domain stays partitioned even if the same region
// starts again.
func (m *Member) recordRegionsLost() {
	if err := m.regions.save(nil, true); err != nil {
		m.Log.Error(err)
	}
}
