// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"os"
	"slices"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// TestAgentActive: only the monitor runs, as a probe, and only a resource that it finds counts.
func TestAgentActive(t *testing.T) {
	root := t.TempDir()
	t.Setenv("OCF_ROOT", root)
	do(t, os.MkdirAll(root+"/resource.d/test", 0o755))
	do(t, os.WriteFile(root+"/resource.d/test/A", []byte("#!/bin/sh\n[ $1$OCF_RESKEY_CRM_meta_interval = monitor0 ] && exit $OCF_RESKEY_status\nexit 3\n"), 0o755))
	for agent, want := range map[string]bool{"A status=0": true, "A status=8": true, "A status=7": false, "A status=5": false, "Missing": false} {
		table, _ := cltab.Parse("cltab", ":::service:db\ndb:a::ocf:test:"+agent)
		if got := slices.ContainsFunc(table.Lines, func(l cltab.Line) bool { return AgentActive(t.Context(), l) }); got != want {
			t.Errorf("%s: got %v", agent, got)
		}
	}
}
