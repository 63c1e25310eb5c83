// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/mounts/latemount"
	"github.com/o2cb-go/o2cb/libo2cb"
)

// TestLostOwner: clinit still names a dead node as the owner, but its group does not show as running.
func TestLostOwner(t *testing.T) {
	for _, c := range []struct {
		connected, late bool
		state           string
		verdict         Word
	}{{true, false, "running", Healthy}, {true, true, unknown, Degraded}, {false, false, unknown, InDanger}, {false, true, "down", Down}} {
		f := pair()
		f.clinit.report = &clinit.Report{Pulse: true, Groups: []clinit.GroupReport{{GroupStatus: clinit.GroupStatus{Name: "web", State: clinit.Configured},
			Cluster: &clinit.ClusterReport{Node: "beta", Wanted: "run", There: "run DONE"}}}}
		f.status.Cluster.Nodes[1].Connected = &c.connected
		if c.late {
			f.status.Fencing.Overdue = []int{2}
		}
		f.readGroupProblems()
		if got := judge(f); got.Verdict != c.verdict || got.Groups[0].State != c.state {
			t.Errorf("%+v: %s, %+v, %+v", c, got.Verdict, got.Groups, got.Problems)
		}
	}
}

// TestWithoutVolume: a node without its volume raises an alarm, unless it is rebooting or the service answers.
func TestWithoutVolume(t *testing.T) {
	absent := func(f *facts) { f.status.Volumes[0].WaitReason = latemount.DiskAbsent }
	for name, c := range map[string]struct {
		change     func(*facts)
		urgency    Word
		state, fix string
	}{
		"not mounted":               {func(*facts) {}, Down, "down", "mount /srv"},
		"it runs elsewhere":         {func(f *facts) { absent(f); f.outside.answering = f.outside.wanted }, Degraded, unknown, "check the storage"},
		"it was stopped":            {func(f *facts) { f.outside.wanted = nil }, Degraded, unknown, "mount /srv"},
		"no disk, no group":         {func(f *facts) { absent(f); f.outside.wanted = nil }, Down, unknown, "check the storage"},
		"a boot":                    {func(f *facts) { f.machine = booting }, Degraded, unknown, "is booting"},
		"a boot without the disk":   {func(f *facts) { absent(f); f.machine = booting }, Down, "down", "is booting"},
		"a boot after a crash":      {func(f *facts) { f.justBooted, f.status.Fencing.Awaited = true, []int{2} }, Down, "down", "wait for the dead time"},
		"a long mount":              {func(f *facts) { f.status.Volumes[0].Mounting, f.outside.pinged = true, true }, Down, "down", "in progress"},
		"a boot, before o2cb-fence": {func(f *facts) { f.machine, f.status.Fencing.StorageFencing = booting, true }, Degraded, unknown, "is booting"},
		"a shutdown":                {func(f *facts) { f.machine, f.status.Online = shuttingDown, false }, Degraded, unknown, "is shutting down"},
		"halted":                    {func(f *facts) { f.outside, f.status.Online = outside{halted: true}, false }, Offline, unknown, "clform --all"},
	} {
		f := pair()
		f.status.Cluster.Regions, f.status.Cluster.Nodes[1].Connected, f.status.Volumes[0].State = nil, nil, libo2cb.VolumeNotMounted
		f.clinit = daemonFacts[clinit.Report]{service: service{name: "clinit", needed: true, stopped: true, startCommand: "start clinit"}}
		f.table, f.outside.wanted = &cltab.Table{Cluster: []string{"web"}}, []string{"web"}
		c.change(&f)
		got := judge(f)
		advice := fmt.Sprint(got.Problems)
		misleads := strings.Contains(advice, "o2cb_ctl online") || (f.machine != "" || f.outside.halted) && strings.Contains(advice, "start clinit")
		if got.Urgency() != c.urgency || got.Groups[0].State != c.state || !strings.Contains(advice, c.fix) || misleads {
			t.Errorf("%s: %s, %+v, %s", name, got.Urgency(), got.Groups, advice)
		}
	}
}

// TestFormingWithoutHeartbeat: clstat counts a node that has not booted yet. That adds nothing to the verdict, on which
// notifications and alerts depend.
func TestFormingWithoutHeartbeat(t *testing.T) {
	f, beta := pair(), []string{"beta"}
	f.clinit.report = &clinit.Report{Pulse: true, Cluster: &clinit.Membership{Missing: beta, Unconnected: beta}}
	f.readGroupProblems()
	health, _ := f.clinit.report.Health()
	if got := judge(f); health != clinit.Degraded || got.Verdict != Healthy {
		t.Errorf("clstat says %s, and the verdict is %s: %+v", health, got.Verdict, got.Problems)
	}
}
