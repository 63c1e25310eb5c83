// SPDX-License-Identifier: Apache-2.0

package service

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// TestNoOpenLineWhileHeartbeatStarts: the message of a wait would land in it.
func TestNoOpenLineWhileHeartbeatStarts(t *testing.T) {
	var out strings.Builder
	d := onlineDialogue{service: newServiceAction(t.Context(), &front.Env{Root: t.TempDir(), Std: cli.Streams{Out: &out, Err: &out}})}
	if err := d.observe(plan.Event{Phase: plan.Doing, Step: plan.Step{Kind: plan.StartRegions}}); err != nil || !strings.HasSuffix(out.String(), "\n") {
		t.Errorf("%q, %v", &out, err)
	}
}
