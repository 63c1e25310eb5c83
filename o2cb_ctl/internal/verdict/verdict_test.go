// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clnbd"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
)

// pair is a healthy cluster of alpha and beta, as alpha sees it.
func pair() facts {
	f := facts{devices: map[string]string{"/srv": "dm-0"}, status: libo2cb.Status{Online: true,
		Volumes: []libo2cb.VolumeStatus{{Source: "/dev/mapper/data", Target: "/srv", State: libo2cb.VolumeOK}},
		Cluster: &libo2cb.ClusterStatus{HeartbeatMode: cluster.LocalHeartbeat,
			Nodes:   []libo2cb.NodeStatus{{Name: "alpha", Number: 1, Local: true}, {Name: "beta", Number: 2, Live: new(true), Connected: new(true)}},
			Regions: []libo2cb.RegionStatus{{Device: "dm-0", Beating: []int{1, 2}}}}}}
	f.clinit.report, f.clinit.startCommand = &clinit.Report{}, "start clinit"
	return f
}

// TestAbsentClinit: one cause gives one problem, with the fix that fits the state of the node.
func TestAbsentClinit(t *testing.T) {
	for name, c := range map[string]struct {
		change     func(*libo2cb.Status)
		state, fix string
	}{
		"live":   {func(*libo2cb.Status) {}, up, "wait if it is booting; otherwise, on beta, type: start clinit"},
		"down":   {func(s *libo2cb.Status) { s.Cluster.Nodes[1].Live = new(false) }, noHeartbeat, "start beta if it is off"},
		"fenced": {func(s *libo2cb.Status) { s.Fencing.Fenced = []fence.Event{{Node: "beta", By: "alpha"}} }, fenced, "start beta again"},
		"silent": {func(s *libo2cb.Status) { s.Fencing.Suspects = []string{"beta"} }, suspected, "--confirm-off beta"},
	} {
		f := pair()
		f.groupProblems = []clinit.Problem{{Health: clinit.Degraded, Text: "web has no standby", Groups: []string{"web", "mail"}, Absent: "beta"}}
		running := func(name string, standby ...string) clinit.GroupReport {
			return clinit.GroupReport{GroupStatus: clinit.GroupStatus{Name: name, Level: "run", State: clinit.Done}, Cluster: &clinit.ClusterReport{Node: "alpha", Standby: standby}}
		}
		f.clinit.report.Groups = []clinit.GroupReport{running("web"), running("mail", "gamma")}
		c.change(&f.status)
		got := judge(f)
		if len(got.Problems) != 1 || got.Verdict != Degraded || got.Nodes[1].State != c.state {
			t.Fatalf("%s: %s, %+v, %+v", name, got.Verdict, got.Nodes, got.Problems)
		}
		if p := got.Problems[0]; p.Own || p.Node != "beta" || !strings.Contains(p.Found, "web") || strings.Contains(p.Found, "mail") || !strings.Contains(p.Fix, c.fix) {
			t.Errorf("%s: %+v", name, p)
		}
		examined := doctor.Problems(f.status)
		if all := got.AddTo(doctor.Report{Results: examined, Warnings: len(examined)}); all.Warnings != 1 || len(all.Results) != 1 || all.Results[0] != got.Problems[0].Result {
			t.Errorf("%s: doctor has %+v", name, all)
		}
	}
}

// TestVolumesOfOthers: what this node cannot know of another one stays unknown.
func TestVolumesOfOthers(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*facts)
		want   []string
	}{
		"its heartbeat":    {func(*facts) {}, []string{"/srv"}},
		"global heartbeat": {func(f *facts) { f.status.Cluster.HeartbeatMode = cluster.GlobalHeartbeat }, nil},
		"another disk":     {func(f *facts) { f.devices["/srv"] = "dm-1" }, nil},
		"its clinit": {func(f *facts) {
			f.clinit.report = &clinit.Report{Cluster: &clinit.Membership{Here: []string{"beta"}}, Nodes: []clinit.NodeReport{{Name: "beta", Volumes: []string{}}}}
		}, []string{}},
	} {
		f := pair()
		c.change(&f)
		if got := judge(f).Nodes[1].Volumes; !slices.Equal(got, c.want) || (got == nil) != (c.want == nil) {
			t.Errorf("%s: %#v", name, got)
		}
	}
}

func TestClnbd(t *testing.T) {
	for _, c := range []struct {
		disk   clnbd.State
		server clnbd.Server
		want   Word
	}{
		{clnbd.Attached, clnbd.Server{State: clnbd.Standby}, Healthy},
		{clnbd.Attaching, clnbd.Server{State: clnbd.Running}, Degraded},
		{clnbd.Refused, clnbd.Server{State: clnbd.Running}, InDanger},
		{clnbd.Attached, clnbd.Server{State: clnbd.Running, Exposed: "192.0.2.9 still has access"}, Degraded},
		{clnbd.Attached, clnbd.Server{State: clnbd.Running, Untrusted: "users other than root can change it"}, Degraded},
		{clnbd.Attached, clnbd.Server{State: clnbd.Failed}, InDanger},
	} {
		f := pair()
		f.clnbd.report = &clnbd.Report{Disks: []clnbd.Disk{{State: c.disk}}, Servers: []clnbd.Server{c.server}}
		if got := judge(f); got.Verdict != c.want || slices.ContainsFunc(got.Problems, func(p Problem) bool { return !p.Own }) {
			t.Errorf("%+v: %s, %+v", c, got.Verdict, got.Problems)
		}
	}
}

func TestFilesOfClnbd(t *testing.T) {
	f := pair()
	f.clnbd.report = &clnbd.Report{Servers: []clnbd.Server{{State: clnbd.Running, Resource: "/srv/data.img", Public: true}}}
	c := judge(f)
	if r := c.AddTo(doctor.Report{}); c.Verdict != Healthy || r.Warnings != 1 || r.Results[0].Fix != "chmod 600 /srv/data.img" {
		t.Errorf("a readable image: %s, %+v", c.Verdict, r)
	}
	f.clnbd.report.Servers[0] = clnbd.Server{State: clnbd.Running, OpenUntil: "clinit restart disk"}
	if r := judge(f).AddTo(doctor.Report{}); r.Warnings != 1 || r.Results[0].Fix != "clinit restart disk" {
		t.Errorf("a server from before an upgrade: %+v", r)
	}
	f.clnbd.report.Untrusted = []string{"users other than root can change /etc/clnbd.key"}
	if c := judge(f); c.Verdict != Degraded {
		t.Errorf("a user's key file: %s", c.Verdict)
	}
}

func TestFailover(t *testing.T) {
	device := func(state fence.DeviceState) []fence.Device { return []fence.Device{{Node: "beta", State: state}} }
	promise := func(after float64) *fence.Watchdog {
		return &fence.Watchdog{Promises: []fence.Promise{{Node: "beta", FenceAfter: after}}}
	}
	const slow = "[70 s (dead time)]"
	ready := device(fence.DeviceReady)
	ipmi := []fence.Device{{Node: "beta", Agent: "fence_ipmilan", State: fence.DeviceReady}}
	for name, c := range map[string]struct {
		report fence.Report
		want   string
	}{
		"nothing":         {fence.Report{}, slow},
		"device":          {fence.Report{Devices: ready}, "[8 s (fence device)]"},
		"unchecked":       {fence.Report{Devices: device(fence.DeviceUnchecked)}, slow},
		"dry run":         {fence.Report{Devices: ready, FenceAfter: "dry-run"}, slow},
		"never":           {fence.Report{Devices: ready, FenceAfter: "never"}, slow},
		"after dead time": {fence.Report{Devices: ready, FenceAfter: "60"}, slow},
		"promise":         {fence.Report{Watchdog: promise(6.6)}, "[12 s (watchdog fencing)]"},
		"IPMI":            {fence.Report{Devices: ipmi}, "[8 s (fence device) 70 s (dead time)]"},
		"IPMI, promise":   {fence.Report{Devices: ipmi, Watchdog: promise(6.6)}, "[8 s (fence device) 12 s (watchdog fencing)]"},
		"gap":             {fence.Report{Watchdog: promise(0)}, slow},
		"both":            {fence.Report{Devices: ready, FenceAfter: "20", Watchdog: promise(6.6)}, "[12 s (watchdog fencing) 25 s (fence device)]"},
	} {
		f := pair()
		f.status.Fencing, f.status.Fencing.Running, f.status.Cluster.Timing.DeadTimeS = c.report, true, 60
		if got := judge(f); got.Verdict != Healthy || got.Nodes[0].Failover != nil || fmt.Sprint(got.Nodes[1].Failover) != c.want {
			t.Errorf("%s: %s, %v, want %s", name, got.Verdict, got.Nodes[1].Failover, c.want)
		}
	}
	// A third node counts only while it is alive.
	for live, want := range map[bool]string{true: "[16 s (watchdog fencing)] [74 s (dead time)]", false: "[12 s (watchdog fencing)] []"} {
		f := pair()
		f.status.Fencing, f.status.Cluster.Timing.DeadTimeS = fence.Report{Running: true, Watchdog: promise(6.6)}, 60
		f.status.Cluster.Nodes = append(f.status.Cluster.Nodes, libo2cb.NodeStatus{Name: "gamma", Number: 3, Live: &live, Connected: &live})
		if n := judge(f).Nodes; fmt.Sprint(n[1].Failover, n[2].Failover) != want {
			t.Errorf("%v %v, want %s", n[1].Failover, n[2].Failover, want)
		}
	}
}

// TestLateMount: only a volume that is known to be mounted nowhere makes the cluster down.
func TestLateMount(t *testing.T) {
	for reason, want := range map[string]struct {
		verdict Word
		fix     string
	}{
		"":                 {Degraded, "mount /srv"},
		"disk-absent":      {Degraded, "check the storage"},
		"node-unreachable": {Degraded, "repair the network"},
		"unmounted":        {Down, "type: mount /srv"},
	} {
		f := pair()
		v := &f.status.Volumes[0]
		v.State, v.WaitReason = libo2cb.VolumeNotMounted, reason
		if got := judge(f); got.Verdict != want.verdict || len(got.Problems) != 1 || !strings.Contains(got.Problems[0].Fix, want.fix) {
			t.Errorf("%q: %s, %+v", reason, got.Verdict, got.Problems)
		}
	}
}

// TestWarningsOfClnbd: only the fields that announce an outage count, whatever the text of Warning is.
func TestWarningsOfClnbd(t *testing.T) {
	for want, report := range map[string]clnbd.Report{
		"healthy":                      {Disks: []clnbd.Disk{{State: clnbd.Attached, Warning: "text"}}},
		"degraded disk-key-expiry":     {Disks: []clnbd.Disk{{State: clnbd.Attached, KeyExpiry: "text"}}},
		"degraded disk-reconnect-risk": {Disks: []clnbd.Disk{{State: clnbd.Attached, ReconnectRisk: "text"}}},
		"degraded server-key-expiry":   {Servers: []clnbd.Server{{State: clnbd.Standby, KeyExpiry: "text"}}},
	} {
		f := pair()
		f.clnbd.report = &report
		c := judge(f)
		got := string(c.Verdict)
		for _, p := range c.Problems {
			got += " " + p.Code
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
