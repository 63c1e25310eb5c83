// SPDX-License-Identifier: Apache-2.0

package cltab

import (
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
