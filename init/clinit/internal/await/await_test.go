// SPDX-License-Identifier: Apache-2.0

package await

import (
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/placement"
	"github.com/o2cb-go/o2cb/internal/logtext"
)

// A node can read the trouble of a failed stop before the state STUCK. The wait must not answer FAILED then.
func TestFailedStopWaitsForStuck(t *testing.T) {
	for _, state := range []group.State{group.Halting, group.Stopping} {
		if failsEarly(state, placement.Outcome{Trouble: "the stop line address ended with status 1"}) {
			t.Errorf("a failed stop line ends the wait for a group that is %s", state)
		}
		if !failsEarly(state, placement.Outcome{Trouble: logtext.BlockedBy.With("db, which is STUCK")}) {
			t.Errorf("the wait continues for a blocked group that is %s", state)
		}
	}
}
