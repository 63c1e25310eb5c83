// SPDX-License-Identifier: Apache-2.0

package monitoring

import (
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/kernelfault"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

func known[T any](value T) *T { return &value }

// healthy is a node of two, as it sees both.
func healthy(own, other string) libo2cb.Status {
	return libo2cb.Status{Online: true, Cluster: &libo2cb.ClusterStatus{
		Name: "web", HeartbeatMode: "local", Timing: libo2cb.Timing{DeadTimeS: 60},
		Nodes:   []libo2cb.NodeStatus{{Name: own, Local: true, Live: known(true)}, {Name: other, Live: known(true), Connected: known(true)}},
		Regions: []libo2cb.RegionStatus{{Name: "AB12", Device: "sdb1", AgeMS: known(int64(1500)), Beating: []int{1, 2}}},
	}, Domains: []libo2cb.Domain{{Name: "jobs", Holders: make([]libo2cb.Holder, 1)}}, Mounts: make([]stack.Mount, 1),
		Volumes: []libo2cb.VolumeStatus{{Target: "/srv/data", State: libo2cb.VolumeOK}},
		Fencing: fence.Report{Running: true, StorageFencing: true, Disks: []fence.Disk{{Name: "sdb", State: fence.Protected}}}}
}

// cluster is what both nodes report. A nil status is a node that is down.
type cluster struct {
	alpha, beta    *libo2cb.Status
	group, verdict string
	standbys       int
	expiring       int // 1 if clnbd warns of its certificate
}

func fine() cluster {
	return cluster{known(healthy("alpha", "beta")), known(healthy("beta", "alpha")), "0", "healthy", 1, 0}
}

func (c cluster) reports() map[string]string {
	all := map[string]string{}
	for name, status := range map[string]*libo2cb.Status{"alpha:9877": c.alpha, "beta:9877": c.beta} {
		if status != nil {
			all[name] = c.report(*status)
		}
	}
	return all
}

// faults are what can go wrong, with all alerts that are to fire for it, and after which time.
var faults = map[string]struct {
	change func(*cluster)
	after  time.Duration
	want   []string
}{
	"a slow disk":       {func(c *cluster) { c.beta.Cluster.Regions[0].AgeMS = known(int64(21_000)) }, 0, []string{"O2CBHeartbeatLate"}},
	"a disk that hangs": {func(c *cluster) { c.beta.Cluster.Regions[0].Problem = "the disk does not answer" }, 0, []string{"O2CBDiskInDanger"}},
	"a cut network": {func(c *cluster) {
		c.alpha.Cluster.Nodes[1].Connected, c.beta.Cluster.Nodes[1].Connected = known(false), known(false)
	}, 20 * time.Second, []string{"O2CBNodesDisconnected"}},
	"a dead node": {func(c *cluster) {
		c.beta, c.alpha.Cluster.Nodes[1].Live, c.alpha.Cluster.Nodes[1].Connected = nil, known(false), known(false)
	}, time.Minute, []string{"O2CBNodeDown"}},
	"a node that is offline": {func(c *cluster) {
		c.beta, c.alpha.Cluster.Nodes[1].Live = &libo2cb.Status{Fencing: fence.Report{StorageFencing: true}}, known(false)
	}, 5 * time.Minute, []string{"O2CBNodeDown", "O2CBOffline"}},
	"a group that is down":     {func(c *cluster) { c.group = "2" }, time.Minute, []string{"O2CBGroupDown"}},
	"a group that is degraded": {func(c *cluster) { c.group = "1" }, 5 * time.Minute, []string{"O2CBGroupDegraded"}},
	"different timeouts":       {func(c *cluster) { c.beta.Cluster.Timing.DeadTimeS = 120 }, 5 * time.Minute, []string{"O2CBTimeoutsDiffer"}},
	"half a change":            {func(c *cluster) { c.beta.Interrupted = &plan.Interrupted{} }, 5 * time.Minute, []string{"O2CBInterrupted"}},
	"a value set by hand":      {func(c *cluster) { c.beta.Cluster.Unsaved = make([]libo2cb.Unsaved, 1) }, 24 * time.Hour, []string{"O2CBUnsavedValues"}},
	"a kernel with a fault":    {func(c *cluster) { c.beta.KernelFaults = make([]kernelfault.Fault, 1) }, time.Hour, []string{"O2CBKernelFault"}},

	"the verdict down":      {func(c *cluster) { c.verdict = "down" }, 2 * time.Minute, []string{"O2CBStatusCritical"}},
	"the verdict in danger": {func(c *cluster) { c.verdict = "in danger" }, 2 * time.Minute, []string{"O2CBStatusCritical"}},
	"the verdict degraded":  {func(c *cluster) { c.verdict = "degraded" }, 15 * time.Minute, []string{"O2CBStatusDegraded"}},
	"an old certificate":    {func(c *cluster) { c.expiring = 1 }, 5 * time.Minute, []string{"O2CBCertificateExpiry"}},
	"no standby":            {func(c *cluster) { c.standbys = 0 }, 5 * time.Minute, []string{"O2CBNoStandby"}},

	"a small disk":       {func(c *cluster) { c.beta.Volumes[0].Bytes, c.beta.Volumes[0].DiskBytes = 2, 1 }, 0, []string{"O2CBDiskTooSmall"}},
	"no barrier":         {func(c *cluster) { c.beta.Volumes[0].Unflushed = true }, 5 * time.Minute, []string{"O2CBVolumeUnflushed"}},
	"a damaged volume":   {func(c *cluster) { c.beta.Volumes[0].State = libo2cb.VolumeFailed }, 0, []string{"O2CBVolumeFailed"}},
	"a read-only volume": {func(c *cluster) { c.beta.Volumes[0].State = libo2cb.VolumeReadOnly }, 0, []string{"O2CBVolumeFailed"}},
	"a read-only mount":  {func(c *cluster) { c.beta.Volumes[0].State = libo2cb.VolumeMountedReadOnly }, 5 * time.Minute, []string{"O2CBVolumeNotMounted"}},
	"a failed mount":     {func(c *cluster) { c.beta.Volumes[0].State = libo2cb.VolumeNotMounted }, 5 * time.Minute, []string{"O2CBVolumeNotMounted"}},

	"a node that was declared dead": {func(c *cluster) { c.beta.Fencing.DeclaredDead = "evidence" }, 0, []string{"O2CBDeclaredDead"}},
	"a lost reservation":            {func(c *cluster) { c.beta.Fencing.Disks[0].State = fence.Lost }, 0, []string{"O2CBReservationLost"}},
	"a renewed reservation":         {func(c *cluster) { c.beta.Fencing.Disks[0].Losses = 1 }, 0, []string{"O2CBReservationWasLost"}},
	"a path without a key":          {func(c *cluster) { c.beta.Fencing.Disks[0].Problem = "no key" }, time.Minute, []string{"O2CBFencingFailed"}},
	"a fenced node": {func(c *cluster) {
		c.beta.Fencing.Running, c.beta.Fencing.Fenced = true, []fence.Event{{Node: "gamma", By: "alpha", Time: time.Unix(1800000000, 0), Cause: "silence"}}
	}, 0, []string{"O2CBNodeFenced"}},
	"a suspect": {func(c *cluster) { c.beta.Fencing.Running, c.beta.Fencing.Suspects = true, []string{"gamma"} }, 0, []string{"O2CBNodeSuspected"}},
	"a failed fence device": {func(c *cluster) {
		c.beta.Fencing.Running, c.beta.Fencing.Devices = true, []fence.Device{{Node: "alpha", State: fence.DeviceFailed}}
	}, 5 * time.Minute, []string{"O2CBFenceDeviceFailed"}},
	"no watchdog": {func(c *cluster) {
		c.beta.Fencing.Watchdog = &fence.Watchdog{Problem: &fence.WatchdogProblem{}}
	}, 5 * time.Minute, []string{"O2CBWatchdogFencingFailed"}},
	"a lost O2CB_FENCE_AFTER": {func(c *cluster) {
		c.alpha.Fencing = fence.Report{Running: true, FenceAfter: "never", Devices: []fence.Device{{Node: "beta", State: fence.DeviceReady}}}
		c.beta.Fencing = fence.Report{Running: true, FenceAfter: "3", Devices: []fence.Device{{Node: "alpha", State: fence.DeviceReady}}}
	}, 5 * time.Minute, []string{"O2CBFenceSettingDiffers"}},
	"no fence service":            {func(c *cluster) { c.beta.Fencing = fence.Report{StorageFencing: true} }, time.Minute, []string{"O2CBFenceServiceDown"}},
	"a disk that is not reserved": {func(c *cluster) { c.beta.Fencing.Disks[0].State = fence.Waiting }, time.Hour, []string{"O2CBDiskUnprotected"}},
	"no storage fencing": {func(c *cluster) {
		c.alpha.Fencing, c.beta.Fencing.StorageFencing, c.beta.Fencing.Disks[0].State = fence.Report{}, false, fence.Unsupported
	}, time.Hour, nil},
}

// windows say for how long the alert of a fault looks back.
var windows = map[string]time.Duration{"a renewed reservation": time.Hour}

// firing asks which alerts fire at a time.
func firing(at time.Duration, names ...string) query {
	q := query{Expression: `count by (alertname) (ALERTS{alertstate="firing"}) > bool 0`, At: at.String(), Samples: []sample{}}
	for _, name := range names {
		q.Samples = append(q.Samples, sample{fmt.Sprintf("{alertname=%q}", name), 1})
	}
	return q
}

// TestAlerts: each alert fires for its fault, and for no other one. Before the fault and after it none does.
func TestAlerts(t *testing.T) {
	named := map[string]bool{}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			interval := max(10*time.Second, fault.after/10, windows[name]/20)
			const before, during, after = 5, 15, 10 // intervals
			all, broken := series{}, fine()
			fault.change(&broken)
			all.add(fine().reports(), before)
			all.add(broken.reports(), during)
			all.add(fine().reports(), after)
			queries := []query{firing((before - 1) * interval), firing((before+during-1)*interval, fault.want...), firing((before + during + after - 1) * interval)}
			if fault.after > 0 { // a fault that is soon over wakes up no one
				queries = append(queries, firing(before*interval))
			}
			run(t, interval.String(), test{Name: name, Interval: interval.String(), Series: all.inputs(), Queries: queries})
		})
		for _, alert := range fault.want {
			named[alert] = true
		}
	}
	for _, gap := range gaps {
		for _, alert := range gap.want {
			named[alert] = true
		}
	}
	t.Run("gaps", testGaps)
	out, err := exec.CommandContext(t.Context(), promtool(t), "check", "rules", repo.Path(pages, "alerts.yml")).CombinedOutput()
	if err != nil || !strings.Contains(string(out), fmt.Sprintf(" %d rules found", len(named))) {
		t.Errorf("%v: %s\nonly these are tested: %q", err, out, slices.Sorted(maps.Keys(named)))
	}
}

// TestServerOutsideCluster: the alerts of such a server are those that clnbd(8) names.
func TestServerOutsideCluster(t *testing.T) {
	all, server := series{}, cluster{alpha: &libo2cb.Status{}, group: "0", verdict: "offline", standbys: 1}
	all.add(server.reports(), 20)
	server.expiring = 1
	all.add(server.reports(), 20)
	run(t, "1m", test{Name: "server", Interval: "1m", Series: all.inputs(), Queries: []query{
		firing(19*time.Minute, "O2CBOffline"), firing(39*time.Minute, "O2CBOffline", "O2CBCertificateExpiry")}})
}

// TestTexts: an alert says what to check, with the node and the disk.
func TestTexts(t *testing.T) {
	all, late := series{}, fine()
	late.beta.Cluster.Regions[0].AgeMS = known(int64(21_000))
	all.add(late.reports(), 2)
	run(t, "10s", test{Name: "texts", Interval: "10s", Series: all.inputs(), Alerts: []alerts{{At: "10s", Name: "O2CBHeartbeatLate", Alerts: []alert{{
		Labels: map[string]string{"severity": "critical", "job": "web", "instance": "beta:9877", "region": "AB12", "device": "sdb1"},
		Annotations: map[string]string{
			"summary": "beta:9877 has written no heartbeat to sdb1 for 21 s. If this lasts, it may reset itself",
			"fix":     "Check the path from this node to the disk: dmesg, multipath -ll",
		},
	}}}}})
}
