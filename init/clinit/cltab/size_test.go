// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

func TestTooManyLines(t *testing.T) {
	text := "# a comment does not count\nweb:a:run:respawn:nginx\n" + strings.Repeat(":::log:/var/log/web\n", maxLines-1)
	if _, findings := Parse("cltab", text); len(findings.Errors()) > 0 {
		t.Fatal(findings[0])
	}
	table, findings := Parse("cltab", text+":::cluster:web\n")
	if findings.ErrPermissive() == nil || findings[0].Code != conf.CodeFileTooLarge || len(table.Lines) > 0 {
		t.Errorf("%d lines: %v", len(table.Lines), findings)
	}
}

// A search that follows each path between these groups would never end.
func TestManyPathsBetweenGroups(t *testing.T) {
	text := "g0:a:run:once:true\ng1:a:run:once:true\n"
	for i := 2; i < 100; i++ {
		text += fmt.Sprintf("g%d:a:run:once:true\n:::after:g%[1]d=g%d,g%d\n", i, i-1, i-2)
	}
	if _, findings := Parse("cltab", text+":::after:g0=g99\n"); len(findings) != 1 || !strings.Contains(findings[0].Found, "wait for each other") {
		t.Error(findings)
	}
}

func TestTagsOfChecks(t *testing.T) {
	table, _ := Parse("cltab", "g:a:run:once:true\n:::check:g=x\n:::check:g=x-2\n:::check:g=x\n:::check:g=x-3\n:::check:g=x\n")
	tags := ""
	for _, l := range table.Lines {
		tags += " " + l.Tag
	}
	if want := " a check:x check:x-2 check:x-3 check:x-3-2 check:x-4"; tags != want {
		t.Errorf("got%s, want%s", tags, want)
	}
}
