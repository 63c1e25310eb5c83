// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestManualListsSettings: cltab(5) has an entry for each setting, and for nothing else.
func TestManualListsSettings(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/man/cltab.5.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "\n## SETTINGS\n")
	section, _, _ = strings.Cut(section, "\n## ")
	// An entry begins with a line such as "**boot:GROUP=LEVEL**" or "**socket**, **clstat**".
	entry := regexp.MustCompile(`(?:^|\*\*, )\*\*([a-z]+)`)
	var documented []string
	for line := range strings.Lines(section) {
		if strings.HasPrefix(line, "**") {
			for _, match := range entry.FindAllStringSubmatch(line, -1) {
				documented = append(documented, match[1])
			}
		}
	}
	slices.Sort(documented)
	if known := settingNames(); !slices.Equal(documented, known) {
		t.Errorf("the section SETTINGS of cltab(5) describes\n%q\nbut the parser accepts\n%q", documented, known)
	}
}

// TestCommentBehindValue: a comment changes nothing, and the # of a command or a URL is no comment.
func TestCommentBehindValue(t *testing.T) {
	const table = `web:server::respawn:unit:nginx.service
:::service:web
:::log:/var/log/clinit#1.log
:::socket:/run/my clinit.s
:::address:web=192.0.2.80
:::prefer:web=alpha,beta
:::check:web=--retries=2 http://127.0.0.1/#top
:::check:web="http://127.0.0.1/"
:::check:web=tcp:80
:::guest:vm1="/etc/clinit/vm #1.xml"
`
	want, _ := Parse("cltab", table)
	for _, comment := range []string{"  # it's a=b, c", "\t#"} {
		got, findings := Parse("cltab", strings.ReplaceAll(table, "\n", comment+"\n"))
		samePaths := got.Log == "/var/log/clinit#1.log" && got.Socket == "/run/my clinit.s"
		if len(findings) > 0 || !samePaths || !reflect.DeepEqual(got.Lines, want.Lines) {
			t.Errorf("with %q, the findings are %v, and the table is\n%s", comment, findings, got)
		}
	}
	const command = `grep -q ' #' /etc/motd # why`
	got, _ := Parse("cltab", "web:server:run,:respawn:sleep 9\n:::check:web="+command+"\n:::hook:"+command)
	if got.Hook != command || got.Lines[1].Command != command {
		t.Errorf("the hook is %q, and the check is %q", got.Hook, got.Lines[1].Command)
	}
}
