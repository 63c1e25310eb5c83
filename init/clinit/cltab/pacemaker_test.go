// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestTimesOfPacemaker: a time means what it means in Pacemaker, or is an error.
func TestTimesOfPacemaker(t *testing.T) {
	for want, texts := range map[time.Duration]string{
		20 * time.Second:       "20 20s 20S 20sec 20secs 20seconds 20000ms PT20S",
		2 * time.Minute:        "2m 2M 2min 2mins 2minutes PT2M PT1M60S",
		time.Hour:              "1h 1hr 1hour PT1H",
		500 * time.Millisecond: "500ms 500msec 500MS 500000usec",
		192 * time.Hour:        "P8D P1W1D P7DT24H",
		0:                      "0 0s PT0S P PT P1M P1Y P9999W 2month 20x -1 INFINITY",
	} {
		for text := range strings.FieldsSeq(texts) {
			for _, form := range []string{" --interval=%s", ` --timeout="%s"`, " --start-timeout=%s", "\n:::restarts:db=3/%s", "\n:::cluster:db\n:::failures:db=3/%s"} {
				table, findings := Parse("cltab", "db:a:run,:ocf:h:X"+fmt.Sprintf(form, text))
				if refused := len(findings.Errors()) > 0; refused != (want == 0) {
					t.Errorf(form+": %v", text, findings)
				} else if !refused && !strings.Contains(fmt.Sprint(table.Lines[0].Timeout, table.Lines[1].Timeout, table.Lines[1].Watch, table.Restarts("db"), table.Policy("db")), want.String()) {
					t.Errorf(form+" is not %v", text, want)
				}
			}
		}
	}
}

// TestValuesOfPacemaker: what crm and pcs print reaches the agent unchanged, or gets a warning.
func TestValuesOfPacemaker(t *testing.T) {
	for printed, value := range map[string]string{
		`"rw,noatime"`: "rw,noatime", `"say \"hi\""`: `say "hi"`, `'say "hi"'`: `say "hi"`, `"it's"`: "it's", `"$HOME x"`: "$HOME x", `pa$$w`: "pa$$w",
		`"^a\.b\d"`: `^a\.b\d`, `#1`: "#1", `""`: "", `*`: "*", `Yes`: "Yes",
	} {
		if got := parameters(t, mustParse(t, "db:a:run,:ocf:h:X a="+printed).Lines[0])["a"]; got != value {
			t.Errorf("%s is read as %s", printed, got)
		}
	}
	for printed, fix := range map[string]string{
		`"\\SECRET\share"`: "single quotes", `"SECRET\$"`: "single quotes", `DOM\SECRET`: "single quotes", `{"a":"SECRET"}`: "single quotes", `"******"`: "cibadmin",
	} {
		_, findings := Parse("cltab", "db:a:run,:ocf:h:X a="+printed)
		if len(findings) != 1 || len(findings.Errors()) > 0 || !strings.Contains(findings[0].Mend, fix) || strings.Contains(fmt.Sprint(findings), "SECRET") {
			t.Errorf("%s: %v, want the fix %q", printed, findings, fix)
		}
	}
}

func TestWordsOfPacemaker(t *testing.T) {
	const group = ":::service:G_web-1.a\nG_web-1.a:p_IP-1.b::ocf::heartbeat:IPaddr2 ip=::1\n:::timeout:G_web-1.a/p_IP-1.b=2min\n"
	for want, words := range map[bool]string{true: "yes true on 1 y TRUE", false: "no false off 0 n False"} {
		for word := range strings.FieldsSeq(words) {
			if got := mustParse(t, group+":::failback:G_web-1.a="+word).Policy("G_web-1.a").Failback; got != want {
				t.Errorf("failback=%s is %t", word, got)
			}
		}
	}
	for line, fix := range map[string]string{
		":::restarts:G_web-1.a=INFINITY":      ":::restarts:G_web-1.a=50/1m",
		":::restarts:G_web-1.a=+inf/10m":      ":::restarts:G_web-1.a=50/1m",
		":::restarts:G_web-1.a=3":             "GROUP=5/10m",
		"a:b:1:ocf:h:X --interval=0s":         "remove the option",
		"a:b:1:lsb:nginx":                     "unit:NAME.service",
		"a:b:1:respawn:lsb:nginx":             "unit:NAME.service",
		"a:b:1:respawn:service:nginx":         "unit:NAME.service",
		"primitive ip IPaddr2 params ip=::1:": "migrate.md",
	} {
		if _, findings := Parse("cltab", group+line); len(findings) != 1 || !strings.Contains(findings[0].Mend, fix) {
			t.Errorf("%s: %v, want the fix %q", line, findings, fix)
		}
	}
}
