// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"os"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// groupsGuide returns the table of docs/clinit.md for a single machine, and the commands below it.
func groupsGuide(t *testing.T) (table, commands string) {
	t.Helper()
	text, err := os.ReadFile(repo.Path("docs/clinit.md"))
	if err != nil {
		t.Fatal(err)
	}
	parts := strings.SplitN(string(text), "```", 5)
	if len(parts) < 5 || !strings.Contains(parts[1], "unit:nginx.service") || !strings.HasPrefix(parts[3], "sh\n") {
		t.Fatalf("docs/clinit.md has no table with its commands: %q", parts[1:])
	}
	return parts[1], strings.TrimPrefix(parts[3], "sh\n")
}

// TestClinitGuide types "Without add" of docs/clinit.md on a booted Debian 13, with its own apt, systemd and nginx. It
// needs no cluster, so it runs in a container. In CI, clinit.TestNginx and TestWebGuide run nginx under clinit.
func TestClinitGuide(t *testing.T) {
	rig.Soak(t)
	table, commands := groupsGuide(t)
	prepare := "printf %s " + shellword.Quote(table) + " >/root/table; printf %s " + shellword.Quote(commands) + " >/root/commands"
	const want = "installed: 0\ntyped: 0\nstopped: no nginx\nstarted: Welcome to nginx\n"
	if got := contain(t, "trixie-systemd", prepare, "clinit.sh"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
