// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/innodb"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestInnoDBDropIn(t *testing.T) {
	const variable, file = "EnvironmentFile=", "MYSQL_GROUP_SUFFIX=.clinit"
	const arguments = "ExecStart=\nExecStart=/usr/sbin/mysqld --init-file=\"/a b\" " + innodb.Options + "\n"
	for _, c := range []struct{ name, settings, want string }{
		{"mariadb", "ExecStart=/bin/sh -c \"set -f; \\\n exec /usr/sbin/mariadbd $MYSQLD_OPTS\"", variable},
		{"mysql", `ExecStart=/usr/sbin/mysqld --init-file="/a b"`, arguments},
		{"shop", "ExecStart=/usr/libexec/mysql/mysql-systemd-helper start", file},
		{"mariadb@shop", "ExecStart=/usr/local/bin/start-db", file},
		{"mariadb", "Environment=MYSQL_GROUP_SUFFIX=.shop\nExecStart=/usr/local/bin/start-db", ""},
		{"mysql-exporter", "ExecStart=/usr/bin/prometheus-mysqld-exporter", ""},
	} {
		for _, setting := range []string{":::service:db\n", ""} {
			root, dir := t.TempDir(), t.TempDir()
			fixture.Write(t, root+"/usr/lib/systemd/system", map[string]string{c.name + ".service": "[Service]\n" + c.settings + "\n"})
			table, _ := cltab.Parse("cltab", setting+"db:a:run,:respawn:unit:"+c.name+".service\n")
			fixture.Must(t, generate(root, table, dir))
			text, err := os.ReadFile(filepath.Join(dir, c.name+".service.d", dropInName))
			if err != nil || !strings.Contains(string(text), c.want) || strings.Contains(string(text), "innodb") != (c.want != "") {
				t.Errorf("%s: %v, want %q in\n%s", c.settings, err, c.want, text)
			}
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
		if got, _ := os.ReadFile(file); string(got) != `MYSQLD_OPTS="`+want+" "+innodb.Options+"\"\n" {
			t.Errorf("%s became %s", own, got)
		}
	}
}
