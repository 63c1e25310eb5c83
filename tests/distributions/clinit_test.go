// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// groupsGuide returns the first table of docs/clinit.md, and the commands below it.
func groupsGuide(t *testing.T) (table, commands string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository, "docs/clinit.md"))
	if err != nil {
		t.Fatal(err)
	}
	parts := strings.SplitN(string(text), "```", 5)
	if len(parts) < 5 || !strings.Contains(parts[1], "unit:nginx.service") || !strings.HasPrefix(parts[3], "sh\n") {
		t.Fatalf("docs/clinit.md does not begin with a table and its commands: %q", parts[1:])
	}
	return parts[1], strings.TrimPrefix(parts[3], "sh\n")
}

// TestClinitGuide types the beginning of docs/clinit.md on a booted Debian 13, with its own apt, systemd and nginx. It
// is the guide that CI has time for. "make distributions" types the others.
func TestClinitGuide(t *testing.T) {
	table, commands := groupsGuide(t)
	n := machines(t, "trixie-systemd-nginx", 1, "").Node(0)
	n.MustShell(`set -e
		export DEBIAN_FRONTEND=noninteractive
		apt install nginx /root/o2cb_*.deb
		systemctl disable --now nginx
		mount --bind /srv /srv # the table asks for a mount`)
	n.WriteFile("/etc/cltab", []byte(table), 0o644)
	n.MustShell("set -e\n" + commands + "\n! pgrep -x nginx")
	n.MustRun("clinit", "--wait", "web", "run")
	await(t, n, `clstat && bash -c 'exec 3<>/dev/tcp/127.0.0.1/80 && echo GET / >&3 && grep nginx <&3'`)
}
