// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestHealth: clstat names what makes a takeover fail, or a service that only seems to run.
func TestHealth(t *testing.T) {
	status := GroupStatus{Name: "web", Level: "run", State: Done}
	for _, c := range []struct {
		name   string
		report Report
		health Health
		want   string
	}{
		{"all is well", Report{Groups: []GroupReport{{GroupStatus: status, Lines: []LineReport{{Tag: "a", Mode: "respawn", Phase: "running"}}}}}, Healthy, ""},
		{"frozen", Report{Groups: []GroupReport{{GroupStatus: status, Cluster: &ClusterReport{Frozen: true}}}}, Degraded, "clinit thaw web"},
		{"a unit was stopped", Report{Groups: []GroupReport{{GroupStatus: status, Lines: []LineReport{{Tag: "a", Stopped: "nginx.service"}}}}}, Down, "systemctl start nginx.service"},
		{"a stopped daemon holds a lock", Report{Cluster: &Membership{Stale: true}}, Degraded, "clinit on another node is stopped or hangs"},
		{"a split domain", Report{Cluster: &Membership{Formed: true, Missing: []string{"b"}, Split: []string{"b"}, Reboot: []string{"a"}}}, Down, "fix: reboot a"},
		{"two nodes have split off", Report{Cluster: &Membership{Split: []string{"c", "d"}, Reboot: []string{"c", "d"}}}, Down, "fix: shut down c, d, and"},
		{"an edited table", Report{Unread: true, Table: "/etc/cltab"}, Degraded, "/etc/cltab has changed and was not read; fix: type clbuild"},
		{"a program that does not exist", Report{Groups: []GroupReport{{GroupStatus: status, Lines: []LineReport{{Tag: "a", Mode: "respawn", Phase: "resting"}}}}}, Down, "line a ended too often"},
		{"the clock has stepped", Report{Pulse: true, Time: time.Unix(1, 0)}, Healthy, ""},
		{"no check has passed since a restart", Report{Groups: []GroupReport{{GroupStatus: GroupStatus{"web", "run", Checking}, Restarts: 1, Cause: "403"}}}, Down, "restarted: 403"},
		{"restarts", Report{Groups: []GroupReport{{GroupStatus: status, Restarts: 4, Cause: "line a ended with status 1"}}}, Degraded, "restarted 4 times: line a ended with status 1"},
	} {
		c.report.Time = cmp.Or(c.report.Time, time.Now())
		health, why := c.report.Health()
		if health != c.health || len(why) > 1 || !strings.Contains(strings.Join(why, ""), c.want) {
			t.Errorf("%s: %s, %q, want %s, %q", c.name, health, why, c.health, c.want)
		}
	}
}

// TestUnread: a daemon notices that its table has changed, without a command to read it.
func TestUnread(t *testing.T) {
	d := &daemon{Config: Config{Table: filepath.Join(t.TempDir(), "cltab")}}
	for text, read := range map[string]string{"a": "a", "b": "a"} {
		do(t, os.WriteFile(d.Table, []byte(text), 0o644))
		d.table.lastText = read
		if d.readTable(); d.hasUnreadEdit() != (text != read) {
			t.Errorf("%q, and %q was read: %v", text, read, d.hasUnreadEdit())
		}
	}
}

// TestFullRun: a daemon that cannot renew its report says so in the old one.
func TestFullRun(t *testing.T) {
	t.Parallel()
	r := newRig(t, "web:a:run:once:true\n")
	r.start()
	report := filepath.Join(r.config.Dir, "report.json")
	for _, name := range []string{report, filepath.Join(r.config.Dir, "clstat")} {
		do(t, os.Mkdir(name+".new", 0o755)) // as a full disk, it makes each write fail
	}
	r.tell("web", "run", Done)
	old, err := ReadReport(r.config)
	do(t, err)
	if health, why := old.Health(); health != Degraded || len(why) != 1 || !strings.HasSuffix(why[0], " df "+r.config.Dir) {
		t.Errorf("with a full disk: %s, %q", health, why)
	}
	do(t, os.Remove(report+".new"))
	r.tell("web", "stop", Done)
	old, err = ReadReport(r.config)
	do(t, err)
	if health, why := old.Health(); health != Healthy {
		t.Errorf("with room again: %s, %q", health, why)
	}
}

// TestOwnerHasNotStarted: after a boot, a node has the lease of a group for a while before it reports a state.
func TestOwnerHasNotStarted(t *testing.T) {
	for _, c := range []struct {
		wanted, there string
		want          Health
	}{{"run", "", Degraded}, {"run", "run DONE", Healthy}, {"stop", "", Healthy}} {
		g := GroupReport{GroupStatus: GroupStatus{State: Configured}, Cluster: &ClusterReport{Node: "alpha", Wanted: c.wanted, There: c.there}}
		if got := g.Health(); got != c.want {
			t.Errorf("%+v: %s: %q", c, got, g.Why())
		}
	}
}

// TestForming: clstat ignores an absent node in the first minute, but the health of the whole cluster does not.
func TestForming(t *testing.T) {
	web := GroupReport{GroupStatus: GroupStatus{"web", "run", Done}, Cluster: &ClusterReport{Node: "alpha", Obstacles: []Obstacle{{Node: "beta", Absent: true}}}}
	for formed, want := range map[bool]Health{false: Healthy, true: Degraded} {
		r := Report{Time: time.Now(), Groups: []GroupReport{web}, Cluster: &Membership{Formed: formed}}
		if health, _ := r.Health(); health != want || len(r.Problems()) != 1 {
			t.Errorf("formed %t: %s, %v", formed, health, r.Problems())
		}
	}
}
