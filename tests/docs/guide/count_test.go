// SPDX-License-Identifier: Apache-2.0

package guide

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

var separator = regexp.MustCompile(`\n|;|&&|\|\|`)

// commands returns the commands of a script, except "apt install". Each part of a chain counts, also within quotes, and
// so does each line of a here-document.
func commands(script string) []string {
	return slices.DeleteFunc(separator.Split(strings.ReplaceAll(script, "\\\n", ""), -1), func(command string) bool {
		return strings.TrimSpace(command) == "" || strings.HasPrefix(command, "apt install ")
	})
}

// TestGuidesAreShort counts the commands of a guide's first section, which sets the service up.
func TestGuidesAreShort(t *testing.T) {
	if got := commands("apt install a && b\nc \\\n d; e | f\n"); len(got) != 3 {
		t.Fatalf("got the commands %q, want three", got)
	}
	for page, limit := range map[string]int{"docs/web-server.md": 3, "docs/postgresql.md": 8, "docs/hanfs.md": 8} {
		text, err := os.ReadFile(repo.Path(page))
		if err != nil {
			t.Fatal(err)
		}
		setup, _, _ := strings.Cut(string(text), "\n## 2. ")
		blocks, err := Blocks(setup)
		if err != nil {
			t.Fatal(err)
		}
		var typed []string
		for _, b := range blocks {
			typed = append(typed, commands(b.Text)...)
		}
		if len(typed) == 0 || len(typed) > limit || !strings.HasPrefix(typed[len(typed)-1], "clinit add ") {
			t.Errorf("%s has %d commands, want at most %d that end with clinit add:\n%s", page, len(typed), limit, strings.Join(typed, "\n"))
		}
	}
}

// TestSetupByHand: only the section "Without add" of docs/clinit.md shows the steps that "clinit add" takes.
func TestSetupByHand(t *testing.T) {
	pages, err := filepath.Glob(repo.Path("docs/*.md"))
	if err != nil || len(pages) == 0 {
		t.Fatalf("%d pages, %v", len(pages), err)
	}
	byHand := regexp.MustCompile(`(?m)^ *(:::cluster:|:::boot:|systemctl enable .*clinit|:::address:.*@eth0).*`)
	for _, page := range pages {
		if filepath.Base(page) == "ansible.md" { // the role takes a whole table
			continue
		}
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for section := range strings.SplitSeq(string(text), "\n## ") {
			if line := byHand.FindString(section); line != "" && !strings.HasPrefix(section, "Without add\n") {
				t.Errorf("%s has %q; use clinit add", filepath.Base(page), line)
			}
		}
	}
}
