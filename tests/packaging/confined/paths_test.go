// SPDX-License-Identifier: Apache-2.0

package confined

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// unpack returns a folder with the files of a package.
func unpack(t *testing.T, file string) string {
	t.Helper()
	dir, script := t.TempDir(), `rpm2archive - <"$0" | tar -xz -C "$1"`
	if filepath.Ext(file) == ".deb" {
		script = `dpkg-deb -x "$0" "$1"`
	}
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", script, file, dir).CombinedOutput(); err != nil {
		t.Fatalf("unpack %s: %v\n%s", file, err, out)
	}
	return dir
}

// TestProgramPaths: systemd runs none of our programs from /usr/lib. Red Hat's policy would leave it in systemd's own
// domain. Debian's policy does not, so a guest in CI cannot show that. "make install" has the layout of the .deb.
func TestProgramPaths(t *testing.T) {
	command := regexp.MustCompile(`(?m)^Exec\w+=[-+@]*(/usr/\S+)`)
	for _, file := range []string{rig.RPM(t), rig.Deb(t)} {
		dir, checked := unpack(t, file), 0
		units, _ := filepath.Glob(dir + "/usr/lib/systemd/system/*.service")
		older, _ := filepath.Glob(dir + "/lib/systemd/system/*.service")
		for _, unit := range append(units, older...) {
			text, err := os.ReadFile(unit)
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(string(text), "libexec") {
				t.Errorf("%s names a path that an older package lacks", unit)
			}
			for _, match := range command.FindAllStringSubmatch(string(text), -1) {
				checked++
				if program, err := filepath.EvalSymlinks(dir + match[1]); err != nil || strings.Contains(program, "/usr/lib/") {
					t.Errorf("%s: %s runs %s (%v)", filepath.Base(file), filepath.Base(unit), program, err)
				}
			}
		}
		if checked == 0 {
			t.Errorf("%s has no units", file)
		}
	}
}

// TestReleasedPaths: each program of the last rpm is still at its path.
func TestReleasedPaths(t *testing.T) {
	was, is := unpack(t, rig.BuildRelease(t, rig.LastRelease(t)).Package(t, ".rpm")), unpack(t, rig.RPM(t))
	for _, pattern := range []string{"lib/o2cb/*", "lib/o2cb/sbin/*", "lib/o2cb/init/*", "lib/systemd/system-generators/*"} {
		paths, _ := filepath.Glob(was + "/usr/" + pattern)
		if len(paths) == 0 {
			t.Errorf("the last release has no %s", pattern)
		}
		for _, path := range paths {
			if info, err := os.Lstat(path); err == nil && info.IsDir() {
				continue // the folders with programs have their own patterns
			}
			path = strings.TrimPrefix(path, was)
			if info, err := os.Stat(is + path); err != nil || info.Mode()&0o111 == 0 {
				t.Errorf("%s is not executable any more (%v)", path, err)
			}
		}
	}
}
