// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Restarts limits how often a group may be restarted within a period. Beyond the limit, the group
// has failed on its node.
type Restarts struct {
	Count  int
	Within time.Duration
}

// DefaultRestarts applies to a group that has checks and no "restarts" setting.
var DefaultRestarts = Restarts{5, 10 * time.Minute}

// uncheckedRestarts applies to a group without checks. A table from before there were any may have a line that does
// some work and ends with an error, again and again. Only a service that hardly runs has failed.
var uncheckedRestarts = Restarts{10, time.Minute}

// MaxRestarts is the highest count that the setting "restarts" accepts.
const MaxRestarts = 50

// Restarts returns how often a group may be restarted.
func (t *Table) Restarts(group string) Restarts {
	if r, set := t.restarts[group]; set {
		return r
	}
	if !t.checked[group] {
		return uncheckedRestarts
	}
	return DefaultRestarts
}

// restart applies the setting restarts.
func (p *parser) restart(value string) error {
	form := errors.New("GROUP=5/10m")
	group, value, ok := cut(value)
	count, within, both := strings.Cut(value, "/")
	if strings.HasPrefix(strings.ToLower(strings.TrimPrefix(count, "+")), "inf") { // Pacemaker's INFINITY
		return fmt.Errorf("%s=%d/1m", group, MaxRestarts)
	}
	n, err := strconv.Atoi(count)
	if !ok || !both || err != nil || n < 0 || n > MaxRestarts {
		return form
	}
	d, err := duration(within)
	if err != nil || d <= 0 {
		return form
	}
	if !p.groups[group] {
		p.unknownTarget("group", group)
	}
	p.table.restarts[group] = Restarts{n, d}
	return nil
}
