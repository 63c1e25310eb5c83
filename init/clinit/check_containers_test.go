// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

func TestRestartPolicy(t *testing.T) {
	const up, clustered = "docker compose -f FILE up -d", "\n:::cluster:shop"
	for _, c := range []struct {
		command, setting string
		warnings         int
	}{
		{up + clustered, "restart: always", 1},
		{"docker-compose --file='FILE' up" + clustered, `restart: "unless-stopped"`, 1},
		{"docker run --restart=on-failure:3 nginx" + clustered, "", 1},
		{up + clustered, `restart: "no"`, 0},
		{up + clustered, "# restart: always", 0},
		{up, "restart: always", 0},
		{"docker compose -f FILE down" + clustered, "restart: always", 0},
		{"docker compose -f FILE.missing up" + clustered, "restart: always", 0},
		{"docker run --restart no nginx" + clustered, "", 0},
	} {
		file := filepath.Join(t.TempDir(), "compose.yml")
		if err := os.WriteFile(file, []byte("services:\n  web:\n    "+c.setting+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		table, _ := cltab.Parse("cltab", "shop:a:run,:wait:"+strings.ReplaceAll(c.command, "FILE", file)+"\n")
		if got := checkContainers(table).Warnings(); len(got) != c.warnings {
			t.Errorf("%q with %q: got %v, want %d warnings", c.command, c.setting, got, c.warnings)
		}
	}
}
