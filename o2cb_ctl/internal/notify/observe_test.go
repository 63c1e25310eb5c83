// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// TestEvents: which changes of a verdict are events, as beta sees them.
func TestEvents(t *testing.T) {
	group := func(c *verdict.Cluster) *clinit.ClusterReport { return c.Clinit.Groups[0].Cluster }
	for name, test := range map[string]struct {
		change func(*verdict.Cluster)
		busy   bool
		want   []string // the beginnings of the events
	}{
		"a typed move": {func(c *verdict.Cluster) { group(c).Node = "beta" }, false, nil},
		"this node has unmounted its volume": {func(c *verdict.Cluster) {
			c.Cluster.Nodes[0].Live, c.Cluster.Nodes[1].Live = new(false), new(false)
		}, true, nil},
		"alpha is not yet dead": {func(c *verdict.Cluster) { c.Fencing.Overdue = []int{0} }, true, []string{"node alpha has stopped"}},
		"alpha was fenced": {func(c *verdict.Cluster) {
			c.Cluster.Nodes[0].Live, c.Fencing.Fenced = new(false), []fence.Event{{Node: "alpha", By: "beta", Cause: "silence"}}
			group(c).Node, group(c).Failover = "beta", &clinit.Failover{From: "alpha"}
		}, false, []string{"node alpha has stopped", "fenced node alpha", "group web has moved from alpha to beta"}},
	} {
		c := verdict.Cluster{Clinit: &clinit.Report{Groups: []clinit.GroupReport{{GroupStatus: clinit.GroupStatus{Name: "web", State: clinit.Configured},
			Cluster: &clinit.ClusterReport{Node: "alpha"}}}}}
		c.Cluster = &libo2cb.ClusterStatus{Regions: []libo2cb.RegionStatus{{}},
			Nodes: []libo2cb.NodeStatus{{Name: "alpha", Live: new(true)}, {Name: "beta", Number: 1, Local: true, Live: new(true)}}}
		var running, booted state
		running.observe(observationOf(c), time.Second)
		test.change(&c)
		o := observationOf(c)
		running.observe(o, time.Minute)
		booted.observe(o, time.Minute)
		if got := compose(c, &running, time.Now()).Events; !slices.EqualFunc(got, test.want, strings.HasPrefix) || o.busy != test.busy || len(booted.Events) > 0 {
			t.Errorf("%s: got %q, busy %v, and %q after a boot", name, got, o.busy, booted.Events)
		}
	}
}

// TestKeys: a second problem of a group is news, and a change of the files is the same news on all nodes.
func TestKeys(t *testing.T) {
	problem := func(check, found, fix string, own bool, groups ...string) verdict.Problem {
		return verdict.Problem{Result: doctor.Result{Check: check, State: doctor.Warning, Found: found, Fix: fix}, Own: own, Groups: groups}
	}
	of := func(all ...verdict.Problem) condition { return conditionOf(verdict.Cluster{Problems: all}) }
	drained := problem("groups", "web has no standby", "clinit undrain beta", false, "web")
	once, often := problem("groups", "the check has failed", "", false, "web"), problem("groups", "the check has failed 9 times", "", false, "web")
	if of(drained).equal(of(drained, once)) || !of(drained, once).equal(of(drained, often)) {
		t.Errorf("%v, %v, %v", of(drained), of(drained, once), of(drained, often))
	}
	if c := of(problem("nodes", "beta runs a different configuration", "clbuild", true)); len(c.Own) > 0 {
		t.Errorf("each node would report the difference: %v", c)
	}
}
