// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
)

// TestPendingFreeze: only the holder's digest of this very command confirms a freeze.
func TestPendingFreeze(t *testing.T) {
	frozen := decide.DesiredState{Serial: 7, Frozen: true}
	for name, c := range map[string]struct {
		observed byte
		pending  string
	}{
		"nothing published":  {0, "alpha"},
		"no survey yet":      {notObserved, "alpha"},
		"an earlier command": {serialDigest(decide.DesiredState{Serial: 6}), "alpha"},
		"this command":       {serialDigest(frozen), ""},
	} {
		p := &Placement{
			Options: Options{Node: "beta"},
			view: member.View{
				Present: []string{"alpha", "beta"},
				Groups:  map[string]member.Group{"web": {Holder: "alpha", Desired: frozen, Observed: c.observed}},
				Reports: map[string]*member.Report{"alpha": {}},
			},
		}
		if node, _ := p.PendingFreeze([]string{"web"}, nil); node != c.pending {
			t.Errorf("%s: the freeze waits for %q, want %q", name, node, c.pending)
		}
	}
}
