// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// TestRoundTrip checks that clinit reads an imported service with its own names and command.
func TestRoundTrip(t *testing.T) {
	pieces := []string{"", "", "", "", "a", "-", ".", "é", ":b", ",c", "=d", "/e", "#f", " g", `\h`, ":run:once:i"}
	random := rand.New(rand.NewPCG(1, 2))
	word := func(start string) string { return start + pieces[random.IntN(len(pieces))] }
	imported := 0
	for range 1000 {
		group, tag, command := word("shop"), word("till"), word("/opt/till")
		text := fmt.Sprintf("package_name \"%s\"\nservice_name \"%s\"\nservice_cmd \"%s\"\nservice_halt_timeout 9\n", group, tag, command)
		r, err := ReadHere("shop.conf", text, nil)
		if err != nil || len(r.Left) > 0 {
			continue
		}
		imported++
		table, findings := cltab.Parse("cltab", strings.Join(r.Table, "\n"))
		want := cltab.Line{Group: group, Tag: tag, Mode: cltab.Respawn, Command: command}
		if len(findings) > 0 || len(table.Lines) != 1 || !table.Lines[0].Same(want) {
			t.Fatalf("%q becomes %q: %v", text, r.Table, findings)
		}
	}
	if imported < 100 {
		t.Errorf("only %d services were imported", imported)
	}
}
