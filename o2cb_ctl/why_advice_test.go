// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/libo2cb/reset"
)

// TestAdviceOfWhy checks the settings, pages and files that why names. TestAdviceExists checks its commands, and
// TestAdvice in tests/cluster/resets follows it.
func TestAdviceOfWhy(t *testing.T) {
	page := func(name string) string {
		text, _ := os.ReadFile("../docs/" + name) // a missing page has no headings
		return string(text)
	}
	all := messages(t)
	for pattern, exists := range map[string]func(string) bool{
		`\bO2CB_[A-Z_]+`: func(name string) bool { return strings.Contains(page("man/o2cb.sysconfig.5.md"), "\n**"+name+"**") },
		`[-a-z]+\.md(#[-a-z]+)?`: func(link string) bool {
			name, section, _ := strings.Cut(link, "#")
			return strings.Contains(strings.ToLower(page(name)), "# "+strings.ReplaceAll(section, "-", " "))
		},
		`\S*onstuck\S+`: func(line string) bool {
			_, findings := cltab.Parse("cltab", "GROUP:a:run,:once:true\n:::cluster:GROUP\n"+line+"\n")
			return len(findings) == 0
		},
		`/var/lib/clinit/\w+`: func(path string) bool { return path == reset.DefaultFile },
	} {
		found := 0
		for _, m := range all {
			if !strings.Contains(m.where, "/postmortem/") || strings.Contains(m.where, "/redact") { // those have patterns, not advice
				continue
			}
			for _, name := range regexp.MustCompile(pattern).FindAllString(m.text, -1) {
				if found++; !exists(name) {
					t.Errorf("%s: there is no %s", m.where, name)
				}
			}
		}
		if found == 0 {
			t.Errorf("no advice matches %s", pattern)
		}
	}
}
