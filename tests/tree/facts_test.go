// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// These tests keep the pages in agreement on facts that several of them state.

func textOf(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, file))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestLimitsNameTraps: both lists of limits warn of what loses data in ordinary use, and name the way out.
func TestLimitsNameTraps(t *testing.T) {
	for _, page := range []string{"README.md", "docs/install.md"} {
		_, limits, _ := strings.Cut(textOf(t, page), "\n## Limits\n")
		limits, _, _ = strings.Cut(limits, "\n## ")
		limits = strings.ToLower(strings.Join(strings.Fields(limits), " "))
		for _, words := range []string{"paused for longer than the dead time", "power it off", "fcntl", "qemu", "libvirt", "sqlite", "flock", "o2cb_ctl lock"} {
			if !strings.Contains(limits, words) {
				t.Errorf("the limits in %s do not say %q", page, words)
			}
		}
	}
}

// TestLastUnmount: whether the last unmount gives locks away depends on the helper program, so each
// text about it names the program.
func TestLastUnmount(t *testing.T) {
	about := regexp.MustCompile(`(?i)last unmount|last volume`)
	for _, file := range []string{"docs/locks.md", "docs/troubleshooting.md", "libo2dlm/doc.go", "libo2dlm/lost.go"} {
		found := false
		for _, part := range regexp.MustCompile(`\n(//|)\n|\n- `).Split(textOf(t, file), -1) {
			if about.MatchString(part) && strings.Contains(part, "locks") {
				if found = true; !strings.Contains(part, "ocfs2_hb_ctl") && !strings.HasPrefix(part, "|") && !strings.HasPrefix(part, "#") {
					t.Errorf("%s does not say with which ocfs2_hb_ctl this is true:\n%s", file, part)
				}
			}
		}
		if !found {
			t.Errorf("%s does not say what the last unmount does to locks", file)
		}
	}
}

// TestPagesAgree: a line of a page that matches a subject has the words that the other pages use.
func TestPagesAgree(t *testing.T) {
	for _, rule := range []struct{ pages, subject, want string }{
		{"docs/clinit.md docs/migrate.md", `migration-threshold`, "restarts"},
		{"docs/troubleshooting.md", `region has no device`, "o2cb_ctl heartbeat stop"},
		{"README.md docs/clinit.md", `/srv\b`, "/srv/data"},
	} {
		for _, page := range strings.Fields(rule.pages) {
			lines := regexp.MustCompile(`(?m)^.*(`+rule.subject+`).*$`).FindAllString(textOf(t, page), -1)
			if len(lines) == 0 {
				t.Errorf("%s has no line with %s", page, rule.subject)
			}
			for _, line := range lines {
				if !strings.Contains(line, rule.want) {
					t.Errorf("%s: %q lacks %q", page, line, rule.want)
				}
			}
		}
	}
	if zero := regexp.MustCompile(`node ?0`).FindString(textOf(t, "docs/clinit.md")); zero != "" {
		t.Errorf("docs/clinit.md has %q, and the guide numbers nodes from 1", zero)
	}
}

// TestInternalIsListed: the map of the code names each package below internal.
func TestInternalIsListed(t *testing.T) {
	_, listed, _ := strings.Cut(textOf(t, "docs/architecture.md"), "\n    internal/ ")
	listed, _, _ = strings.Cut(listed, "\n\n")
	packages, err := os.ReadDir(filepath.Join(root, "internal"))
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range packages {
		if p.IsDir() && !strings.Contains(listed, "  "+p.Name()+"  ") {
			t.Errorf("docs/architecture.md does not list internal/%s", p.Name())
		}
	}
}
