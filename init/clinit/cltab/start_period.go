// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/lazy"
)

// A restart throws away the progress of a recovery. So a check without the option --start-period waits longer where
// a recovery is likely.
const (
	crashStartPeriod    = 10 * time.Minute
	databaseStartPeriod = time.Hour
)

// unsetTime marks a time whose default is chosen when the whole table has been read.
const unsetTime = -1

// The units, programs, ports and resource agents by which a database is recognised.
var (
	databaseUnit  = lazy.Regexp(`^(postgres|mariadb|mysql|redis|valkey|mongo|elasticsearch|opensearch|cassandra|influxdb|clickhouse|oracle|mssql)`)
	databaseWord  = lazy.Regexp(`(^|[\s/'";])(postgres|postmaster|pg_ctl|pg_ctlcluster|pg_isready|psql|(mariadb|mysql)(d|d[-_]safe|-?admin)?|(redis|valkey)-(server|cli)|mongod|mongosh)($|[\s'";])`)
	databasePort  = lazy.Regexp(`:(5432|3306|6379|27017|1521|1433)$`)
	databaseAgent = lazy.Regexp(`\b(pgsql|mysql|mariadb|redis|oracle|db2)$`)
)

// namesDatabase reports whether a line starts or checks a database.
func namesDatabase(l Line) bool {
	switch {
	case l.Mode == Test || l.Mode == Off:
		return false
	case l.Unit() != "":
		return databaseUnit().MatchString(l.Unit())
	case l.Own() != nil:
		return l.Mode == Check && databasePort().MatchString(l.Command)
	}
	return databaseWord().MatchString(l.Command)
}

// defaultStartPeriods completes the checks that lack the option --start-period.
func (p *parser) defaultStartPeriods() {
	databases := make(map[string]bool)
	for _, l := range slices.Concat(p.table.Lines, p.checks) {
		if p.table.checked[l.Group] && namesDatabase(l) {
			databases[l.Group] = true
		}
	}
	for i := range p.checks {
		switch check := &p.checks[i]; {
		case check.Watch.StartPeriod != unsetTime:
		case databases[check.Group]:
			check.Watch.StartPeriod = databaseStartPeriod
		default:
			check.Watch.StartPeriod, check.CrashStartPeriod = DefaultStartPeriod, crashStartPeriod
		}
	}
}
