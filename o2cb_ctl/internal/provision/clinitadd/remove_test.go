// SPDX-License-Identifier: Apache-2.0

package clinitadd

import (
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

func TestRemoveServiceRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		prepare          func(*site)
		nodes, what, fix string
	}{
		"a group after it": {withTable(webTable + dbTable + ":::after:db=web\n"), bothNodes, "db needs group web", "clinit remove db"},
		"a group with it":  {withTable(webTable + dbTable + ":::with:db=web\n"), bothNodes, "db needs group web", "clinit remove db"},
		"other errors":     {withTable(webTable + "broken\n"), "alpha", "errors in other lines", "clinit check"},
		"frozen":           {(*site).freeze, "alpha", "frozen", "clinit thaw web"},
		"unread edit":      {func(s *site) { s.daemons["beta"].Unread = true }, "beta", "has not read it", "clbuild"},
		"no daemon": {func(s *site) { s.answers["check-table beta"] = machine.TableCheck{Left: []string{"web"}} },
			"beta", "runs there without clinit", "clform"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.write(build.TableFile, webTable)
			c.prepare(s)
			s.refuses(s.remove, c.nodes, c.what, c.fix)
		})
	}
}

func TestRemoveUnknownService(t *testing.T) {
	for table, want := range map[string]string{"": "clstat lists the groups", "webs:a:run,:once:true\n": "did you mean webs?"} {
		s := newSite(t)
		s.write(build.TableFile, table)
		s.check(s.remove(), "", want)
	}
}

// TestRemoveServiceOrder: the lines stay until the group has stopped and its units cannot start.
func TestRemoveServiceOrder(t *testing.T) {
	const table = dbTable + ":::service:web\nweb:nginx::respawn:unit:nginx.service\n"
	s := newSite(t)
	s.write(build.TableFile, table)
	s.know(runningGroup())
	s.answers["set-level"] = "group web is stuck"
	s.check(s.remove(), "set-level beta", "group web is stuck", "If a stop line is wrong")
	s.expectTables(table)

	s.answers["set-level"], s.answers["mask-units beta"] = "", []string{"nginx.service"}
	s.check(s.remove(), "set-level beta, mask-units alpha, mask-units beta, "+tablesWritten, "systemctl unmask nginx.service", success)
	s.expectTables(dbTable)
}
