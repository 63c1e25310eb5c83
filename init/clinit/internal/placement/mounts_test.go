// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
)

// TestFailbackAwaitsSlowOwner: without the owner's mounts, a node with the wrong volume would request a failback.
func TestFailbackAwaitsSlowOwner(t *testing.T) {
	mounts := map[string]member.Mount{"/srv": {}}
	for name, c := range map[string]struct {
		report *member.Report
		after  time.Duration
		waits  bool
	}{
		"a late report":   {nil, 30 * time.Second, true},
		"slow checks":     {&member.Report{Unchecked: true}, 30 * time.Second, true},
		"failed checks":   {&member.Report{}, time.Second, true},
		"a whole report":  {&member.Report{Mounts: mounts}, time.Second, false},
		"an older daemon": {nil, 2 * time.Minute, false},
	} {
		joined := time.Now()
		p := &Placement{
			Options: Options{Node: "beta", PollInterval: time.Second, Now: func() time.Time { return joined.Add(c.after) }},
			groups:  map[string]*clusterGroup{"web": {}},
			checks:  Checks{Mounts: mounts},
			view: member.View{Joined: joined, Groups: map[string]member.Group{"web": {Holder: "alpha"}},
				Reports: map[string]*member.Report{"alpha": c.report}},
		}
		p.trackOwnerMounts("web")
		if got := p.awaitsOwnerMounts("web"); got != c.waits {
			t.Errorf("%s: waits is %t", name, got)
		}
	}
}
