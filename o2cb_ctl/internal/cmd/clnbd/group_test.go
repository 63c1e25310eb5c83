// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clnbd/config"
)

// TestCheckGroups: a server that would run on two nodes, or on none, is an error with the line that is missing.
func TestCheckGroups(t *testing.T) {
	file, _ := config.Parse("clnbd.conf", "server data 10809 /dev/sdb1 --allow 192.0.2.1 --group disk\nserver other 10810 /dev/sdc1 --allow 192.0.2.1")
	for text, want := range map[string][]string{
		"": {":::cluster:disk", "disk:data:run,:respawn:clnbd serve data"},
		"disk:data:run,:respawn:clnbd serve data":                   {":::cluster:disk"},
		"disk:data:run,:respawn:clnbd serve data\n:::cluster:disk":  nil,
		"disk:data:run,:respawn:clnbd serve other\n:::cluster:disk": {"clnbd serve data"},
	} {
		table, _ := cltab.Parse("cltab", text)
		found := checkGroups(file.Servers, table)
		if len(found) != len(want) {
			t.Errorf("%q: %v", text, found)
			continue
		}
		for i, f := range found {
			if !strings.Contains(f.Mend, want[i]) || f.Pos.Line != 1 {
				t.Errorf("%q: %v, want %s", text, f, want[i])
			}
		}
	}
}

// TestMayServe: typed by hand, "clnbd serve" starts nothing.
func TestMayServe(t *testing.T) {
	file, _ := config.Parse("clnbd.conf", "server data 10809 /dev/sdb1 --allow 192.0.2.1 --group disk\nserver two 10810 /dev/sdc1 --allow 192.0.2.1 --group disk")
	table, _ := cltab.Parse("cltab", "disk:data:run,:respawn:clnbd serve data\n:::cluster:disk")
	for _, test := range []struct{ id, group, want string }{
		{"data", "disk", ""},
		{"data", "", "clinit move disk NODE"},
		{"data", "other", "clinit move disk NODE"},
		{"two", "disk", "clnbd serve two"},
	} {
		err := mayServe(file.Servers, test.id, test.group, table)
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s in the group %q: %v", test.id, test.group, err)
		}
	}
}

// TestFixesOfGroups adds the lines that the fixes name. Then the table is valid, and starts the server at boot.
func TestFixesOfGroups(t *testing.T) {
	file, _ := config.Parse("clnbd.conf", "server data 10809 /dev/sdb1 --allow 192.0.2.1 --group disk")
	for _, text := range []string{"", "disk:data:run,:wait:mdadm --assemble --scan"} {
		table, _ := cltab.Parse("cltab", text)
		for _, f := range checkGroups(file.Servers, table) {
			_, lines, _ := strings.Cut(f.Mend, "on every node: ")
			text += "\n" + strings.ReplaceAll(lines, ", and the line ", "\n")
		}
		table, findings := cltab.Parse("cltab", text)
		if findings = append(findings, checkGroups(file.Servers, table)...); len(findings) > 0 || table.Boot["disk"] != "run" {
			t.Errorf("%s\n%v", text, findings)
		}
	}
}
