// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// each runs a test on the releases whose packages of servers the guides install. CI has only the first.
func each(t *testing.T, test func(*testing.T, string)) {
	roots := []string{"bookworm-systemd-servers"}
	if rig.Soaking() {
		roots = append(roots, "trixie-systemd-servers")
	}
	for _, root := range roots {
		t.Run(root, func(t *testing.T) { test(t, root) })
	}
}

// TestDiskGuide types docs/clnbd.md on three booted machines. The volume outlives a restart of the disk's machine, and is
// mounted again after one of a node.
func TestDiskGuide(t *testing.T) {
	rig.Soak(t)
	each(t, func(t *testing.T, root string) {
		c := booted.Machines(t, root, 3, rig.FewGenerators)
		alpha, beta, gamma := c.Node(0), c.Node(1), c.Node(2)
		booted.Trust(t, c.Nodes()[:2])
		p := booted.Read(t, "docs/clnbd.md", map[string][]*lab.Node{"on gamma": {gamma}, "on every node": {alpha, beta}, "on alpha": {alpha}},
			"alpha", alpha.Name(), "beta", beta.Name(), "gamma", gamma.Name(), "192.0.2.1", alpha.Addr(), "192.0.2.2", beta.Addr(), "192.0.2.9", gamma.Addr())
		for _, b := range p.Blocks {
			p.Type(t, b)
		}
		alpha.MustShell("echo hello > /srv/data/greeting && sync /srv/data/greeting")
		if got := beta.MustRun("cat", "/srv/data/greeting").Stdout; got != "hello\n" {
			t.Errorf("the other node reads %q", got)
		}
		gamma.PowerOff()
		writer := alpha.Start(lab.Command{Args: []string{"sh", "-c", "echo again > /srv/data/greeting && sync /srv/data/greeting"}})
		booted.Boot(t, gamma, "systemd")
		if r := writer.Wait(); r.Status != 0 {
			t.Errorf("while gamma is away a write ends with %d: %s", r.Status, r.Stderr)
		}
		beta.MustShell("grep again /srv/data/greeting")
		booted.Reboot(t, beta, "systemd")
		booted.Await(t, beta, "grep again /srv/data/greeting")
	})
}

// TestWebGuide types the README's three commands on two new machines. The page answers after a power cut, and after a
// reboot of both. Then the service is removed, and docs/web-server.md sets it up again. The machines have cgroup v1
// and are hardened, and an ordinary user gets the same verdict as root.
//
// CI has time for one service, with a shorter dead time and no reboot. It takes the guide's, which is the README's with a test.
func TestWebGuide(t *testing.T) {
	each(t, func(t *testing.T, root string) {
		c := booted.Machines(t, root, 2, rig.FewGenerators+"\napt-get install nginx >/dev/null"+cgroupV1, lab.Names("alpha", "beta"), lab.Disk("data", "256M"))
		alpha, beta := c.Node(0), c.Node(1)
		booted.Together(t, c.Nodes(), harden)
		booted.Install(t, c.Nodes())
		configure := strictUmask + collectMessages
		if !rig.Soaking() {
			configure += " --heartbeat-threshold 11"
		}
		booted.Together(t, c.Nodes(), configure)
		names := []string{"192.0.2.80", "10.9.0.80", "/dev/sdb1", c.Disk(0)}
		shown := func(command string) string {
			words, err := guide.Shown("README.md", command, names...)
			if err != nil {
				t.Fatal(err)
			}
			return strings.Join(words, " ")
		}
		add, status := shown("clinit add"), shown("o2cb_ctl status")
		booted.Answer(t, alpha, strictUmask+shown("o2cb_ctl init"), "type the name of the disk", c.Disk(0))
		if rig.Soaking() {
			booted.Answer(t, alpha, strictUmask+add, "(y/n)", "y")
			t.Log(alpha.MustShell(status).Stdout)
			owner, other := alpha, beta
			if owner.Shell("pgrep -x nginx").Status != 0 {
				owner, other = beta, alpha
			}
			other.MustShell(pageHas("Welcome to nginx") + " && ! pgrep -x nginx")
			owner.PowerOff()
			booted.Await(t, other, pageHas("Welcome to nginx"))
			rebootBoth(t, other, owner, "Welcome to nginx", status)
			alpha.MustRun("clinit", "remove", "site")
		}

		p := booted.Read(t, "docs/web-server.md", map[string][]*lab.Node{"on every node": c.Nodes(), "on alpha": {alpha}, "on beta": {beta}}, names...)
		if text := p.Text(p.Blocks[p.Index(t, "clinit add")]); !strings.Contains(text, add) {
			t.Errorf("the README has %s, and the guide\n%s", add, text)
		}
		for i, b := range p.Blocks {
			if i == len(p.Blocks)-1 {
				compareStatus(t, alpha, status)
				for _, n := range c.Nodes() {
					booted.Await(t, n, asNobody+status+" | head -n 1 | grep ^healthy")
				}
				alpha.PowerOff()
			}
			b.Text = strings.Replace(b.Text, "clinit add", strictUmask+"clinit add", 1)
			p.Type(t, b)
			if got := p.Places[b.Where][0].MustRun("cat", "/root/typed").Stdout; strings.Contains(b.Text, "curl") && !strings.Contains(got, "still here") {
				t.Errorf("%s:%d: the server says %q", p.Name, b.Line, got)
			}
		}
		if rig.Soaking() { // the message comes 20 seconds after the failover
			booted.Await(t, beta, "grep 'site has moved from alpha to beta' /var/log/messages.o2cb")
		}
		beta.MustShell("test -s /var/log/messages.o2cb")
	})
}

// compareStatus compares the README's status with that of a node. Either node may run the group, and the lab has
// other numbers.
func compareStatus(t *testing.T, n *lab.Node, status string) {
	t.Helper()
	lines, err := guide.Section("README.md", "A service that survives its machine")
	if err != nil {
		t.Fatal(err)
	}
	_, shown, _ := strings.Cut(strings.Join(lines, "\n"), status)
	plain := func(text string) string {
		return strings.Join(strings.Fields(regexp.MustCompile(`alpha|beta|\d+`).ReplaceAllString(text, "_")), " ")
	}
	var printed string
	if !rig.Poll(3*time.Minute, 2*time.Second, func() bool {
		printed = n.Shell(status).Stdout
		return plain(printed) == plain(shown)
	}) {
		t.Errorf("%s prints\n%sand README.md shows%s", status, printed, shown)
	}
}

// pageHas returns a script that looks for a text in the web server's page.
func pageHas(text string) string {
	return "curl -fs --max-time 5 http://10.9.0.80/ | grep " + shellword.Quote(text)
}

// rebootBoth boots two nodes, of which one is off already. Then one of them serves the page, and status says healthy.
func rebootBoth(t *testing.T, on, off *lab.Node, text, status string) {
	t.Helper()
	booted.ShutDown(t, on, "systemd")
	booted.PowerOn(t, on, "systemd")
	booted.PowerOn(t, off, "systemd")
	servers := 0
	for _, n := range []*lab.Node{on, off} {
		booted.Await(t, n, pageHas(text))
		booted.Await(t, n, status+" | head -n 1 | grep ^healthy")
		if n.Shell("pgrep -x nginx").Status == 0 {
			servers++
		}
	}
	if servers != 1 {
		t.Errorf("after a reboot of both, nginx runs on %d nodes", servers)
	}
}
