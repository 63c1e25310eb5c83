// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestEscalation: the steps against units that never change, with the second of each.
func TestEscalation(t *testing.T) {
	const began = time.Hour
	unit := func(name, active string, timeout time.Duration, after ...string) state {
		return state{name: name + ".service", active: active, cgroup: "/" + name, timeout: timeout, changed: began, related: map[string][]string{"After": after}}
	}
	const short = 20 * time.Second
	for _, c := range []struct {
		name  string
		units []state // the last is that of the line
		job   bool
		want  string
	}{
		{"refused", []state{unit("a", "active", short)}, false, "0 request a, 1 request a, 2 request a, 3 terminate a, 24 kill a, 35 stuck"},
		{"refused, without a timeout", []state{unit("a", "active", 0)}, false, "0 request a, 1 request a, 2 request a, 3 terminate a, 304 kill a, 315 stuck"},
		{"refused, without processes", []state{{name: "a.service", active: "active"}}, false, "0 request a, 1 request a, 2 request a, 3 kill a, 14 stuck"},
		{"stops without a timeout", []state{unit("a", "deactivating", 0)}, true, "301 kill a, 312 stuck"},
		{"keeps asking for more time", []state{unit("a", "deactivating", short)}, true, "321 kill a, 332 stuck"},
		{"waits for a foreign job", []state{unit("a", "active", short)}, true, "21 hurry a, 32 terminate a, 53 kill a, 64 stuck"},
		{"waits for a dependent unit", []state{unit("b", "deactivating", 0, "a.service"), unit("a", "active", short)}, false,
			"21 kill b, 32 request a, 33 request a, 34 request a, 35 terminate a, 56 kill a, 67 stuck"},
		{"leaves processes", []state{unit("a", "inactive", short)}, false, "11 stuck"},
	} {
		e := newEscalation(c.units[len(c.units)-1])
		var got []string
		for second, stuck := 0, false; !stuck && second < 3600; second++ {
			var actions []action
			actions, stuck = e.next(c.units, map[string]bool{"a.service": c.job}, began+time.Duration(second)*time.Second)
			for _, a := range actions {
				name := []string{request: "request", expedite: "hurry", terminate: "terminate", kill: "kill"}[a.step]
				got = append(got, fmt.Sprint(second, " ", name, " ", strings.TrimSuffix(a.unit.name, ".service")))
			}
			if stuck {
				got = append(got, fmt.Sprint(second, " stuck"))
			}
		}
		if got := strings.Join(got, ", "); got != c.want {
			t.Errorf("%s:\ngot  %s\nwant %s", c.name, got, c.want)
		}
	}
}

// TestHurryKeepsOrder: jobs that have all waited too long still begin one after another.
func TestHurryKeepsOrder(t *testing.T) {
	units := system(`t.target active Wants=front.service Wants=back.service After=front.service After=back.service
front.service active After=back.service
back.service active`, new(int)).remaining("t.target")
	units[2].timeout = time.Minute // shorter than that of the others
	jobs := map[string]bool{"t.target": true, "front.service": true, "back.service": true}
	e := newEscalation(units[0])
	var got []string
	for second := 0; len(units) > 0 && second < 3600; second++ {
		actions, _ := e.next(units, jobs, time.Hour+time.Duration(second)*time.Second)
		for _, a := range actions {
			got = append(got, fmt.Sprint(second, " ", a.unit.name))
			units = slices.DeleteFunc(units, func(s state) bool { return s.name == a.unit.name })
		}
	}
	if got, want := strings.Join(got, ", "), "301 t.target, 302 front.service, 361 back.service"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestUnblock: at shutdown, when every running unit has a stop job, a job loses its order only if it has to.
func TestUnblock(t *testing.T) {
	const group = `clinit.service deactivating After=t.target
t.target Wants=front.service Wants=side.service Wants=back.service After=front.service After=side.service After=back.service
front.service active After=back.service
side.service After=back.service
back.service active
`
	const outside = "clinit.service After=x.service\nx.service active After=front.service After=back.service\n"
	for _, c := range []struct{ name, units, want string }{
		{"the services wait for the target", "t.target active", "t.target"},
		{"the target has stopped", "", ""},
		{"a foreign job will end", "x.service active After=front.service", ""},
		{"a foreign job waits for clinit", outside, "front.service"},
		{"that job runs", outside + "x.service deactivating", ""},
		{"the target comes first", outside + "t.target active", "t.target"},
		{"another service is stopping", outside + "side.service deactivating", ""},
		{"the first service is stopping", outside + "front.service deactivating", ""},
		{"the first service has stopped", outside + "front.service inactive", "back.service"},
		{"only the last service waits for clinit", "clinit.service After=back.service", ""},
		{"the target refuses to stop", "t.target active refuses", "front.service"},
		{"a cycle", "x.service active After=front.service After=y.service\ny.service active After=x.service", ""},
	} {
		g := system(group+c.units, new(int))
		jobs := make(map[string]bool)
		for _, name := range []string{"t.target", "front.service", "side.service", "back.service", "x.service", "y.service"} {
			jobs[name] = g.unit(name).running()
		}
		units, e := g.remaining("t.target"), newEscalation(g.unit("t.target"))
		e.next(units, jobs, time.Second)
		var got []string
		for _, a := range e.unblock(g, units, jobs, time.Second) {
			got = append(got, a.unit.name)
		}
		if got := strings.Join(got, " "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

// TestEscalationOfChangingUnit: a unit keeps the steps that it has had when its job or its state changes.
func TestEscalationOfChangingUnit(t *testing.T) {
	const began = time.Hour
	type change struct {
		active string
		job    bool
	}
	for _, c := range []struct {
		name    string
		changes map[int]change // by the second
		want    string
	}{
		{"its job is canceled", map[int]change{1: {"active", true}, 5: {"active", false}},
			"0 request, 5 request, 6 request, 7 terminate, 28 kill, 39 stuck"},
		{"it gets a job after its signal", map[int]change{5: {"active", true}},
			"0 request, 1 request, 2 request, 3 terminate, 26 expedite, 37 kill, 48 stuck"},
		{"it begins to stop after SIGKILL", map[int]change{25: {"deactivating", true}},
			"0 request, 1 request, 2 request, 3 terminate, 24 kill, 35 stuck"},
		{"it is started again while processes linger", map[int]change{1: {"inactive", false}, 9: {"active", false}},
			"0 request, 9 request, 10 request, 11 terminate, 32 kill, 43 stuck"},
	} {
		s := state{name: "a.service", active: "active", cgroup: "/a", timeout: 20 * time.Second, changed: began}
		e := newEscalation(s)
		var got []string
		for second, stuck := 0, false; !stuck && second < 3600; second++ {
			now := began + time.Duration(second)*time.Second
			if next, changes := c.changes[second]; changes {
				s.active = next.active
				s.hasJob = next.job
				s.changed = now
			}
			var actions []action
			actions, stuck = e.next([]state{s}, map[string]bool{s.name: s.hasJob}, now)
			for _, a := range actions {
				got = append(got, fmt.Sprint(second, " ", []string{"request", "expedite", "terminate", "kill"}[a.step]))
			}
			if stuck {
				got = append(got, fmt.Sprint(second, " stuck"))
			}
		}
		if got := strings.Join(got, ", "); got != c.want {
			t.Errorf("%s:\ngot  %s\nwant %s", c.name, got, c.want)
		}
	}
}
