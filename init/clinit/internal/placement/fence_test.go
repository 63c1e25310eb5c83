// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
)

// The reason is shown while the group's own fence still watches the dead node.
func TestPendingFenceGivesReason(t *testing.T) {
	const problem = "for nbd0: the server cannot store the keys"
	p := &Placement{Options: Options{DiskProblems: func() string { return problem }}}
	if why := p.explain("web", decide.Decision{Why: decide.AwaitsFence}); !strings.HasSuffix(why, problem) {
		t.Errorf("got %q", why)
	}
}
