// SPDX-License-Identifier: Apache-2.0

package vms

import (
	"regexp"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
	"github.com/o2cb-go/o2cb/tests/harness/virt"
)

// TestCopies: clinit add copies a definition in /etc. Copies that differ do not stop a migration.
func TestCopies(t *testing.T) {
	rig.Soak(t)
	const file, add = "/etc/clinit/vm1.xml", "clinit add vm1 --yes --guest /etc/clinit/vm1.xml"
	h := virt.Machines(t, virt.Debian12, 2)
	booted.Init(t, h.Nodes(), h.Disk(0))
	alpha, beta := h.Node(0), h.Node(1)
	g := managed{h.NewGuest(t, "vm1"), h}
	explainFailure(t, h.Nodes())
	g.Define(t, alpha)
	alpha.MustShell("virsh start vm1")
	// says returns the last group of the pattern.
	says := func(script string, status int, pattern string) string {
		t.Helper()
		r := alpha.Shell(script + " 2>&1")
		t.Logf("%s\n%s", script, r.Stdout)
		match := regexp.MustCompile(pattern).FindStringSubmatch(r.Stdout)
		if r.Status != status || match == nil {
			t.Fatalf("status %d, want %d and %q", r.Status, status, pattern)
		}
		return match[len(match)-1]
	}
	alpha.MustShell(says(add, 1, `or type: (mkdir.*)`))

	says(add, 0, "beta: get "+file+" from alpha(?s:.*)vm1 runs on alpha, and beta can take it over")
	if got := beta.MustShell("stat -c %a " + file + "; cat " + file).Stdout; got != "600\n"+alpha.MustRun("cat", file).Stdout {
		t.Fatalf("beta has:\n%s", got)
	}
	says(add, 0, "vm1 has these options already")

	alpha.MustShell("sed -i '/<name>/a<title>edited</title>' " + file + "; clinit")
	const differs = "differs from this one in the definition of vm1"
	rig.Await(t, beta, "the verdict names the file", "clstat | grep '"+differs+"'", "clstat")
	typeClinit(t, alpha, "--wait move vm1 beta", 0, "")
	g.on(t, beta, 1)
	says("clbuild --yes", 0, "beta: "+file+" differs")
	rig.Await(t, beta, "it is healthy", "clstat", "clstat")
	alpha.MustShell("clinit --wait restart vm1")
	g.on(t, beta, 2)
	beta.MustShell("virsh dumpxml vm1 | grep '<title>edited'")
}
