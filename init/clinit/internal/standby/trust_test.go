// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

func TestUntrusted(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("the rule applies only to root")
	}
	dir := t.TempDir()
	prepare := exec.Command("sh", "-ec", `umask 022; chmod 755 .; mkdir -p home/ocf/resource.d/test safe; touch home/run home/vm.xml safe/run safe/log
		chmod +x home/run; ln -s ../home/run safe/link; chown 65534 home safe/log; mkdir -m 1777 tmp; touch tmp/clstat`)
	if prepare.Dir = dir; prepare.Run() != nil {
		t.Fatal("cannot prepare the folder")
	}
	if table, _ := cltab.Parse("cltab", ":::clstat:"+dir+"/tmp/clstat\n"); len(Untrusted("alpha", table)) != 1 {
		t.Error("others can create clstat.new, and that was not found")
	}
	t.Setenv("OCF_ROOT", dir+"/home/ocf")
	t.Setenv("PATH", dir+"/home")
	for lines, want := range map[string]string{
		"web:a:run:respawn:DIR/safe/run DIR/home/data":                     "",
		"web:a:run:respawn:DIR/home/run":                                   "program",
		"web:a:run:respawn:run":                                            "program",
		"web:a:stop:wait:DIR/safe/link || true":                            "program",
		"web:a:run:off:DIR/home/run":                                       "",
		"web:a:run:respawn:DIR/home/run\n:::cluster:web\n:::only:web=beta": "",
		"web:a:run:ocf:test:Disk":                                          "agent",
		":::guest:web=DIR/home/vm.xml":                                     "definition of a guest",
		":::hook:DIR/home/run":                                             "program",
		":::log:DIR/safe/log":                                              "",
		":::log:DIR/home/log":                                              "place for a file",
		":::clstat:DIR/home/clstat":                                        "place for a file",
		":::socket:DIR/home/socket":                                        "place for a file",
	} {
		table, _ := cltab.Parse("cltab", strings.ReplaceAll(lines, "DIR", dir)+"\n")
		found := Untrusted("alpha", table)
		if want == "" && len(found) == 0 {
			continue
		}
		if len(found) != 1 || found[0].Line != 1 || !strings.HasPrefix(found[0].Found, "an unsafe "+want+":") || !strings.HasSuffix(found[0].Mend, "type: chown root "+dir+"/home") {
			t.Errorf("%s: got %v, want %q", lines, found, want)
		}
	}
}
