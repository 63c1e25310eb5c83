// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestVersion: the program, the package and the changelog name one version, and it sorts above the last release.
func TestVersion(t *testing.T) {
	output := func(program string, args ...string) string {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s %q: %v\n%s", program, args, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	version := output("dpkg-deb", "--field", rig.Deb(t), "Version")
	if printed := output(repo.Path("bin/o2cb_ctl"), "--version"); printed != "o2cb_ctl version "+version {
		t.Errorf("the package has the version %s, and the program prints %q", version, printed)
	}

	changelog, err := os.ReadFile(repo.Path("CHANGELOG.md"))
	if err != nil {
		t.Fatal(err)
	}
	number, _, _ := strings.Cut(version, "~")
	if heading := regexp.MustCompile(`(?m)^## \d\S*`).Find(changelog); string(heading) != "## "+number {
		t.Errorf("the package has the version %s, and CHANGELOG.md begins with %q", version, heading)
	}

	last := output("dpkg-deb", "--field", rig.BuildRelease(t, rig.LastRelease(t)).Package(t, ".deb"), "Version")
	if err := exec.CommandContext(t.Context(), "dpkg", "--compare-versions", version, "gt", last).Run(); err != nil {
		t.Errorf("%s does not sort above the last release, %s (%v); raise it in o2cb_ctl/internal/cli/VERSION", version, last, err)
	}
}
