// SPDX-License-Identifier: Apache-2.0

package trust

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestFiles(t *testing.T) {
	t.Setenv("PATH", "")
	for line, want := range map[string]string{
		`/a -x /b`: "/a",
		`A=1 B="x y" exec nice -n 5 timeout 9s /a`:     "/a",
		`/a && /b || /c; /d | /e &`:                    "/a,/b,/c,/d,/e",
		`if /a; then /b; else (/c); fi`:                "/a,/b,/c",
		`while ! /a; do { /b; }; done`:                 "/a,/b",
		`/bin/sh -e /a /b`:                             "/bin/sh,/a",
		`python3.11 /a; . /b`:                          "/a,/b",
		`"/opt/my app/run" '/b'`:                       "/opt/my app/run",
		`runuser -u app -- /a`:                         "",
		`su app -c 'cd /a && /b'`:                      "",
		`su app -c "echo \"x\"; /b"`:                   "",
		`sh -c /a; sh -c '/b; /c'; python3 -c a.b`:     "/a",
		`cp $(/a) /b`:                                  "/a",
		"cp `ls` /b":                                   "",
		`/a 2>&1 /b >/c &> /d`:                         "/a",
		`/a --password 'x;/secret' --other x\;/too`:    "/a",
		`/a # and; /b`:                                 "/a",
		`sh /a -c /b; python3 -W ignore /c -c d`:       "/a,/c",
		`cd /a && ./b && sh c.sh; cd $X; ./d`:          "/a/b,/a/c.sh",
		`. /a/env; /b>/dev/null; /c <in`:               "/a/env,/b,/c",
		`timeout -s KILL 0.5 /a; taskset -c 0,1 /b`:    "/a,/b",
		`flock -w 5 /lock /a; o2cb_ctl lock d l -- /b`: "/a,/b",
		`docker compose -f /a up; docker run -f /b`:    "/a",
		`python3 -m http.server /a; flock`:             "",
		`$DIR/a; ./b; /c/*`:                            "",
	} {
		if got := strings.Join(Files(line), ","); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func FuzzFiles(f *testing.F) {
	f.Add(`A="x" sh '/a b' && $(/c) 2>&1 # d`)
	f.Fuzz(func(t *testing.T, line string) {
		if paths := Files(line); slices.ContainsFunc(paths, func(path string) bool { return !filepath.IsAbs(path) }) {
			t.Errorf("%q has the relative paths %q", line, paths)
		}
	})
}
