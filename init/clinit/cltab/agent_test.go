// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"
)

// parameters returns the parameters of an agent's line.
func parameters(t *testing.T, l Line) map[string]string {
	t.Helper()
	all := make(map[string]string)
	for _, pair := range l.Own()[4:] {
		name, value, _ := strings.Cut(pair, "=")
		var err error
		if all[name], err = url.QueryUnescape(value); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// TestAgentOrder: resources start in the order of the file and stop in reverse, while the address is there.
func TestAgentOrder(t *testing.T) {
	const text = `db:fs:run,repair:ocf:heartbeat:Filesystem device=/dev/vg/db
web:a:run,:respawn:true
db:server:run,:ocf:heartbeat:pgsql
db:flush:stop,:wait:sync
:::address:db=192.0.2.9/24@eth0
:::check:db=tcp:5432
`
	table := mustParse(t, text)
	for level, want := range map[string]string{
		"run":    "address:192.0.2.9 fs server monitor:fs monitor:server check:tcp",
		"repair": "address:192.0.2.9 fs monitor:fs stop:server check:tcp",
		"stop":   "flush stop:server stop:fs no-address:192.0.2.9",
		"9":      "stop:server stop:fs no-address:192.0.2.9",
	} {
		var got []string
		for _, l := range table.Group("db") {
			if l.Levels.Has(level) {
				got = append(got, l.Tag)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("level %s: %q, want %s", level, got, want)
		}
	}
	var written []string
	for _, l := range table.Group("db") {
		if strings.HasSuffix(l.Tag, "fs") != (l.Agent() == "heartbeat:Filesystem") || strings.HasPrefix(l.Tag, "monitor:") && l.Mode != Check {
			t.Errorf("%s has the agent %q and the mode %s", l.Tag, l.Agent(), l.Mode)
		}
		if !l.Generated() {
			written = append(written, l.Tag)
		}
	}
	if !slices.Equal(written, []string{"fs", "server", "flush"}) {
		t.Errorf("the lines of the file are %q", written)
	}
	checkPrinted(t, text)
}

// TestAgentSpellings: all of these are the same resource, so changing one into another restarts nothing.
func TestAgentSpellings(t *testing.T) {
	want := mustParse(t, `db:fs:run,:ocf:heartbeat:Filesystem a=1 b="x y"`).Lines
	if got := parameters(t, want[0]); !maps.Equal(got, map[string]string{"a": "1", "b": "x y"}) {
		t.Errorf("the parameters are %q", got)
	}
	for _, form := range []string{"ocf:ocf:heartbeat:Filesystem", "ocf::heartbeat:Filesystem", "OCF : heartbeat:Filesystem", "respawn:ocf:heartbeat:Filesystem",
		"once:ocf::heartbeat:Filesystem", "wait:OCF:heartbeat:Filesystem params", "ocf:--interval=5s heartbeat:Filesystem --stop-timeout=9"} {
		for _, rest := range []string{` a=1 b="x y"`, "\tb='x y'\u00a0a=1\r", ` "a=1" b=x\ y # why`} {
			text := "db:fs:run,:" + form + rest
			if got := mustParse(t, text).Lines; !slices.EqualFunc(got, want, Line.Same) {
				t.Errorf("%s is read as %q", text, got)
			}
			checkPrinted(t, text)
		}
	}
}

func TestAgentTimes(t *testing.T) {
	for rest, want := range map[string]string{
		"":                      "2m0s 1m0s 2m0s {10s 1 0s}",
		"\n:::timeout:db/fs=30": "30s 1m0s 30s {10s 1 0s}",
		" --start-timeout=10m\n:::timeout:db/fs=30":                                 "10m0s 1m0s 30s {10s 1 0s}",
		" --stop-timeout=9 --interval=5s --timeout=7 --retries=2 --start-period=1m": "2m0s 7s 9s {5s 2 1m0s}",
	} {
		table := mustParse(t, "db:fs:run,:ocf:heartbeat:Dummy"+rest)
		if l := table.Lines; fmt.Sprint(l[0].Timeout, l[1].Timeout, l[2].Timeout, l[1].Watch) != want {
			t.Errorf("%q: %+v, want %s", rest, l, want)
		}
		if got := table.Restarts("db"); got != (Restarts{5, 10 * time.Minute}) {
			t.Errorf("restarts: %v", got)
		}
	}
}

// TestAgentMistakes: each is one error that names the fix and quotes no value.
func TestAgentMistakes(t *testing.T) {
	for line, fix := range map[string]string{
		"run,:ocf:":                                   "name the agent",
		"run,:ocf:Filesystem a=SECRET":                "write ocf:heartbeat:Filesystem",
		"run,:ocf:a=SECRET":                           "begin with the agent",
		"run,:ocf:heartbeat:../../x":                  "begin with the agent",
		"run,:ocf:..:x":                               "begin with the agent",
		"run,:ocf:h:X a=my SECRET":                    "in quotes",
		"run,:ocf:h:X a = SECRET":                     "no spaces around =",
		`run,:ocf:h:X a="SECRET`:                      `closing "`,
		"run,:ocf:h:X a=“SECRET”":                     `write "`,
		`run,:ocf:h:X a=SECRET \`:                     "on one line",
		"run,:ocf:h:X a=SECRET a=SECRET":              "remove one",
		"run,:ocf:h:X op monitor interval=10s":        "--interval=10s",
		"run,:ocf:h:X meta target-role=Started":       "restarts",
		"run,:ocf:h:X OCF_CHECK_LEVEL=10":             "--depth",
		"run,:ocf:h:X --password=SECRET":              "--start-timeout",
		"run,:ocf:h:X --stop-timeout=0":               "--stop-timeout=2m",
		"run,:ocf:h:X --name=../x":                    "--name=NAME",
		"run,:ocf:h:X --name lun0":                    "--name=NAME",
		"1:ocf:h:X --name=x\na:b:1:ocf:h:X --name=x":  "another value for --name",
		"1:ocf:h:X\na:b:1:ocf:h:Y --name=db.fs":       "another value for --name",
		"run,:ocf:h:X --depth=deep":                   "--depth=0",
		"run,stop:ocf:h:X":                            "remove the level stop",
		"run,test:ocf:h:X":                            "remove the level test",
		"run,:test:ocf:h:X":                           "remove test:",
		"run,:ofc:heartbeat:X":                        "write ocf",
		"run,:systemd:nginx":                          "respawn:unit:",
		"1:ocf:h:X\na:b/c:1:ocf:h:X\na:b_c:1:ocf:h:X": "another tag",
	} {
		_, findings := Parse("cltab", "db:fs:"+line)
		if len(findings.Errors()) != 1 || !strings.Contains(findings[0].Mend, fix) || strings.Contains(fmt.Sprintf("%#v", findings), "SECRET") {
			t.Errorf("%s: %v, want the fix %q", line, findings, fix)
		}
	}
	for line, warnings := range map[string]int{
		"respawn:heartbeat:Dummy": 1, "respawn:systemd:nginx": 1, "ocf:h:X ip=$VIP": 1, "ocf:h:X ip=192.0.2.5, mask=24": 1,
		"ocf:h:X ip='$VIP'": 0, `ocf:h:X options="rw,"`: 0,
	} {
		if _, findings := Parse("cltab", "db:fs:run,:"+line); len(findings) != warnings || len(findings.Errors()) > 0 {
			t.Errorf("%s: %v, want %d warnings", line, findings, warnings)
		}
	}
}

// checkValue checks that a value reaches the agent unchanged, in both kinds of quotes.
func checkValue(t *testing.T, value string) {
	t.Helper()
	text := fmt.Sprintf(`db:fs:run,:ocf:h:X a='%s' b="%s"`, strings.ReplaceAll(value, `'`, `'\''`), strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(value))
	table, findings := Parse("cltab", text)
	if len(findings.Errors()) > 0 || len(findings) > min(strings.Count(value, `\`), 1) { // a doubled backslash gets a warning
		t.Fatalf("%s: %v", text, findings)
	}
	for _, l := range table.Lines {
		if got := parameters(t, l); !maps.Equal(got, map[string]string{"a": value, "b": value}) {
			t.Fatalf("%s: %q, want %q", text, got, value)
		}
	}
	checkPrinted(t, text)
}

func TestAgentValues(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	parts := []string{" ", "\t", `"`, "'", `\`, "$HOME", "`id`", "#", "=", ":", "%41", "+", "é", "“", "a", "--retries=2", "systemctl start x "}
	for range 1000 {
		var b strings.Builder
		for range random.IntN(6) {
			b.WriteString(parts[random.IntN(len(parts))])
		}
		checkValue(t, b.String())
	}
}

// FuzzAgent: the line of an agent is refused, or it becomes a start, a monitor and a stop of one resource.
func FuzzAgent(f *testing.F) {
	f.Add(`heartbeat:Filesystem --depth=10 params device=/dev/x directory="/srv/my db" a='b'\ c # d`)
	f.Add(`:heartbeat:X a="\`)
	f.Fuzz(func(t *testing.T, command string) {
		text := "db:fs:run,:ocf:" + strings.NewReplacer("\n", " ", "\r", " ").Replace(command)
		table, findings := Parse("cltab", text)
		checkPrinted(t, text)
		if len(findings.Errors()) > 0 {
			return
		}
		if l := table.Lines; len(l) != 3 || l[0].Agent() == "" || strings.Contains(l[0].Agent(), "/") || !maps.Equal(parameters(t, l[0]), parameters(t, l[2])) {
			t.Fatalf("%q is read as %q", text, l)
		}
	})
}
