// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// system returns a graph of units, one in each line: its name, then states and dependencies.
// calls counts the questions.
func system(text string, calls *int) *graph {
	reverse := map[string]string{"Wants": "WantedBy", "Requires": "RequiredBy", "PartOf": "ConsistsOf", "Triggers": "TriggeredBy", "After": "Before"}
	units := make(map[string]*state)
	unit := func(name string) *state {
		if units[name] == nil {
			units[name] = &state{name: name, active: "inactive", related: make(map[string][]string)}
		}
		return units[name]
	}
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		s := unit(words[0])
		for _, word := range words[1:] {
			switch property, other, related := strings.Cut(word, "="); {
			case related:
				s.related[property] = append(s.related[property], other)
				unit(other).related[reverse[property]] = append(unit(other).related[reverse[property]], s.name)
			case word == "system":
				s.system = true
			case word == "allowed":
				s.allowed = true
			case word == "refuses":
				s.refuseManualStop = true
			case word == "oneshot":
				s.kind = word
			case word == "later":
				s.changed = 1
			default:
				s.active = word
			}
		}
	}
	return &graph{cache: make(map[string]state), fetch: func(name string) (state, error) {
		*calls++
		return *unit(name), nil
	}}
}

func TestFamily(t *testing.T) {
	for _, c := range []struct{ name, units, want string }{
		{"wanted and required", "t.target Wants=a.service Requires=b.service", "a.service b.service"},
		{"the network", "t.target Wants=network-online.target\nnetwork-online.target system Wants=dhcp.service", ""},
		{"a mount", "t.target Wants=srv.mount", ""},
		{"a mount that says so", "t.target Wants=srv.mount\nsrv.mount PartOf=t.target", "srv.mount"},
		{"clinit itself", "t.target Wants=clinit.service", ""},
		{"needed by an active unit", "t.target Wants=a.service\nx.service active Requires=a.service", ""},
		{"wanted by an inactive unit", "t.target Wants=a.service\nx.service Wants=a.service", "a.service"},
		{"enabled, while the machine boots", "t.target Wants=a.service\nmulti-user.target system Wants=a.service", ""},
		{"enabled, and the service does not name the target", "t.target Wants=a.service\nmulti-user.target Upholds=a.service", ""},
		{"enabled and PartOf", "a.service PartOf=t.target\nmulti-user.target system active Wants=a.service", "a.service"},
		{"started by a socket of the system", "t.target Wants=a.service\na.socket active Triggers=a.service", ""},
		{"needed by a member", "t.target Wants=a.service Wants=b.service\na.service active Requires=b.service", "a.service b.service"},
		{"needed by a shared unit", "t.target Wants=a.service Wants=b.service\nb.service active Requires=a.service\nx.service active Wants=b.service", ""},
		{"with a line of its own", "t.target Wants=a.service\na.service active allowed", ""},
		{"through a target and a timer", "t.target Wants=u.target\nu.target Wants=a.timer\na.timer Triggers=a.service", "u.target a.timer a.service"},
	} {
		if got := strings.Join(system(c.units, new(int)).members("t.target")[1:], " "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestOrderOfStop(t *testing.T) {
	g := system(`t.target Wants=a.service Wants=b.service Wants=c.service Wants=z.timer After=a.service
a.service After=b.service
b.service After=c.service After=srv.mount
c.service After=srv.mount
srv.mount PartOf=t.target`, new(int))
	var got []string
	for _, s := range g.stopOrder("t.target") {
		got = append(got, s.name)
	}
	if want := []string{"a.service", "b.service", "c.service", "srv.mount"}; len(got) != 6 || !slices.Equal(got[2:], want) {
		t.Errorf("got %q, want the target and the timer, then %q", got, want)
	}
}

func TestHealthOfTarget(t *testing.T) {
	for units, want := range map[string]string{
		"a.service active": "t.target active",
		"a.service failed": "a.service failed",
		"t.target active Wants=b.service\nb.service failed": "b.service inactive",
		"a.service later":                                   "a.service inactive",
		"a.service later oneshot":                           "t.target active",
		"a.service failed\nx.target active Wants=a.service": "t.target active",
		"a.timer Triggers=job.service\njob.service failed":  "t.target active",
	} {
		s := system("t.target active Wants=a.service Wants=a.timer\n"+units, new(int)).health("t.target", map[string]bool{"a.service": true})
		if got := s.name + " " + s.active; got != want {
			t.Errorf("%q: got %s, want %s", units, got, want)
		}
	}
}

// TestActive: a service that only requires a unit does not make it run, and a second call does not query systemd.
func TestActive(t *testing.T) {
	const units = `t.target Wants=a.service
a.service active
u.target Wants=docker.service
multi-user.target system active Wants=docker.service
docker.service active
web.service activating Requires=db.service`
	running := map[string]bool{"a.service": true, "docker.service": true, "web.service": true}
	f, calls := memberCache{members: make(map[string][]string)}, 0
	got := f.active(system(units, &calls), []string{"t.target", "u.target", "web.service", "db.service"}, running)
	if want := []string{"t.target", "web.service"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	calls = 0
	if got := f.active(system(units, &calls), []string{"u.target", "web.service", "db.service"}, running); len(got) != 1 || calls != 0 {
		t.Errorf("got %q with %d calls", got, calls)
	}
}

func TestCheckTable(t *testing.T) {
	table, _ := cltab.Parse("cltab", "g:a:run:respawn:unit:t.target\ng:b:run:respawn:unit:own.service\n")
	for units, want := range map[string]string{
		"t.target After=multi-user.target\nmulti-user.target After=clinit.service":                             "",
		"t.target After=multi-user.target\nmulti-user.target After=x.service\nx.service After=clinit.service":  "error: an ordering cycle that can keep clinit from starting at boot: t.target after multi-user.target after x.service after clinit.service",
		"t.target Wants=a.service Wants=own.service Wants=network-online.target\nnetwork-online.target system": "",
		"t.target Wants=a.service\nmulti-user.target system Wants=a.service":                                   "because multi-user.target needs it; expected a unit that stops with its group; fix: if it belongs to the group, add PartOf=t.target",
		"t.target Wants=srv.mount":                                                 "warning: t.target starts srv.mount",
		"t.target Wants=a.service\na.service Requires=b.service":                   "warning: a.service starts b.service",
		"own.service Requires=b.service\nmulti-user.target system Wants=b.service": "",
		"own.service Requires=b.service\nb.service oneshot":                        "",
	} {
		got := system(units, new(int)).checkTable(table)
		if want == "" && len(got) > 0 || want != "" && (len(got) != 1 || !strings.Contains(got[0].String(), want)) {
			t.Errorf("%q: got %v, want %q", units, got, want)
		}
	}
}
