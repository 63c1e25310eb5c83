// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// TestCheck: a check runs at the levels of its group, and its options are those of Docker.
func TestCheck(t *testing.T) {
	const group = "web:a:run,test:respawn:true\nweb:b:stop,:wait:true\n"
	table := mustParse(t, group+":::check:web=--interval=5s --timeout=2 --retries=1 --start-period=0s /usr/bin/pg_isready -q --x=1\n:::check:web=tcp:5432")
	l := table.Group("web")[2]
	if want := (Watch{5 * time.Second, 1, 0}); l.Watch != want || l.Timeout != 2*time.Second || l.Tag != "check:pg_isready" || l.Command != "/usr/bin/pg_isready -q --x=1" {
		t.Errorf("read as %+v", l)
	}
	if !l.Levels.Has("run") || l.Levels.Has("stop") || l.Levels.Has("test") {
		t.Errorf("it has the levels %q", l.Levels)
	}
	if l := table.Group("web")[3]; l.Watch != (Watch{DefaultInterval, DefaultRetries, databaseStartPeriod}) || l.Timeout != DefaultTimeout ||
		!slices.Equal(l.Own(), []string{CheckProgram, CheckTCP, "127.0.0.1:5432"}) {
		t.Errorf("read as %+v", l)
	}
	checkPrinted(t, table.String())
	for _, wrong := range []string{"web=", "http://x/", "web=--interval=0 true", "web=--retries=0 true", "web=--fall=3 true", "web=--interval=5s", "web=tcp:http",
		"web=http://", "web=http://x/ y", "web=unit:nginx.service", "web=htp://x/", "web=http//x/", "web=localhost:80", "web=127.0.0.1/health", "web=5432",
		"web=:80", "web=tcp 5432", "web=-interval=5s true", "web=\u2013interval=5s true", "web=--retries=1 \v"} {
		if _, findings := Parse("cltab", group+":::check:"+wrong); len(findings.Errors()) != 1 || findings[0].Code != CodeValue || !strings.Contains(findings[0].Mend, "tcp:5432") {
			t.Errorf("%s: %v", wrong, findings)
		}
	}
}

// TestCheckForms: letter case and tabs change nothing, and a command may have colons.
func TestCheckForms(t *testing.T) {
	for text, tag := range map[string]string{"HTTP://x/": "http", "TCP:80": "tcp", "--retries=1\ttcp:80": "tcp", "curl http://x/": "curl",
		"PASSWORD=a:b/c ask": "command", "/opt/a:b/ask": "ask", "./ask": "ask", "7z t x": "7z"} {
		if got := mustParse(t, "web:a:run:respawn:true\n:::check:web="+text).Group("web")[1].Tag; got != "check:"+tag {
			t.Errorf("%s is read as %s", text, got)
		}
	}
}

func TestRestarts(t *testing.T) {
	table := mustParse(t, "web:a:1:respawn:true\ndb:a:1:respawn:true\njob:a:1:respawn:sleep 50; exit 1\n:::restarts:web=0/1h\n:::check:db=tcp:5432")
	for group, want := range map[string]Restarts{"web": {0, time.Hour}, "db": DefaultRestarts, "job": {10, time.Minute}} {
		if got := table.Restarts(group); got != want {
			t.Errorf("%s: %v, want %v", group, got, want)
		}
	}
	for _, wrong := range []string{"web=3", "web=-1/1h", "web=51/1h", "web=3/0", "3/1h"} {
		if _, findings := Parse("cltab", "web:a:1:respawn:true\n:::restarts:"+wrong); len(findings.Errors()) != 1 {
			t.Errorf("%s: %v", wrong, findings)
		}
	}
}

// TestCorrectCheck: a check that can only fail in the shell is corrected, or gets a warning with the fix.
// Neither is an error, because a table with such a check has to keep running.
func TestCorrectCheck(t *testing.T) {
	const group = "web:a:run:respawn:true\n:::check:web=--retries=2 "
	for text, meant := range map[string]string{
		`"http://127.0.0.1/"`: "http://127.0.0.1/", `'tcp:80'`: "tcp:80", "“https://x/?a=1&b”": "https://x/?a=1&b", "localhost/health": "http://localhost/health",
		"CMD curl -f http://x/ || exit 1": "curl -f http://x/ || exit 1", "CMD-SHELL\tpg_isready": "pg_isready", `"pg_isready -q"`: "",
		`CMD ["curl", "-f", "it's"]`: `curl -f 'it'\''s'`, `["CMD", "pg_isready"]`: "pg_isready", `["CMD-SHELL", "a || b"]`: "a || b",
		"example.org/health": "", "localhost": "", `"localhost:80"`: "", "CMD": "", `CMD ["curl"`: "", "[]": "", "HEALTHCHECK CMD true": "",
	} {
		table, findings := Parse("cltab", group+text)
		if meant == "" {
			if len(findings) != 1 || len(findings.Warnings()) != 1 || table.Lines[1].Command != text {
				t.Errorf("%s: %v, want a warning", text, findings)
			}
		} else if want := mustParse(t, group+meant).Lines[1]; len(findings) > 0 || table.Lines[1] != want {
			t.Errorf("%s is read as %+v, %v; want %s", text, table.Lines[1], findings, meant)
		}
	}
	for _, command := range []string{`"/opt/my app/ask" -q`, `"/opt/my app/ask"`, `"$CHECK"`, "bin/ask", "./ask.d/web", "[ -e /run/up ]", "CMD=1 ask", `"true"`, `"a" "b"`} {
		if got := mustParse(t, group+command).Lines[1].Command; got != command {
			t.Errorf("%s is read as %s", command, got)
		}
	}
}
