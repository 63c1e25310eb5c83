// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/standby"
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

func TestRestartPolicy(t *testing.T) {
	const up, clustered = "docker compose -f FILE up -d", "\n:::cluster:shop"
	for _, c := range []struct {
		command, setting string
		warnings         int
	}{
		{up + "\nshop:b:stop,:wait:docker compose -f FILE down" + clustered, "restart: always", 0},
		{up + clustered, "restart: always", 1},
		{"docker run --restart always --name web nginx" + clustered, "", 0},
		{"docker run --restart always --name $NAME nginx" + clustered, "", 1},
		{"docker -H /other.sock run --restart always --name web nginx" + clustered, "", 1},
		{up + " web" + clustered, "restart: always", 1},
		{"runuser -u shop -- docker-compose --file='FILE' up" + clustered, `restart: "unless-stopped"`, 1},
		{"docker run --restart=on-failure:3 nginx" + clustered, "", 1},
		{up + " web" + clustered, `restart: "no"`, 0},
		{up + " web" + clustered, "# restart: always", 0},
		{up + " web", "restart: always", 0},
		{"docker compose -f FILE down" + clustered, "restart: always", 0},
		{"docker compose -f FILE.missing up" + clustered, "restart: always", 0},
		{"docker run --restart no nginx" + clustered, "", 0},
	} {
		file := filepath.Join(t.TempDir(), "compose.yml")
		if err := os.WriteFile(file, []byte("services:\n  web:\n    "+c.setting+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		table, _ := cltab.Parse("cltab", "shop:a:run,:wait:"+strings.ReplaceAll(c.command, "FILE", file)+"\n")
		if got := standby.Containers(table).Warnings(); len(got) != c.warnings {
			t.Errorf("%q with %q: got %v, want %d warnings", c.command, c.setting, got, c.warnings)
		}
	}
}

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

// TestAuditOfContainers: the daemon's audit, whose warnings lower the health, finds a restart policy that stays.
func TestAuditOfContainers(t *testing.T) {
	const table = "web:a:run,:respawn:docker run --restart=always nginx\n:::cluster:web\n"
	found := standby.Check(t.Context(), standby.Request{Text: table, Audit: true}).Warnings
	if len(found) != 1 || found[0].Code != cltab.CodeEscapes {
		t.Errorf("%v", found)
	}
}
