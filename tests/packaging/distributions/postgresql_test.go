// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"os"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestPostgreSQLGuide types docs/postgresql.md on booted machines with the distribution's own packages. At first beta is
// not prepared, and then its postgres has another number. gamma joins later, and is never prepared. The last block is
// typed after a power cut, and finds the table that the other machine has made.
func TestPostgreSQLGuide(t *testing.T) {
	rig.Soak(t)
	versions := map[string]string{"bookworm-systemd-servers": "15", "trixie-systemd-servers": "17"}
	each(t, func(t *testing.T, root string) {
		c := booted.Machines(t, root, 3, rig.FewGenerators, lab.Names("alpha", "beta", "gamma"), lab.Disk("data", "512M"))
		alpha, beta, gamma := c.Node(0), c.Node(1), c.Node(2)
		booted.Install(t, c.Nodes(), "postgresql")
		booted.Init(t, c.Nodes()[:2], c.Disk(0))
		p := booted.Read(t, "docs/postgresql.md", map[string][]*lab.Node{"on every node": {alpha}, "on alpha": {alpha}, "on beta": {beta}},
			"192.0.2.", "10.9.0.", "17", versions[root])
		if len(p.Blocks) != 4 {
			t.Fatalf("%s has %d blocks", p.Name, len(p.Blocks))
		}
		copyData, add := splitAtAdd(p.Blocks[1])
		p.Type(t, p.Blocks[0])
		p.Type(t, copyData)
		wantRefusal(t, p, add, beta, "the test fails: pg_conftool")

		p.Places["on every node"] = []*lab.Node{beta}
		p.Type(t, p.Blocks[0])
		const chown = " postgres && chown -R postgres: /etc/postgresql /var/log/postgresql /run/postgresql"
		beta.MustShell("usermod -u 2345" + chown)
		wantRefusal(t, p, add, beta, "the test fails: stat")
		beta.MustShell("usermod -u " + strings.TrimSpace(alpha.MustRun("id", "-u", "postgres").Stdout) + chown)
		wantNoServerAtBoot(t, alpha, beta)
		p.Type(t, add)
		p.Type(t, p.Blocks[2])

		t.Log(alpha.MustRun("o2cb_ctl", "node", "add", "gamma", "--yes").Stdout)
		booted.Await(t, gamma, "clstat db | grep alpha && ! pgrep -x postgres")
		booted.Await(t, alpha, "o2cb_ctl status | grep 'the test in /etc/cltab:.* fails on gamma'")
		const starts = "cat /var/log/postgresql/*.log | grep -c 'starting PostgreSQL'"
		before := gamma.MustShell(starts).Stdout
		if r := alpha.Run("clinit", "--wait", "move", "db", "gamma"); r.Status == 0 {
			t.Errorf("the move to a node that is not prepared succeeds: %s", r.Stdout)
		} else {
			t.Log(r.Stdout, r.Stderr)
		}
		booted.Await(t, gamma, "pg_isready -h 10.9.0.81")
		alpha.MustRun("clinit", "--wait", "move", "db", "alpha")

		alpha.PowerOff()
		p.Type(t, p.Blocks[3])
		if after := gamma.MustShell(starts).Stdout; after != before {
			t.Errorf("the node that is not prepared has started its own database: %s starts, and %s before", after, before)
		}
		if got := beta.MustRun("cat", "/root/typed").Stdout; !strings.Contains(got, "still here") {
			t.Errorf("after the power cut the server says %q", got)
		}
		if r := beta.Shell(searchLog(t)); !strings.Contains(r.Stdout, "o2net") {
			t.Errorf("after the power cut, the command of docs/reboot.md prints %q, %q", r.Stdout, r.Stderr)
		}

		booted.Boot(t, alpha, "systemd")
		booted.Await(t, alpha, "clstat db | grep beta")
		t.Log(beta.MustRun("clinit", "remove", "db").Stdout)
		wantNoServerAtBoot(t, c.Nodes()...)
	})
}

// wantNoServerAtBoot does what a boot does to PostgreSQL: systemd runs its generators, and starts what is enabled.
func wantNoServerAtBoot(t *testing.T, nodes ...*lab.Node) {
	t.Helper()
	booted.Together(t, nodes, "systemctl daemon-reload && systemctl restart postgresql && systemctl start multi-user.target && ! pgrep -ax postgres")
}

// searchLog returns the command of docs/reboot.md that searches the log, for the last hour.
func searchLog(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile(repo.Path("docs/reboot.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, after, found := strings.Cut(string(page), "\n    journalctl ")
	if !found {
		t.Fatal("docs/reboot.md has no command that searches the log")
	}
	command, _, _ := strings.Cut(after, "\n")
	return "journalctl " + strings.NewReplacer("04:00", "-1 hour", "04:05", "now").Replace(command)
}
