// SPDX-License-Identifier: Apache-2.0

package doctor_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
)

// TestProblems changes one thing of a healthy node at a time.
func TestProblems(t *testing.T) {
	yes, no, late := true, false, int64(21_000)
	half := plan.Unknown(errors.New("cut short"))
	for name, test := range map[string]struct {
		change func(*libo2cb.Status)
		worst  doctor.State
		want   string // how the first problem begins
	}{
		"healthy":               {func(*libo2cb.Status) {}, doctor.OK, ""},
		"nothing mounted":       {func(s *libo2cb.Status) { s.Cluster.Regions, s.Cluster.Nodes[1].Live = nil, nil }, doctor.OK, ""},
		"no cluster":            {func(s *libo2cb.Status) { s.Cluster, s.Online = nil, false }, doctor.Error, "no cluster is online"},
		"only registered":       {func(s *libo2cb.Status) { s.Online = false }, doctor.Error, "no cluster is online"},
		"the other node died":   {func(s *libo2cb.Status) { s.Cluster.Nodes[1].Live = &no }, doctor.Warning, "beta has no heartbeat"},
		"the other node is cut": {func(s *libo2cb.Status) { s.Cluster.Nodes[1].Connected = &no }, doctor.Error, "beta has a heartbeat, but does not answer"},
		"the other node is late": {func(s *libo2cb.Status) {
			s.Cluster.Nodes[1].Live, s.Cluster.Nodes[1].Connected, s.Cluster.Regions[0].Late = nil, nil, []int{2}
		}, doctor.Warning, "beta is late with its heartbeat; after 60 s"},
		"the other node has lost its disk": {func(s *libo2cb.Status) { s.Fencing.Overdue = []int{2} }, doctor.Warning, "beta has stopped writing"},
		"the kernel still counts a silent node as live": {func(s *libo2cb.Status) {
			s.Cluster.Nodes[1].Connected, s.Cluster.Regions[0].Late = &no, []int{2}
		}, doctor.Warning, "beta is late"},
		"the other node boots": {func(s *libo2cb.Status) {
			s.Cluster.Nodes[1].Connected, s.Cluster.Nodes[1].Joining = &no, true
		}, doctor.Warning, "beta is not connected, while a node joins"},
		"a nearly full volume":         {withUsage(960, 0), doctor.Warning, "/data is 96 % full"},
		"the nodes have reserved much": {withUsage(960, 400), doctor.OK, ""},
		"only another node has room":   {withUsage(1000, 200), doctor.Warning, "/data is 100 % full"},
		"an ordinary user":             {func(s *libo2cb.Status) { s.Cluster.Nodes[1].Live, s.Cluster.Nodes[1].Connected = nil, nil }, doctor.Unknown, "cannot tell whether beta is connected"},
		"a slow disk":                  {func(s *libo2cb.Status) { s.Cluster.Regions[0].AgeMS = &late }, doctor.Error, "this node has written no heartbeat to sdb1 for 21 s; after 60 s"},
		"a dead disk":                  {func(s *libo2cb.Status) { s.Cluster.Regions[0].Problem = "the disk hangs" }, doctor.Error, "R1 on sdb1: the disk hangs"},
		"a failed mount": {func(s *libo2cb.Status) {
			s.Volumes = []libo2cb.VolumeStatus{{Source: "LABEL=data", Target: "/data", State: libo2cb.VolumeNotMounted}}
		}, doctor.Warning, "/data (LABEL=data) is in fstab, but is not mounted"},
		"a damaged volume": {func(s *libo2cb.Status) {
			s.Volumes = []libo2cb.VolumeStatus{{Source: "/dev/sdb1", Target: "/data", State: libo2cb.VolumeFailed, ReadOnly: true, Kernel: "bad"}}
		}, doctor.Error, `/data (/dev/sdb1) is read-only after an error; the kernel logged "bad"`},
		"half done": {func(s *libo2cb.Status) { s.Interrupted = half }, doctor.Warning, "cut short"},
		"another timeout": {func(s *libo2cb.Status) {
			s.Peers = &libo2cb.PeerReport{Peers: []libo2cb.Peer{{Name: "beta", State: libo2cb.PeerDiffers}}}
		}, doctor.Warning, "beta runs a different configuration"},
		"a node with the C tools": {func(s *libo2cb.Status) {
			s.Peers = &libo2cb.PeerReport{Peers: []libo2cb.Peer{{Name: "beta", State: libo2cb.PeerUnknown}}}
		}, doctor.OK, ""},
		"two at once": {func(s *libo2cb.Status) {
			s.Interrupted, s.Cluster.Nodes[1].Connected = half, &no
		}, doctor.Error, "beta has a heartbeat"},
	} {
		age := int64(1500)
		s := libo2cb.Status{Online: true, Cluster: &libo2cb.ClusterStatus{
			Name: "web", Timing: libo2cb.Timing{DeadTimeS: 60},
			Nodes:   []libo2cb.NodeStatus{{Name: "alpha", Number: 1, Local: true, Live: &yes}, {Name: "beta", Number: 2, Live: &yes, Connected: &yes}},
			Regions: []libo2cb.RegionStatus{{Name: "R1", Device: "sdb1", Beating: []int{1, 2}, AgeMS: &age}},
		}}
		test.change(&s)
		problems := doctor.Problems(s)
		if got := doctor.Worst(problems); got != test.worst {
			t.Errorf("%s: %s, want %s: %v", name, got, test.worst, problems)
		}
		if (test.want == "") != (len(problems) == 0) || len(problems) > 0 && !strings.HasPrefix(problems[0].Found, test.want) {
			t.Errorf("%s: %v, want %q first", name, problems, test.want)
		}
	}
}

// A node that was reinstalled without this package cannot start its heartbeat on a reserved disk.
func TestNodeDownBesideReservation(t *testing.T) {
	for state, want := range map[fence.State]bool{fence.Protected: true, fence.Waiting: false} {
		s := libo2cb.Status{Online: true, Cluster: &libo2cb.ClusterStatus{
			Nodes:   []libo2cb.NodeStatus{{Name: "alpha", Number: 1, Local: true}, {Name: "beta", Number: 2, Live: new(false)}},
			Regions: []libo2cb.RegionStatus{{Name: "R1", Device: "sdb1", Beating: []int{1}}},
		}}
		s.Fencing = fence.Report{Running: true, Disks: []fence.Disk{{Name: "sdb", State: state}}}
		problems := doctor.Problems(s)
		if len(problems) != 1 || strings.Contains(problems[0].Fix, "beta needs the package o2cb") != want {
			t.Errorf("%s: %v", state, problems)
		}
	}
}

// TestProblemsOfOtherNodes covers the causes that replace "has no heartbeat", and the saved comparison.
func TestProblemsOfOtherNodes(t *testing.T) {
	for want, change := range map[string]func(*libo2cb.Status){
		"blockdev --getss": func(s *libo2cb.Status) { s.Cluster.Regions[0].OtherSectors = []int{1} },
		"left off despite O2CB_FENCE_RESTART: too early": func(s *libo2cb.Status) {
			s.Fencing = fence.Report{Fenced: []fence.Event{{Node: "beta"}}, Devices: []fence.Device{{Node: "beta", LeftOff: "too early"}}}
		},
		"type clbuild": func(s *libo2cb.Status) {
			s.Cluster.Regions, s.Differing = nil, []libo2cb.Peer{{Name: "beta", State: libo2cb.PeerDiffers}}
		},
	} {
		s := libo2cb.Status{Online: true, Cluster: &libo2cb.ClusterStatus{
			Nodes: []libo2cb.NodeStatus{{Name: "beta", Number: 1, Live: new(false)}}, Regions: []libo2cb.RegionStatus{{}}}}
		change(&s)
		if got := doctor.Problems(s); len(got) != 1 || !strings.Contains(got[0].Found+got[0].Fix, want) {
			t.Errorf("%+v, want one problem with %q", got, want)
		}
	}
}

// withUsage adds a volume of 1000 MiB.
func withUsage(used, reserved uint64) func(*libo2cb.Status) {
	return func(s *libo2cb.Status) {
		s.Volumes = []libo2cb.VolumeStatus{{Target: "/data", State: libo2cb.VolumeOK,
			Bytes: 1000 << 20, DiskBytes: 1000 << 20, UsedBytes: used << 20, ReservedBytes: reserved << 20}}
	}
}
