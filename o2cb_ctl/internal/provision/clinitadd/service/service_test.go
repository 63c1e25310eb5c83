// SPDX-License-Identifier: Apache-2.0

package service

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// spec takes pairs of an option and its value.
func spec(name string, words ...string) Spec {
	s := Spec{Name: name}
	for pair := range slices.Chunk(words, 2) {
		s.Options = append(s.Options, Option{pair[0], pair[1]})
	}
	return s
}

const other = "# The database\ndb:server:run,:respawn:server --name site\n:::cluster:db\n:::boot:db=run\n:::hook:site=1 logger\n"

// TestLines: each kind of service gives a cluster group that starts at boot, and no finding.
func TestLines(t *testing.T) {
	for want, s := range map[string]Spec{
		":::service:site|site:nginx::respawn:unit:nginx.service|:::address:site=192.0.2.80|:::check:site=http://192.0.2.80/": spec("site",
			"address", " 192.0.2.80 ", "unit", "nginx", "check", "http://192.0.2.80/"),
		":::service:site|site:filesystem::ocf:heartbeat:Filesystem device=/dev/sdc1 directory=/srv/db fstype=ext4|site:php8.4-fpm::respawn:unit:php8.4-fpm.service|" +
			"site:dummy::ocf:pacemaker:Dummy|site:b.timer::respawn:unit:b.timer": spec("site",
			"agent", "Filesystem device=/dev/sdc1 directory=/srv/db fstype=ext4", "unit", "php8.4-fpm", "agent", "ocf:pacemaker:Dummy", "unit", "b.timer"),
		":::service:site|site:command::respawn:PW='a b' run|site:run::respawn:/opt/run a:b|site:run-2::respawn:run # c|:::after:site=db|:::with:site=db": spec("site",
			"command", "PW='a b' run", "command", "/opt/run a:b", "command", "run # c", "after", "db", "with", "db"),
		":::service:site|site:start::wait:up|site:stop:stop,:wait:down|site:test:test,:test:true|site:volume:test,:test:mountpoint -q '/srv/my data'|:::only:site=a,b": spec("site",
			"start", "up", "stop", "down", "test", "true", "volume", "/srv/my data/", "only", "a,b"),
		":::service:site|site:a::respawn:a|:::check:site=--retries=2 tcp:[2001:db8::9]:80|:::check:site=tcp:127.0.0.1:81|:::address:site=2001:db8::9/64": spec("site",
			"command", "a", "check", "--retries=2 tcp:80", "check", "tcp:127.0.0.1:81", "address", "2001:db8::9/64"),
		":::service:site|site:podman::ocf:--name=app heartbeat:podman image=a:1|site:ipaddr2::ocf:heartbeat:IPaddr2 --name=vip ip=::1": spec("site",
			"agent", "--name=app podman image=a:1", "agent", "ocf::heartbeat:IPaddr2 --name=vip ip=::1"),
		":::service:site|site:nginx::respawn:unit:nginx.service|site:exim4::respawn:unit:exim4.service": spec("site", "agent", "systemd:nginx", "unit", "lsb:exim4"),
		`:::service:site|site:a::respawn:a b' '|site:c::respawn:c \\`:                                   spec("site", "command", `a b\  `, "command", `c \\ `),
		":::service:site|site:a::respawn:a|:::address:site=fe80::80/64@eth0|:::check:site=tcp:[fe80::80%eth0]:80|:::check:site=http://[fe80::80%25eth0]/": spec("site",
			"command", "a", "address", "fe80::80/64@eth0", "check", "tcp:80", "check", "http://[fe80::80]/"),
		":::guest:site='/srv/data/my vm.xml'|:::prefer:site=beta": spec("site", "guest", "/srv/data/my vm.xml", "prefer", "beta"),
		":::service:site|site:check:test,:test:hanfs check site|site:serve::wait:hanfs start site|site:watch::respawn:hanfs monitor site|" +
			"site:leave:stop,:wait:hanfs stop site": spec("site", "nfs", "true"),
	} {
		lines, err := s.Lines()
		if got := strings.Join(lines, "|"); got != want || err != nil {
			t.Errorf("got  %s, %v\nwant %s", got, err, want)
		}
		table, findings := cltab.Parse("cltab", Append(other, lines))
		if len(findings) > 0 || !slices.Contains(table.Cluster, "site") || table.Boot["site"] != "run" {
			t.Errorf("%s: %v, cluster %v, boot %v", want, findings, table.Cluster, table.Boot)
		}
	}
}

func TestWrongOptions(t *testing.T) {
	for want, s := range map[string]Spec{
		"cannot be the name":    spec("a:b", "unit", "a"),
		"at most 23":            spec(strings.Repeat("a", 24), "unit", "a"),
		"--unit is empty":       spec("a", "unit", " "),
		"has a line break":      spec("a", "command", "true\n:::hook:false"),
		"--unit a is given":     spec("a", "unit", "a", "unit", "a"),
		"--with is given twice": spec("a", "unit", "a", "with", "b", "with", "c"),
		"repeat --unit":         spec("a", "unit", "a,b"),
		"no other lines":        spec("a", "guest", "/a.xml", "unit", "b"),
		"what is a to run":      spec("a", "address", "192.0.2.80"),
		"omit --address":        spec("a", "nfs", "true", "address", "192.0.2.80"),
		"an unused IP address":  spec("a", "unit", "a", "address", "www.example.org"),
		"command run 'a":        spec("a", "command", "run 'a"),
		`command ask "a`:        spec("a", "unit", "a", "check", `--retries=2 ask "a`),
		"the whole path":        spec("a", "unit", "a", "volume", "data"),
	} {
		if lines, err := s.Lines(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %q and %v, want %s", s, lines, err, want)
		}
	}
}

func TestSplit(t *testing.T) {
	const table = `# site:a:run,:once:true
site2:a:run,:once:true
 site : a:run,:once:true
:::cluster:db, site,site2
:::SERVICE:site # not db, site2
:::service:db,site	# a comment
:::conflicts:site,db
:::conflicts:db,site,site2
:::timeout:site/a=5
:::check:db=grep site=,site
:::prefer:db=site
:::hook:site=1
:::boot: site =run`
	const want = `# site:a:run,:once:true
site2:a:run,:once:true
:::cluster:db,site2
:::service:db	# a comment
:::conflicts:db,site2
:::check:db=grep site=,site
:::prefer:db=site
:::hook:site=1
`
	if own, rest := Split(table, "site"); rest != want || len(own) != 8 {
		t.Errorf("got %q and\n%s", own, rest)
	}
	if _, rest := Split("site:a:run,:once:true\n", "site"); rest != heading {
		t.Errorf("the last group leaves %q", rest)
	}
}

func TestMissing(t *testing.T) {
	for _, c := range []struct {
		own, wanted, missing string
		ok                   bool
	}{
		{"", "a :::b", "a :::b", true},
		{"a :::b :::own", "a :::b", "", true},
		{"a", "a :::b", ":::b", true},
		{"a :::wrong", "a :::b", ":::b", false},
		{"a", "first a", "first", false},
	} {
		missing, ok := Missing(strings.Fields(c.own), strings.Fields(c.wanted))
		if strings.Join(missing, " ") != c.missing || ok != c.ok {
			t.Errorf("%+v: got %q, %v", c, missing, ok)
		}
	}
}

// checkRoundTrip adds a service to a table and removes it again. No value may reach another group.
func checkRoundTrip(t *testing.T, s Spec) {
	t.Helper()
	lines, err := s.Lines()
	if err != nil || s.Name == "db" {
		return
	}
	text := Append(other, lines)
	if own, rest := Split(text, s.Name); rest != other || !slices.Equal(own, lines) {
		t.Fatalf("%q: got %q and\n%s", s, own, rest)
	}
	table, _ := cltab.Parse("cltab", text)
	if groups := slices.DeleteFunc(table.Groups(), func(g string) bool { return g == s.Name }); !slices.Equal(groups, []string{"db"}) {
		t.Fatalf("%q: the groups are %q", s, groups)
	}
}

var optionNames = strings.Fields("unit command start stop agent guest nfs address check test volume after with only prefer")

func TestRoundTrip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"a", "db", ":", ":::", "=", ",", "/", " ", "#", "'", "\t", "\n", "\r", "\u00a0", "\u2028", "é", "192.0.2.80"}
	text := func() (s string) {
		for range 1 + random.IntN(4) {
			s += pieces[random.IntN(len(pieces))]
		}
		return s
	}
	for range 5000 {
		name := []string{"site", text()}[random.IntN(2)]
		checkRoundTrip(t, spec(name, optionNames[random.IntN(len(optionNames))], text(), optionNames[random.IntN(len(optionNames))], text()))
	}
}

func FuzzRoundTrip(f *testing.F) {
	f.Add("site", uint8(0), "nginx", uint8(7), "192.0.2.80/24@eth0")
	f.Fuzz(func(t *testing.T, name string, a uint8, first string, b uint8, second string) {
		checkRoundTrip(t, spec(name, optionNames[int(a)%len(optionNames)], first, optionNames[int(b)%len(optionNames)], second))
	})
}

// The table recognises each path of --volume as a mount point.
func TestVolumes(t *testing.T) {
	for _, path := range []string{"/srv/données", "/srv/my data", "/srv/ann's", "/srv/a:b,c=d%", `/srv/$a"\#`} {
		lines, err := spec("site", "volume", path, "unit", "a").Lines()
		table, _ := cltab.Parse("cltab", Append("", lines))
		if got := table.Lines[0].MountPoint(); got != path || err != nil {
			t.Errorf("%s: got %q, %v", path, got, err)
		}
	}
}

func TestScripts(t *testing.T) {
	s := spec("shop", "start", "a", "stop", "a", "stop", "b", "test", "a", "volume", "/", "after", "db")
	lines, err := s.Lines()
	want := []string{
		"export CLINIT_GROUP=shop CLINIT_TAG=stop CLINIT_LEVEL=stop;\na",
		"export CLINIT_GROUP=shop CLINIT_TAG=stop-2 CLINIT_LEVEL=stop;\nb",
		"export CLINIT_GROUP=shop CLINIT_TAG=test CLINIT_LEVEL=test;\na",
	}
	if got := append(s.Scripts(lines, "stop"), s.Scripts(lines, "test")...); !slices.Equal(got, want) || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}
