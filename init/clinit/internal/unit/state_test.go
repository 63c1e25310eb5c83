// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"context"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestNotGoneWithoutAnswer(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if New(nil).gone(ended, "o2cb-test.service") {
		t.Error("a unit is gone although systemd has not answered")
	}
}

func TestHasProcesses(t *testing.T) {
	dir := t.TempDir()
	fixture.Write(t, dir, map[string]string{
		"v2/cgroup.events": "populated 1\n", "v2-empty/cgroup.events": "populated 0\n",
		"v1/tasks": "", "v1/child/tasks": "12\n", "v1-empty/tasks": "", "v1-empty/child/tasks": "",
	})
	for name, want := range map[string]bool{"v2": true, "v2-empty": false, "v1": true, "v1-empty": false, "gone": false} {
		if got := hasProcesses(dir + "/" + name); got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}

func TestWarnsOfUnwatchedService(t *testing.T) {
	const line = "g:a::respawn:unit:a.service\n"
	type properties = map[string]any
	script, oneshot := properties{"Type": "forking", "RemainAfterExit": true}, properties{"Type": "oneshot", "RemainAfterExit": true}
	for name, c := range map[string]struct {
		unit     properties
		lines    string
		warnings int
	}{
		"init script":     {script, line, 1},
		"with a check":    {script, line + ":::check:g=true\n", 0},
		"with an agent":   {script, line + "g:b::ocf:heartbeat:Dummy\n", 1},
		"with an address": {script, line + ":::address:g=192.0.2.80\n", 1},
		"oneshot":         {oneshot, line, 1},
		"preparation":     {oneshot, "g:a::once:unit:a.service\n", 0},
		"no main process": {properties{"Type": "forking"}, line, 1},
		"PID file":        {properties{"Type": "forking", "PIDFile": "/run/a.pid"}, line, 0},
		"simple":          {properties{"Type": "simple"}, line, 0},
	} {
		table, findings := cltab.Parse("cltab", ":::service:g\n"+c.lines)
		if err := findings.Err(); err != nil {
			t.Fatal(err)
		}
		c.unit["Id"] = "a.service"
		g := &graph{cache: map[string]state{"a.service": stateOf(c.unit)}}
		if got := g.checkTable(table); len(got) != c.warnings || got.Err() != nil {
			t.Errorf("%s: got %v, want %d warnings", name, got, c.warnings)
		}
	}
}
