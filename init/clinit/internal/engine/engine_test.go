// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/internal/sys/silent"
)

// TestSlowStartOfCheck: a node whose kernel sees no overload knows it by the start of a check.
func TestSlowStartOfCheck(t *testing.T) {
	table, _ := cltab.Parse("cltab", "web:a:run,:once:true\n:::check:web=true\n")
	for delay, want := range map[time.Duration]group.Phase{time.Second / 10: group.BeingDone, 2 * time.Second: group.Running} {
		now := time.Unix(1e9, 0)
		e := New(Options{Log: silent.Or(nil), Now: func() time.Time { return now }, Changed: func() {}, Overload: func() string { return "" },
			Post: func(do func()) bool { do(); return true }}, nil, Record{}, table)
		g := group.New("web", table.Group("web"), e.nextID)
		e.add(g)
		g.Ask("run", now)
		g.Started(g.Runs[0].ID, now)
		check := g.Runs[len(g.Runs)-1]
		now = now.Add(delay)
		events{e}.Started(idOf("web", check), 1)
		now = now.Add(cltab.DefaultTimeout)
		if g.Tick(now); check.Phase != want {
			t.Errorf("after a start of %v, the check is %s at its timeout", delay, check.Phase)
		}
		now = now.Add(delayWindow)
		if g.Tick(now); check.Phase != group.BeingDone {
			t.Errorf("after a start of %v, the check is still %s", delay, check.Phase)
		}
	}
}
