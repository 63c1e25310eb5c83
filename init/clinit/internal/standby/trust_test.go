// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

func TestProgramsOfALine(t *testing.T) {
	t.Setenv("PATH", "")
	for line, want := range map[string]string{
		`/a -x /b`: "/a",
		`A=1 B="x y" exec nice -n 5 timeout 9s /a`:  "/a",
		`/a && /b || /c; /d | /e &`:                 "/a,/b,/c,/d,/e",
		`if /a; then /b; else (/c); fi`:             "/a,/b,/c",
		`while ! /a; do { /b; }; done`:              "/a,/b",
		`/bin/sh -e /a /b`:                          "/bin/sh,/a",
		`python3.11 /a; . /b`:                       "/a,/b",
		`"/opt/my app/run" '/b'`:                    "/opt/my app/run",
		`runuser -u app -- /a`:                      "",
		`su app -c 'cd /a && /b'`:                   "",
		`su app -c "echo \"x\"; /b"`:                "",
		`sh -c /a`:                                  "",
		`cp $(/a) /b`:                               "/a",
		"cp `ls` /b":                                "",
		`/a 2>&1 /b >/c &> /d`:                      "/a",
		`/a --password 'x;/secret' --other x\;/too`: "/a",
		`/a # and; /b`:                              "/a",
		`$DIR/a; ./b; /c/*`:                         "",
	} {
		if got := strings.Join(programs(line), ","); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func FuzzPrograms(f *testing.F) {
	f.Add(`A="x" sh '/a b' && $(/c) 2>&1 # d`)
	f.Fuzz(func(t *testing.T, line string) {
		if paths := programs(line); slices.ContainsFunc(paths, func(path string) bool { return !filepath.IsAbs(path) }) {
			t.Errorf("%q has the relative paths %q", line, paths)
		}
	})
}

func TestUntrusted(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("the rule applies only to root")
	}
	dir := t.TempDir()
	prepare := exec.Command("sh", "-ec", `umask 022; chmod 755 .; mkdir -p home/ocf/resource.d/test safe; touch home/run home/vm.xml safe/run safe/log
		chmod +x home/run; ln -s ../home/run safe/link; chown 65534 home safe/log`)
	if prepare.Dir = dir; prepare.Run() != nil {
		t.Fatal("cannot prepare the folder")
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
		if len(found) != 1 || found[0].Line != 1 || !strings.HasPrefix(found[0].Found, "an unsafe "+want+":") || !strings.HasPrefix(found[0].Mend, "chown root "+dir+"/home,") {
			t.Errorf("%s: got %v, want %q", lines, found, want)
		}
	}
}
