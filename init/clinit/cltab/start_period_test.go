// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestStartPeriods(t *testing.T) {
	ordinary, database := [2]time.Duration{time.Minute, 10 * time.Minute}, [2]time.Duration{time.Hour, 0}
	for _, c := range []struct {
		command, check string
		want           [2]time.Duration
	}{
		{"unit:postgresql@17-main.service", "pg_isready -q -h 192.0.2.81", database},
		{"unit:mariadb.service", "/usr/local/bin/alive", database},
		{"unit:db.service", "mariadb-admin ping", database},
		{"unit:db.service", "tcp:192.0.2.81:5432", database},
		{"exec /usr/sbin/mysqld --user=db", "tcp:3307", database},
		{"unit:mariadb.service", "--start-period=1m true", [2]time.Duration{time.Minute, 0}},
		{"unit:nginx.service", "http://192.0.2.80/", ordinary},
		{"unit:prometheus-mysqld-exporter.service", "tcp:9104", ordinary},
		{"shop --database postgres://192.0.2.81:5432", "tcp:80", ordinary},
	} {
		l := mustParse(t, "web:a:run,:respawn:"+c.command+"\n:::check:web="+c.check).Group("web")[1]
		if got := [2]time.Duration{l.Watch.StartPeriod, l.CrashStartPeriod}; got != c.want {
			t.Errorf("%s with the check %s: %v, want %v", c.command, c.check, got, c.want)
		}
	}
}

func TestHTTPCheckBesideDatabase(t *testing.T) {
	const (
		redis    = "web:r:run,:respawn:redis-server\n"
		postgres = "web:p:run,:respawn:unit:postgresql@17-main.service\n"
		ping     = ":::check:web=redis-cli ping | grep -q PONG\n"
		isReady  = ":::check:web=runuser -u postgres -- pg_isready -q || exit 1\n"
	)
	for _, c := range []struct{ lines, awaits, advice string }{
		{redis + ping, "check:redis-cli", ""},
		{redis + postgres + ping + isReady, "check:redis-cli check:runuser", ""},
		{postgres + isReady + ":::check:web=tcp:5432\nweb:m:run,:wait:psql -f /srv/schema", "check:runuser", ""},
		{"web:up:run,:wait:pg_ctl start\nweb:down:stop,:wait:pg_ctl stop\n" + isReady, "check:runuser", ""},
		{"web:m:run,:respawn:unit:mariadb.service\n:::check:web=mysqladmin ping", "check:mysqladmin", ""},
		{redis, "", "grep -q PONG"},
		{redis + ":::check:web=redis-cli ping", "", "grep -q PONG"},
		{postgres + ":::check:web=tcp:5432", "", "pg_isready"},
		{postgres + ":::check:web=pg_isready || true", "", "pg_isready"},
		{redis + postgres + ping, "", "pg_isready"},
		{postgres + isReady + "web:q:run,:respawn:unit:postgresql@17-old.service", "", "pg_isready"},
		{redis + ping + "web:m:run,:respawn:mongod", "", "--start-period=10m"},
	} {
		table := mustParse(t, "web:a:run,:respawn:shop\n:::check:web=http://127.0.0.1/\n"+c.lines)
		check, want := table.Lines[slices.IndexFunc(table.Lines, isHTTPCheck)], time.Minute
		if c.awaits == "" {
			want = time.Hour
		}
		if check.Awaits != c.awaits || check.Watch.StartPeriod != want {
			t.Errorf("%q: the check has %v after %q", c.lines, check.Watch.StartPeriod, check.Awaits)
		}
		if got := table.CheckStartPeriods(); len(got) != min(len(c.advice), 1) || !strings.Contains(fmt.Sprint(got), c.advice) {
			t.Errorf("%q: got %v, want %q", c.lines, got, c.advice)
		}
	}
	alone := mustParse(t, "db:a:run,:respawn:unit:elasticsearch.service\n:::check:db=http://127.0.0.1:9200/")
	if got := alone.CheckStartPeriods(); len(got) > 0 {
		t.Errorf("the check of the database itself gives %v", got)
	}
}

func TestStartOfDatabaseAgent(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"pgsql":                     time.Hour,
		"pgsql --start-timeout=5m":  5 * time.Minute,
		"pgsql\n:::timeout:db/a=2m": 2 * time.Minute,
		"Dummy":                     DefaultAgentTimeout,
	} {
		lines := mustParse(t, "db:a:run,:ocf:heartbeat:"+text).Group("db")
		if start, stop := lines[0].Timeout, lines[2].Timeout; start != want || stop != DefaultAgentTimeout {
			t.Errorf("%q has %v to start and %v to stop", text, start, stop)
		}
	}
}
