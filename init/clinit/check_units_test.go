// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

func TestUnitInTwoGroups(t *testing.T) {
	table, _ := cltab.Parse("cltab", `web:a:run,:respawn:unit:o2cb-test.service
web:b:more,:respawn:unit:o2cb-test.service
old:a:run,:off:unit:o2cb-test.service
db:a:run,:respawn:unit:o2cb-test.service
`)
	got := checkUnits(t.Context(), table).Warnings()
	if len(got) != 1 || got[0].Line != 4 || !strings.Contains(got[0].Found, "group web has in line 1") {
		t.Errorf("got %v", got)
	}
}
