// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// tolerance is how much longer clinit's twin may be without an answer.
const tolerance = 5 * time.Second

// TestTwinUnits: a unit under clinit survives all that it survives under plain systemd, and never runs on two
// nodes. TestServices has the short form.
func TestTwinUnits(t *testing.T) {
	rig.Soak(t)
	tw := startTwins(t, twinCluster(t), unitPairs)
	last := len(unitPairs) - 1 // it affects all units
	for pairs := range slices.Chunk(unitPairs[:last], 3) {
		tw.compare(pairs)
	}
	tw.compare(unitPairs[last:])
	for _, p := range unitPairs {
		if p.want == noneReturns {
			tw.first.MustShell(tw.expand(p, ours, "! clstat "+p.name+" && systemctl start UNIT"))
		}
	}
	began := time.Now()
	tw.moveAdded()
	t.Logf("moved after %v: %s", time.Since(began), tw.first.Shell("o2cb_ctl status --check").Stdout)
	booted.Await(t, tw.first, "o2cb_ctl status --check")
	t.Logf("healthy after %v", time.Since(began))
	tw.leave()
}

// TestTwinFaults: a passing fault costs little more than under plain systemd, and a fault of one node costs less.
func TestTwinFaults(t *testing.T) {
	rig.Soak(t)
	tw := startTwins(t, twinCluster(t), faultPairs)
	tw.compare(faultPairs)
	booted.Await(t, tw.first, "clstat") // healthy without a command
}

// testShortTwins is the short form of TestTwinUnits, for a cluster that exists.
func testShortTwins(t *testing.T, c *lab.Cluster) {
	pairs := slices.DeleteFunc(slices.Clone(unitPairs), func(p pair) bool { return !p.short })
	tw := startTwins(t, c, pairs)
	tw.compare(pairs)
	tw.moveAdded()
}

func twinCluster(t *testing.T) *lab.Cluster {
	c := booted.Machines(t, "bookworm-systemd-servers", 2, rig.FewGenerators+"\necho nameserver 127.0.0.1 >/etc/resolv.conf",
		lab.Disk("data", "256M"), lab.Memory("1G"))
	booted.Install(t, c.Nodes())
	booted.Init(t, c.Nodes(), c.Disk(0))
	return c
}

// twins is a cluster that runs pairs.
type twins struct {
	t             *testing.T
	first, second *lab.Node
	pairs         []pair
}

// The two twins of a pair.
const (
	ours = iota
	theirs
)

func (tw twins) port(p pair, side int) int {
	return 8000 + 100*side + slices.IndexFunc(tw.pairs, func(other pair) bool { return other.name == p.name })
}

func (tw twins) expand(p pair, side int, text string) string {
	return strings.NewReplacer("UNIT", []string{"ours-", "plain-"}[side]+p.name, "PORT", fmt.Sprint(tw.port(p, side)),
		"SERVER", "/opt/twin-server "+p.name, "FAULT", faultDir+"/"+p.name).Replace(text)
}

// installRole makes a role of this test a program in /opt.
func installRole(t *testing.T, n *lab.Node, role string) {
	t.Helper()
	self, err := lab.Self(role)
	program, notFound := os.Executable()
	if err := cmp.Or(err, notFound); err != nil {
		t.Fatal(err)
	}
	if n.Run("test", "-e", "/opt/test").Status != 0 {
		n.Push(program, "/opt/test")
	}
	n.WriteFile("/opt/"+role, []byte("#!/bin/sh\nexport "+strings.Join(self.Env, " ")+"\nexec /opt/test \"$@\"\n"), 0o755)
}

// startTwins returns when all twins answer on the first node.
func startTwins(t *testing.T, c *lab.Cluster, pairs []pair) twins {
	tw := twins{t, c.Node(0), c.Node(1), pairs}
	t.Cleanup(func() {
		for _, n := range c.Nodes() {
			if t.Failed() {
				t.Log(n.Shell("journalctl --no-pager -u clinit -p warning").Stdout)
			}
		}
	})
	tw.first.MustRun("mkdir", faultDir)
	installRole(t, tw.first, "twin-client")
	tw.install(tw.first, ours, theirs)
	tw.install(tw.second, ours)
	tw.add()
	for _, p := range pairs {
		tw.awaitAnswer(tw.first, p, ours)
		tw.awaitAnswer(tw.first, p, theirs)
	}
	return tw
}

// install writes the files of the twins. It starts those of systemd and of the group "added", as a package would.
func (tw twins) install(n *lab.Node, sides ...int) {
	installRole(tw.t, n, "twin-server")
	enable, hosts := "", ""
	for _, p := range tw.pairs {
		files := map[string]string{"UNIT.service": serves + p.service + atBoot}
		maps.Copy(files, p.files)
		for _, side := range sides {
			for name, text := range files {
				if name, text = tw.expand(p, side, name), tw.expand(p, side, text); filepath.IsAbs(name) {
					n.WriteFile(name, []byte(text), 0o755)
				} else if text != "" {
					n.WriteFile("/usr/lib/systemd/system/"+name, []byte(text+"\n"), 0o644)
				}
			}
			if side == theirs || p.added {
				enable += " " + tw.expand(p, side, cmp.Or(p.enable, "UNIT"))
			}
		}
		hosts += tw.expand(p, ours, " UNIT.test")
	}
	n.MustShell("echo 127.0.0.1" + hosts + " >>/etc/hosts")
	if enable != "" {
		n.MustShell("systemctl -q enable" + enable + " && systemctl start" + enable)
	}
}

// add gives clinit its twins. A pair that is neither added nor has options gets what an earlier release of
// clinit add has left: disabled units, and their lines.
func (tw twins) add() {
	prefer := " --prefer " + tw.first.Name()
	added, table := "", ""
	for _, p := range tw.pairs {
		units := strings.Fields(tw.expand(p, ours, cmp.Or(p.units, "UNIT")))
		switch options := " --unit " + strings.Join(units, " --unit "); {
		case p.added:
			added += options
		case p.options != "":
			tw.first.MustShell("clinit add " + p.name + prefer + options + " " + tw.expand(p, ours, p.options))
			tw.first.MustRun("clinit", "--wait", "move", p.name, tw.first.Name()) // a slow node misses its head start
		default:
			table += fmt.Sprintf(":::service:%[1]s\n:::prefer:%[1]s=%s\n", p.name, tw.first.Name())
			for _, unit := range units {
				if filepath.Ext(unit) == "" {
					unit += ".service"
				}
				table += fmt.Sprintf("%s:%s::respawn:unit:%[2]s\n", p.name, unit)
			}
		}
	}
	if added != "" {
		tw.first.MustShell("clinit add added" + prefer + added)
		tw.first.MustRun("clinit", "--wait", "move", "added", tw.first.Name())
	}
	if table != "" {
		for _, n := range []*lab.Node{tw.first, tw.second} {
			n.MustShell("printf %s " + shellword.Quote(table) + " >>/etc/cltab && systemctl daemon-reload && clinit")
		}
		for _, p := range tw.pairs {
			if !p.added && p.options == "" {
				booted.Await(tw.t, tw.first, "clinit --wait move "+p.name+" "+tw.first.Name())
			}
		}
	}
}

func (tw twins) awaitAnswer(n *lab.Node, p pair, side int) {
	tw.t.Helper()
	booted.Await(tw.t, n, tw.expand(p, side, `bash -c 'exec 3<>/dev/tcp/127.0.0.1/PORT && printf "GET /UNIT HTTP/1.0\r\n\r\n" >&3 && read -t 10 <&3'`))
}

// compare gives some pairs their events at the same time, and logs a row for each.
func (tw twins) compare(pairs []pair) {
	var clients []*lab.Process
	for _, p := range pairs {
		argument, err := json.Marshal(trial{
			Ports:   [2]int{tw.port(p, ours), tw.port(p, theirs)},
			Events:  [2]string{tw.expand(p, ours, p.event), tw.expand(p, theirs, p.event)},
			Returns: [2]bool{p.want != noneReturns, p.want == bothReturn}})
		if err != nil {
			tw.t.Fatal(err)
		}
		clients = append(clients, tw.first.Start(lab.Command{Args: []string{"/opt/twin-client", string(argument)}, Limit: booted.Patience}))
	}
	for i, p := range pairs {
		var got [2]twinResult
		if r := clients[i].Wait(); json.Unmarshal([]byte(r.Stdout), &got) != nil {
			tw.t.Fatalf("%s: the client has failed: %s%s", p.name, r.Stdout, r.Stderr)
		}
		tw.judge(p, got[ours], got[theirs])
	}
}

func (o twinResult) String() string {
	if o.Down {
		return "stays down"
	}
	return fmt.Sprint(o.Seconds, " s")
}

func (tw twins) judge(p pair, clinit, systemd twinResult) {
	tw.t.Logf("%-20s systemd: %-12v clinit: %v", p.name, systemd, clinit)
	worse := time.Duration(clinit.Seconds-systemd.Seconds) * time.Second
	switch {
	case clinit.Error+systemd.Error != "":
		tw.t.Errorf("%s: the event has failed: %s%s", p.name, clinit.Error, systemd.Error)
	case clinit.Twice:
		tw.t.Errorf("%s has run on both nodes", p.name)
	case clinit.Down != (p.want == noneReturns), systemd.Down != (p.want != bothReturn):
		tw.t.Errorf("%s has the wrong outcome", p.name)
	case rig.Soaking() && worse > tolerance+p.cost: // CI's host is too busy for a comparison of seconds
		tw.t.Errorf("%s is %v worse under clinit, want at most %v", p.name, worse, tolerance+p.cost)
	}
}

// moveAdded moves the group "added". All of it follows, and a package cannot start it on the node that it has left.
func (tw twins) moveAdded() {
	tw.first.MustRun("clinit", "--wait", "move", "added", tw.second.Name())
	tw.first.MustShell("deb-systemd-invoke start ours-upgrade.service ours-alias.service && systemctl start ours-socket.socket")
	var units []string
	for _, p := range tw.pairs {
		if p.added {
			tw.awaitAnswer(tw.second, p, ours)
			units = append(units, strings.Fields(tw.expand(p, ours, "UNIT.* UNIT-app.* UNIT-helper.*"))...)
		}
	}
	tw.wantInactive(tw.first, "after a move", units...)
}

func (tw twins) wantInactive(n *lab.Node, when string, patterns ...string) {
	tw.t.Helper()
	list := append([]string{"list-units", "--no-legend", "--state=active,activating"}, patterns...)
	if active := n.MustRun("systemctl", list...).Stdout; active != "" {
		tw.t.Errorf("%s, %s runs:\n%s", when, n.Name(), active)
	}
}

// leave takes the units from clinit in each way. Neither a boot nor their package starts them afterwards.
func (tw twins) leave() {
	began := time.Now()
	tw.first.MustShell("clinit remove socket-sigkill && clhalt")
	tw.t.Logf("halted after %v", time.Since(began))
	for n, command := range map[*lab.Node]string{tw.first: ": >/etc/cltab", tw.second: "dpkg --remove o2cb"} {
		n.MustShell(command + " && rm -f /etc/systemd/system/*.wants/plain-*")
		booted.Reboot(tw.t, n, "systemd")
		n.MustShell("deb-systemd-invoke start ours-upgrade.service ours-alias.service ours-socket.socket && invoke-rc.d ours-init-script start")
		tw.wantInactive(n, "after "+command, "ours-*")
	}
}
