// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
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

// TestUnitsOfOtherNodes: the check skips the units that this node never starts.
func TestUnitsOfOtherNodes(t *testing.T) {
	const text = "web:a:run,:respawn:unit:o2cb-test.service\ndb:a:run,:respawn:unit:o2cb-test.service\n:::cluster:web,db\n"
	for only, want := range map[string]bool{"": true, ":::only:db=another-node\n": false} {
		table, _ := cltab.Parse("cltab", text+only)
		if got := Check(t.Context(), table); slices.ContainsFunc(got, func(f conf.Finding) bool { return f.Line == 2 && f.Code == cltab.CodeUnit }) != want {
			t.Errorf("with %q: %v", only, got)
		}
	}
}
