// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// TestGenerate: each unit of the table, and nothing else, gets a condition.
func TestGenerate(t *testing.T) {
	table, findings := cltab.Parse("/etc/cltab", "web:a:1:respawn:unit:nginx.service\nweb:b:1:once:true\ndb:c:1:once:unit:postgresql@15-main.service\n")
	if err := findings.Err(); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := Generate(table, dir); err != nil {
		t.Fatal(err)
	}
	for name, line := range map[string]string{"nginx.service": "line 1", "postgresql@15-main.service": "line 3"} {
		text, err := os.ReadFile(filepath.Join(dir, name+".d", "zz-clinit.conf"))
		if err != nil || !strings.Contains(string(text), "ConditionPathExists=/run/clinit/units/"+name+"\n") || !strings.Contains(string(text), line) {
			t.Errorf("%s: %v\n%s", name, err, text)
		}
	}
	if text, err := os.ReadFile(filepath.Join(dir, "clinit.service.d", "zz-clinit.conf")); err != nil || strings.Contains(string(text), "Condition") {
		t.Errorf("clinit.service: %v\n%s", err, text)
	}
	if all, _ := filepath.Glob(dir + "/*"); len(all) != 3 {
		t.Errorf("got %q", all)
	}
}

// TestGenerateForDisabledUnits: a disabled unit gets what enabling it would have provided, and no more.
func TestGenerateForDisabledUnits(t *testing.T) {
	const (
		service = "[Service]\nExecStart=/bin/true\n"
		socket  = "[Socket]\nListenStream=80\n"
		install = "[Install]\nWantedBy=multi-user.target\n"
		lib     = "usr/lib/systemd/system/"
		etc     = "etc/systemd/system/"
	)
	root, dir := t.TempDir(), t.TempDir()
	for path, text := range map[string]string{
		lib + "db.service":                             service + install + "Alias=old.service\nAlso=helper.service \\\n# a comment\n system.service extra.socket shared.service\n",
		etc + "db.service.d/name.conf":                 "[Install]\nAlias=\nAlias = sql.service system.service ../escape.service",
		lib + "db.socket":                              socket + install,
		lib + "extra.socket":                           socket + "Service=db.service\n" + install,
		lib + "helper.service":                         service + install,
		lib + "shared.service":                         service + install,
		lib + "system.service":                         service + install,
		etc + "multi-user.target.wants/system.service": "",
		lib + "kv@.service":                            service + install + "Alias=store@.service\nAlso=%p@%i.socket shared.service\n",
		lib + "kv@.socket":                             socket,
		lib + "job.service":                            service,
		lib + "job.timer":                              "[Timer]\nOnCalendar=daily\n",
		lib + "job.path":                               "[Path]\nUnit=other.service\n",
		lib + "job.socket":                             socket + "Accept=yes\n",
		lib + "firm.service":                           "[Unit]\nRefuseManualStop=true\n" + service,
	} {
		path = filepath.Join(root, path)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	table, findings := cltab.Parse("/etc/cltab",
		"g:a:1:respawn:unit:db.service\ng:b:1:respawn:unit:kv@a.service\ng:c:1:once:unit:job.service\ng:d:1:respawn:unit:firm.service\n")
	if err := errors.Join(findings.Err(), generate(root, table, dir)); err != nil {
		t.Fatal(err)
	}
	const order = " Before=clinit-end.service clinit.service "
	want := map[string]string{ // a link's target, or a drop-in from the name in its condition on
		"db.service.d":     "db.service" + order + "After=extra.socket Wants=helper.service Wants=shared.service",
		"sql.service":      "/" + lib + "db.service",
		"extra.socket.d":   "db.service",
		"helper.service.d": "db.service PartOf=db.service",
		"kv@a.service.d":   "kv@a.service" + order + "After=kv@a.socket Wants=shared.service",
		"store@a.service":  "/" + lib + "kv@.service",
		"kv@a.socket.d":    "kv@a.service",
		"job.service.d":    "job.service" + order + "After=job.timer [Service] Restart=no",
		"job.timer.d":      "job.service",
		"firm.service.d":   "firm.service" + order + "[Service] Restart=no",
		"clinit.service.d": "",
	}
	got := make(map[string]string)
	paths, _ := filepath.Glob(dir + "/*")
	for _, path := range paths {
		target, _ := os.Readlink(path)
		text, _ := os.ReadFile(filepath.Join(path, dropInName))
		_, settings, _ := strings.Cut(string(text), ConditionDir+"/")
		got[filepath.Base(path)] = target + strings.Join(strings.Fields(settings), " ")
	}
	if !maps.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}
