// SPDX-License-Identifier: Apache-2.0

package nbd

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// served is the address that the clients know.
const served = "10.9.0.80"

// TestFailover: two machines with a common disk serve it in turn. Half of the time the other one takes over
// because the first has lost its power. Every write that was acknowledged is there, and the machine that
// takes over, which has read the disk before, serves nothing old.
func TestFailover(t *testing.T) {
	c, machines := start(t, 3, lab.Disk("heartbeat", "64M"), lab.Disk("data", "16M"))
	rig.Load(t, c)
	rig.Online(t, c)
	rig.Format(c)
	rig.Heartbeat(t, c)
	client, servers := machines[2], machines[:2]
	for _, s := range servers {
		s.offer(c, client)
	}
	client.configure(fmt.Sprintf("client data %s %s 10809 -t 5", device, served))
	client.supervise()
	client.await("the disk is attached", "clnbd status")
	writer := client.StartSelf("write", device, "0")
	writer.WaitLine("writing")
	for round := range rig.Rounds(2) {
		at := -1
		rig.Until(t, "one machine serves the disk", func() bool {
			at = slices.IndexFunc(servers, func(m *machine) bool { return strings.Contains(m.clnbd(0, "status"), "running") })
			return at >= 0
		})
		here, there := servers[at], servers[1-at]
		// A machine that has just booted takes the group only when it is a member again.
		there.await("the other machine knows who has the group", "clstat disk | grep CONFIGURED")
		there.MustRun("dd", "if="+c.Disk(1), "of=/dev/null", "bs=1M")
		before := client.disk().Reattached
		time.Sleep(2 * time.Second) // of writes
		began := time.Now()
		if round%2 == 0 {
			if r := here.Run("clinit", "--wait", "move", "disk"); r.Status != 0 {
				const why = "clstat --why disk; cat /tmp/clinit.log"
				t.Fatalf("round %d: move: %s%s\n%s", round, r.Stderr, here.Shell(why).Stdout, there.Shell(why).Stdout)
			}
		} else {
			here.PowerOff()
		}
		rig.Until(t, "the client has the other server", func() bool {
			d := client.disk()
			return d.Reattached > before && d.State == "attached"
		})
		t.Logf("round %d: the client waited for %v", round, time.Since(began).Round(time.Second/10))
		if round%2 == 1 {
			here.Boot()
			here.install()
			here.WriteFile(rig.ConfigPath, []byte(rig.Config(c)), 0o644)
			tool := rig.Tool(t, "o2cb_ctl")
			here.MustRun(tool, "online", rig.Name)
			rig.Hasten(here.Node)
			here.MustRun(tool, "heartbeat", "start", c.Disk(0))
			here.offer(c, client)
		}
	}
	time.Sleep(time.Second) // of writes
	writer.Kill(syscall.SIGTERM)
	r := writer.Wait()
	if r.Status != 0 {
		t.Errorf("%s%s\n%s", r.Stdout, r.Stderr, client.explain())
	}
	t.Log(strings.TrimSpace(r.Stdout))
}

// offer has the machine serve the disk while it has the group, as docs/clnbd.md says. older replaces the page's table.
func (m *machine) offer(c *lab.Cluster, client *machine, older ...string) {
	m.t.Helper()
	lines, err := guide.Section("docs/clnbd.md", "A server that fails over")
	if err != nil || len(lines) != 4 {
		m.t.Fatalf("docs/clnbd.md shows %q, %v", lines, err)
	}
	names := strings.NewReplacer("/dev/sdc1", c.Disk(1), "192.0.2.1,192.0.2.2", client.Addr(), "192.0.2.90", served)
	m.configure(names.Replace(lines[0]))
	table := lines[1:]
	if older != nil {
		table = older
	}
	m.WriteFile("/etc/cltab", []byte(names.Replace(strings.Join(table, "\n"))+"\n"), 0o644)
	m.MustShell("for name in clinit clstat o2cb_ctl; do ln -sf " + rig.Tool(m.t, "o2cb_ctl") + " /usr/sbin/$name; done")
	m.MustShell("clnbd check && clinit check")
	m.Start(lab.Command{Args: []string{"sh", "-c", "exec clinit -d >/tmp/clinit.log 2>&1"}})
	m.supervise()
}
