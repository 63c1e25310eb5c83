// SPDX-License-Identifier: Apache-2.0

package vms

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/virt"
)

// wantRefusal starts a guest on n, and expects an error that names the host that has it.
func wantRefusal(t *testing.T, g *virt.Guest, n, owner *lab.Node) {
	t.Helper()
	r := n.Run("virsh", "create", g.XML)
	if r.Status == 0 || !strings.Contains(r.Stderr, owner.Name()) || g.Runs(n) {
		t.Fatalf("a second start on %s: status %d, want a refusal that names %s: %s", n.Name(), r.Status, owner.Name(), r.Stderr)
	}
}

// TestMigrations checks the image after a refused start, after ten live migrations, and after an aborted one.
func TestMigrations(t *testing.T) {
	onBothReleases(t, func(t *testing.T, release string) {
		h := virt.Start(t, release, 2)
		here, there := h.Node(0), h.Node(1)
		t.Log(here.MustRun("virsh", "version").Stdout)
		g := h.NewGuest(t, "vm1")
		boots := 0
		during := func(name string, events func()) {
			t.Log(name)
			here.MustRun("virsh", "create", g.XML)
			g.AwaitWrites(t, here)
			events()
			wantRefusal(t, g, there, here)
			g.AwaitWrites(t, here)
			g.Shutdown(t, here)
			if r := g.Verify(t, there); r.Leaks > 0 {
				t.Errorf("%s: %d leaked clusters", name, r.Leaks)
			}
			boots++
			g.WantBoots(t, boots)
		}
		during("a refused start", func() {})
		during("ten migrations", func() {
			for range 10 {
				here.MustRun("virsh", "migrate", "--live", g.Name, virt.URI(there))
				here, there = there, here
				g.AwaitWrites(t, here)
			}
		})
		during("an aborted migration", func() {
			migration := here.Start(lab.Command{Args: []string{"virsh", "migrate", "--live", "--bandwidth", "1", g.Name, virt.URI(there)}})
			here.MustShell("until virsh domjobinfo vm1 | grep -q 'Data processed.*[KM]iB'; do virsh domid vm1 || exit; done; virsh domjobabort vm1")
			if r := migration.Wait(); r.Status == 0 {
				t.Fatal("the migration has succeeded despite the abort")
			}
		})
	})
}
