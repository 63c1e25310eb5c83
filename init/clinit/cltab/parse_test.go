// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"encoding/binary"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/o2cb-go/o2cb/init/clinit/internal/malformed"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// sample has each kind of line.
const sample = `# web server
:::socket:/tmp/clinit.s
:::clstat:/tmp/clstat
:::boot:web=run
:::timeout:web/probe=5
:::stopwait:web/nginx=30s
:::stop:web/nginx=main

web:probe:test:test:curl -fs http://localhost:8080/
web:mount:run,plan:wait:mount /srv && touch /srv/up
web:nginx:run,:respawn:nginx -g 'daemon off;'
db:one:12:once:postgres
db:old:0:off:
`

func mustParse(t testing.TB, text string) *Table {
	t.Helper()
	table, findings := Parse("cltab", text)
	if len(findings) > 0 {
		t.Fatalf("findings:\n%v", findings)
	}
	return table
}

func TestParse(t *testing.T) {
	table := mustParse(t, sample)
	if table.Socket != "/tmp/clinit.s" || table.Clstat != "/tmp/clstat" || table.Boot["web"] != "run" {
		t.Errorf("settings: %+v", table)
	}
	if got := table.Groups(); !slices.Equal(got, []string{"web", "db"}) {
		t.Errorf("groups %q", got)
	}
	want := Line{Group: "web", Tag: "nginx", Levels: "run,", Mode: Respawn, Command: "nginx -g 'daemon off;'",
		Pos: conf.Pos{File: "cltab", Line: 11, Column: 1}, StopWait: 30 * time.Second, StopMain: true}
	if got := table.Group("web")[2]; got != want {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	if got := table.Group("web")[0]; got.Timeout != 5*time.Second || got.Command != "curl -fs http://localhost:8080/" {
		t.Errorf("the test line is %+v", got)
	}
}

func TestLevels(t *testing.T) {
	for _, c := range []struct {
		levels Levels
		has    string // blank-separated
		not    string
	}{
		{"12", "1 2 12", "3 21 1,2"},
		{"run", "run r u n", "ru x"},
		{"long1,long2,5", "long1 long2 5", "l 1 long"},
		{"long3,", "long3", "l 3 long3,"},
		{"0", "0", "00 1"},
		{"a.b", "a.b .", "axb"},
		{"é", "é", "e"},
		{"", "", "0 1"},
	} {
		for level := range strings.FieldsSeq(c.has) {
			if !c.levels.Has(level) || !slices.Contains(c.levels.Names(), level) {
				t.Errorf("%q lacks %q", c.levels, level)
			}
		}
		for _, level := range append(strings.Fields(c.not), "") {
			if c.levels.Has(level) {
				t.Errorf("%q has %q", c.levels, level)
			}
		}
	}
}

func TestMalformed(t *testing.T) {
	for _, c := range malformed.Tables() {
		_, findings := Parse("cltab", c.Text)
		errors := findings.Errors()
		if len(errors) != 1 || errors[0].Line != c.Line || string(errors[0].Code) != c.Code {
			t.Errorf("%.60q: got %v, want one %s in line %d", c.Text, findings, c.Code, c.Line)
		}
	}
}

// TestMode: the fix for a misspelt mode names the right one.
func TestMode(t *testing.T) {
	for mode, want := range map[string]string{"respwan": "write respawn", "Respwan": "write respawn", "always": "use wait, once, respawn, off, test or ocf"} {
		_, findings := Parse("cltab", "web:a:1:"+mode+":true\n")
		if len(findings) != 1 || findings[0].Mend != want {
			t.Errorf("%s: %v, want the fix %q", mode, findings, want)
		}
	}
}

func TestAllAtOnce(t *testing.T) {
	var text strings.Builder
	for _, c := range malformed.Tables() {
		if len(c.Text) < 100 && !strings.Contains(c.Text, "\n") {
			text.WriteString(c.Text + "\n")
		}
	}
	_, findings := Parse("cltab", text.String())
	if got, want := len(findings.Errors()), strings.Count(text.String(), "\n"); got < want {
		t.Errorf("%d errors in %d bad lines", got, want)
	}
}

// TestPolicy: how the cluster treats a group, wherever in the table it stands.
func TestPolicy(t *testing.T) {
	table := mustParse(t, `:::prefer:web=node1, node0
:::failback:web=yes
:::failures:web=3/1h
:::onstuck:web=reset
:::onisolated:web=move
:::conflicts:web,db
:::conflicts:db,mail
web:a:1:wait:true
db:a:1:wait:true
mail:a:1:wait:true
:::cluster:web,db,mail`)
	want := Policy{Prefer: []string{"node1", "node0"}, Failback: true, Failures: 3, Within: time.Hour, Conflicts: []string{"db"}, Reset: true, Roams: true}
	if got := table.Policy("web"); !reflect.DeepEqual(got, want) {
		t.Errorf("web: %+v, want %+v", got, want)
	}
	if got := table.Policy("db").Conflicts; !reflect.DeepEqual(got, []string{"web", "mail"}) {
		t.Errorf("db conflicts with %q", got)
	}
	for _, wrong := range []string{"prefer:web=", "prefer:web=a,a", "failback:web=maybe", "failures:web=3", "failures:web=0/1h", "conflicts:web", "onstuck:web=panic", "onisolated:web=yes"} {
		_, findings := Parse("cltab", "web:a:1:wait:true\n:::cluster:web\n:::"+wrong)
		if errs := findings.Errors(); len(errs) != 1 || errs[0].Code != CodeValue {
			t.Errorf("%s: %v", wrong, findings)
		}
	}
}

// TestAddress: an address is there at the levels of its group, and gone at all others.
func TestAddress(t *testing.T) {
	table := mustParse(t, "db:a:1:once:true\nweb:a:run,test:once:true\nweb:b:12:once:true\nweb:c:stop:wait:true\n:::address:web=192.0.2.9/24@eth0\n:::address:web=2001:db8::9/64@eth0")
	lines := table.Group("web")
	for _, level := range []string{"run", "1", "12", "test", "stop", "9"} {
		var got []string
		for _, l := range lines {
			if own := l.Own(); own != nil && l.Levels.Has(level) {
				got = append(got, strings.Join(own, " "))
			}
		}
		what := "add"
		if level == "test" || level == "stop" || level == "9" {
			what = "remove"
		}
		want := []string{"clinit-address " + what + " 192.0.2.9/24 eth0", "clinit-address " + what + " 2001:db8::9/64 eth0"}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("level %s: %q, want %q", level, got, want)
		}
	}
	if lines[0].Own() == nil || lines[1].Own() == nil || lines[5].Own() == nil || lines[6].Own() == nil {
		t.Errorf("the addresses are not first and last: %q", lines)
	}
	for _, wrong := range []string{"web=192.0.2.9@", "web=192.0.2", "web=fe80::9", "web=fe80::9%eth0", "web=127.0.0.1", "web=0.0.0.0", "web=192.0.2.9/33@eth0", "192.0.2.9/24@eth0"} {
		_, findings := Parse("cltab", "web:a:1:once:true\n:::address:"+wrong)
		if errs := findings.Errors(); len(errs) != 1 || errs[0].Code != CodeValue {
			t.Errorf("%s: %v", wrong, findings)
		}
	}
}

// TestSettingsOfRejectedLine: a typo in a line does not make the settings of its group look wrong.
func TestSettingsOfRejectedLine(t *testing.T) {
	for _, setting := range []string{"service:web", "cluster:web", "boot:web=run", "check:web=tcp:80", "timeout:web/a=3", "address:web=192.0.2.9/24@eth0", "prefer:web=alpha"} {
		_, findings := Parse("cltab", ":::"+setting+"\nweb:a:run,:respwan:true\n")
		if len(findings) != 1 || findings[0].Code != CodeMode {
			t.Errorf("%s: %v", setting, findings)
		}
	}
}

func TestWarnings(t *testing.T) {
	for text, code := range map[string]string{
		"  # indented\n  # twice":                          "cltab-comment",
		"web:a::wait:true":                                 "cltab-levels",
		"web:a:1 2:wait:true":                              "cltab-levels",
		":::colour:blue":                                   "cltab-setting",
		":::boot:web=1":                                    "cltab-setting-of",
		":::timeout:web/a=3":                               "cltab-setting-of",
		"web:a:1:wait:true\n:::prefer:web=node0":           "cltab-owned",
		"web:a:1:wait:systemctl start nginx":               "cltab-escapes",
		"web:a:1:wait:true && /bin/systemctl restart x":    "cltab-escapes",
		"web:a:1:wait:service nginx start":                 "cltab-escapes",
		"web:a:1:respawn:docker run --rm -d nginx":         "cltab-escapes",
		"web:a:1:respawn:su - postgres -c postgres":        "cltab-escapes",
		"web:a:1:respawn:runuser -l postgres -c x":         "cltab-escapes",
		"web:a:1:respawn:exec systemd-run --scope sleep 1": "cltab-escapes",
	} {
		_, findings := Parse("cltab", text)
		if len(findings.Errors()) > 0 || len(findings) == 0 || string(findings[0].Code) != code {
			t.Errorf("%q: got %v, want a warning %s", text, findings, code)
		}
	}
	for _, command := range []string{"docker compose up -d", "docker-compose -f x.yml up --detach", "docker start shop", "podman run -d x", "sudo podman start x",
		"/etc/init.d/nginx start", "rc-service nginx restart", "pg_ctlcluster 15 main start", "lxc-start x", "virsh start x",
		"docker compose -f x.yml start"} {
		if _, findings := Parse("cltab", "web:a:1:wait:"+command); len(findings) != 1 || findings[0].Code != CodeEscapes {
			t.Errorf("%s: %v", command, findings)
		}
		mustParse(t, "web:a:1:wait:"+command+"\nweb:b:stop,:wait:"+strings.Replace(command, "start", "stop", 1))
	}
	for _, command := range []string{"docker compose up", "runuser -u www -- nginx", "systemctl reload nginx", "docker run nginx", "sumo", "echo result", "docker run --rm alpine true"} {
		mustParse(t, "web:a:1:respawn:"+command)
	}
}

// TestEncodings: an editor's way to save a table changes nothing.
func TestEncodings(t *testing.T) {
	want := mustParse(t, sample)
	dos := strings.ReplaceAll(sample, "\n", "\r\n")
	units := utf16.Encode([]rune(dos))
	little := make([]byte, 0, 2*len(units))
	big := make([]byte, 0, 2*len(units))
	for _, u := range units {
		little = binary.LittleEndian.AppendUint16(little, u)
		big = binary.BigEndian.AppendUint16(big, u)
	}
	for name, text := range map[string]string{
		"BOM": "\ufeff" + sample, "CRLF": dos, "CR": strings.ReplaceAll(sample, "\n", "\r"), "BOM and CRLF": "\ufeff" + dos,
		"UTF-16LE": "\xff\xfe" + string(little), "UTF-16BE": "\xfe\xff" + string(big),
		"no last line end": strings.TrimSuffix(sample, "\n"),
		"blanks":           strings.ReplaceAll(strings.ReplaceAll(sample, ":wait:", " : Wait : "), "\ndb:", "\n\t db :"),
	} {
		if got := mustParse(t, text); !reflect.DeepEqual(got.Lines, want.Lines) || got.Socket != want.Socket {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

// TestPrinted: what is printed reads as the same table.
func TestPrinted(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	for range 2000 {
		var b strings.Builder
		for range random.IntN(8) {
			b.WriteString(pick("", "#c", " ", "web:", ":::boot:web=1", ":::log:/x", ":::service:web\nweb:", ":::address:web=192.0.2.9\nweb:", ":::servce:web\nweb:", ":::local:web\nweb:", ":::service:web\n:::only:web,x=a\nweb:"))
			b.WriteString(pick("a:", "b:", "c:d:", ":") + pick("1:", "run,x:", ":") + pick("wait:", "test:", "off:", "once:") + pick("true", "a:b:c", "", "unit:x.service") + "\n")
		}
		checkPrinted(t, b.String())
	}
}

func checkPrinted(t *testing.T, text string) {
	t.Helper()
	table, _ := Parse("cltab", text)
	again, _ := Parse("cltab", table.String())
	for i := range again.Lines {
		again.Lines[i].Pos = table.Lines[i].Pos
	}
	if !reflect.DeepEqual(table.Lines, again.Lines) || !reflect.DeepEqual(table.Boot, again.Boot) ||
		!slices.Equal(table.Cluster, again.Cluster) || !slices.Equal(table.Local, again.Local) || again.String() != table.String() {
		t.Fatalf("%q\nreads as %+v\nprinted  %+v", text, table, again)
	}
}

// FuzzParse: no table crashes the parser, every finding lies within the text, and what
// is printed reads as the same table.
func FuzzParse(f *testing.F) {
	f.Add(sample)
	f.Add(sample + ":::check:web=--interval=1s tcp:5432\n:::check:web=true\n:::after:web=db\n:::restarts:db=3/1h\n:::address:web=192.0.2.9/24@eth0:1\n:::cluster:web\n:::onisolated:web=move\n")
	f.Add(sample + ":::check:web=CMD [\"curl\", \"a b\"]\n:::check:web='tcp:80'\ndb:fs:1:ocf:heartbeat:Dummy a='b c'\n:::timeout:db/fs=9\n")
	f.Add(short)
	f.Add(short + "db:a::once:true\n:::local:db,site\n::::only:site,db=a\n:::colocation:site\n:::servce:db\n:::address:db=2001:db8::9@eth0\n")
	for _, c := range malformed.Tables() {
		if len(c.Text) < 1000 {
			f.Add(c.Text)
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, findings := Parse("cltab", text)
		plain, _ := textfile.Decode(text)
		lines := strings.Split(plain, "\n")
		for _, finding := range findings {
			if finding.Line < 1 || finding.Line > len(lines) || finding.Column < 1 || finding.Column > len(lines[finding.Line-1])+1 {
				t.Fatalf("%v lies outside of %q", finding, text)
			}
		}
		checkPrinted(t, text)
	})
}

// TestUnclear: however the setting cluster is misspelt, its groups must not start, since they would
// on every node. The rest of the table is used, and a word of another meaning holds nothing up.
func TestUnclear(t *testing.T) {
	const lines = "db:a:run:respawn:postgres\nweb:a:run:respawn:nginx\nweb1:a:run:respawn:nginx\n"
	for _, line := range []string{":::cluser:db", ":::clustr:db", ":::CLUTSER:db", ":::clusters:db", ":::clustered:db", ":::cluster-group:db", "::::cluster:db",
		":::clu\u200bster:db", ":::\u0441luster:db", ":::cluster db:", ":::\"cluster\":db", ":::custer:mail;db",
		":::cluster:DB", ":::cluster:db;mail", ":::cluster:web1,\"db\""} {
		table, findings := Parse("cltab", lines+line)
		errs := findings.Errors()
		if len(errs) != 1 || errs[0].Code != CodeUnclear || errs[0].Line != 4 || !strings.Contains(errs[0].Mend, "db; until then group db ") || findings.ErrPermissive() != nil {
			t.Errorf("%s: %v", line, findings)
		}
		if table.Unclear("db") == "" || table.Unclear("web") != "" || table.Unclear("web1") != "" {
			t.Errorf("%s: db: %q, web: %q, web1: %q", line, table.Unclear("db"), table.Unclear("web"), table.Unclear("web1"))
		}
	}
	if table, _ := Parse("cltab", lines+":::cluster:wbe"); table.Unclear("web") == "" {
		t.Error("a misspelt group of the setting cluster runs on every node")
	}
	for _, line := range []string{":::colour:db", ":::clustat:/run/x", ":::owner:db", ":::cluster:web2", ":::cluster:mail", ":::cluser:db\n:::cluster:db"} {
		if table, findings := Parse("cltab", lines+line); table.Unclear("db")+table.Unclear("web")+table.Unclear("web1") != "" || findings.ErrPermissive() != nil {
			t.Errorf("%s: %v", line, findings)
		}
	}
}
