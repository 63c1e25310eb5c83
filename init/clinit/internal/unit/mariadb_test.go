// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestMariaDBDropIn(t *testing.T) {
	root, dir := t.TempDir(), t.TempDir()
	const server = "[Service]\nExecStart=/bin/sh -c \"set -f; \\\n exec /usr/sbin/mariadbd $MYSQLD_OPTS\"\n"
	fixture.Write(t, root+"/usr/lib/systemd/system", map[string]string{
		"mariadb.service":        server,
		"mariadb@.service":       server,
		"mysql-exporter.service": "[Service]\nExecStart=/usr/bin/exporter\n",
	})
	table, _ := cltab.Parse("cltab", ":::service:db\ndb:a::respawn:unit:mariadb.service\n"+
		"db:b::respawn:unit:mysql-exporter.service\nlocal:a:1:respawn:unit:mariadb@own.service\n")
	if err := generate(root, table, dir); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"mariadb": true, "mysql-exporter": false, "mariadb@own": false} {
		text, err := os.ReadFile(filepath.Join(dir, name+".service.d", dropInName))
		if err != nil || strings.Contains(string(text), bufferedInnoDB) != want {
			t.Errorf("%s: %v\n%s", name, err, text)
		}
	}
}

func TestAppendOptions(t *testing.T) {
	file := filepath.Join(t.TempDir(), "env")
	for own, want := range map[string]string{
		"":                             "",
		"--defaults-file=/a --port=1":  "--defaults-file=/a --port=1",
		`--init-connect="SET a='\%s'"`: `--init-connect=\"SET a='\\%s'\"`,
	} {
		cmd := exec.Command("/bin/sh", "-c", appendOptions, file)
		cmd.Env = append(os.Environ(), "MYSQLD_OPTS="+own)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		if got, _ := os.ReadFile(file); string(got) != `MYSQLD_OPTS="`+want+" "+bufferedInnoDB+"\"\n" {
			t.Errorf("%s became %s", own, got)
		}
	}
}
