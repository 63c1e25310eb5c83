// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// An initSystem is process 1 of a distribution.
type initSystem struct {
	name     string
	program  []string
	install  func(*testing.T, *lab.Node) // what it needs, before its first boot
	booted   string                      // a script that waits until the boot is over
	check    func(*testing.T, *lab.Node) // what it says of our services, with all of them up
	disable  string                      // a command that disables the service whose name follows
	noGroups string                      // a script that keeps clinit from starting, while the init does not run
	again    func(*testing.T, *lab.Node) // more that needs it up, after the reboot
	explain  string                      // a script that prints what went wrong
	reboot   []string
	off      []string
}

// command returns the command that starts or stops a service. Under systemd it avoids service(8), which first lists
// all unit files. On a slow host, that keeps process 1 busy until the next request times out.
func (s initSystem) command(action, service string) string {
	if s.name == "systemd" {
		return "systemctl " + action + " " + service
	}
	return "service " + service + " " + action
}

// patience is a limit for a bug only: a machine that others use too may take minutes.
const patience = 10 * time.Minute

// TestBoot: the package is installed on a node, and from then on the node boots, reboots and shuts
// down by itself, under each init. A neighbour writes to the volume meanwhile. A group of clinit comes
// up after its mount and stops before it, and the neighbour has it at once. Then the node does the same
// with a lock and no volume; under sysvinit only in make soak.
func TestBoot(t *testing.T) {
	for _, system := range []initSystem{systemd, sysvinit} {
		t.Run(system.name, func(t *testing.T) {
			t.Parallel()
			n, neighbour, disk := installed(t, system)
			joinGroups(t, neighbour)
			writer := background(neighbour, "write", mountAt+"/neighbour")
			testBoot(t, system, n, neighbour)
			stop(t, neighbour, writer)
			neighbour.MustRun("clinit", "-k", "--wait")
			if system.name == systemd.name || rig.Soaking() {
				testBootLocks(t, system, n, neighbour, disk)
			}
			unharmed(t, neighbour)
			neighbour.MustRun("umount", mountAt)
			rig.Undamaged(t, neighbour, disk)
		})
	}
}

// installed returns a node that has an init and our package and is off, and a neighbour that has
// mounted their disk.
func installed(t *testing.T, system initSystem) (n, neighbour *lab.Node, disk string) {
	t.Helper()
	c, n, neighbour := installedIn(t, system)
	return n, neighbour, c.Disk(0)
}

// installedIn is installed for a test that needs the cluster.
func installedIn(t *testing.T, system initSystem, more ...lab.Option) (c *lab.Cluster, n, neighbour *lab.Node) {
	t.Helper()
	c = lab.Start(t, append([]lab.Option{lab.Nodes(2), lab.Disk("data", "128M"), lab.KeepRoot("256M"),
		lab.BootLimit(patience), lab.RunLimit(patience)}, more...)...)
	n, neighbour, disk := c.Node(0), c.Node(1), c.Disk(0)
	rig.Configure(c)
	neighbour.WriteFile("/etc/default/o2cb", []byte(settings), 0o644)
	neighbour.MustRun(rig.Tool(t, "o2cb_ctl"), "online", rig.Name)
	neighbour.MustRun("mkfs.ocfs2", "-q", "-x", "-N", "4", "--cluster-stack=o2cb", "--cluster-name="+rig.Name, disk)
	// In a guest without our package the kernel's helper is Debian's, which is as good.
	mounting := neighbour.Start(lab.Command{Args: []string{"mount", "-t", "ocfs2", disk, mountAt}})
	prepare(t, n)
	system.install(t, n)
	install(t, n, rig.Deb(t))
	fstab(c, n)
	n.MustRun("sync")
	n.PowerOff()
	if r := mounting.Wait(); r.Status != 0 {
		t.Fatalf("mount on the neighbour: %s", r.Stderr)
	}
	return c, n, neighbour
}

func testBoot(t *testing.T, system initSystem, n, neighbour *lab.Node) {
	bootUp(t, system, n)
	serves(t, system, n, neighbour)
	system.check(t, n)
	n.WriteFile("/etc/cltab", []byte(groupTable), 0o644)
	followAdvice(t, system, n)
	hasGroup(t, n)
	n.MustShell("echo O2CB_LOCK_GROUP=nogroup >>/etc/default/o2cb")

	goOff(t, n, system.reboot)
	takenOver(t, n, neighbour)
	unharmed(t, neighbour)
	saidGoodbye(t, n, neighbour)
	bootUp(t, system, n)
	serves(t, system, n, neighbour)
	hasGroup(t, n)
	n.MustShell("setpriv --reuid=nobody --regid=nogroup --clear-groups /usr/sbin/o2cb_ctl lock shop test true")

	if system.again != nil {
		system.again(t, n)
		serves(t, system, n, neighbour)
		hasGroup(t, n)
	}
	goOff(t, n, system.off)
	takenOver(t, n, neighbour)
	unharmed(t, neighbour)
	saidGoodbye(t, n, neighbour)
}

// saidGoodbye sees to it that the last that the neighbour's lock manager heard of a
// node, of which it would else find out in a minute only, is that it leaves.
func saidGoodbye(t *testing.T, n, neighbour *lab.Node) {
	t.Helper()
	number := strings.TrimPrefix(n.Name(), "node")
	heard := regexp.MustCompile("o2dlm: Node "+number+" (joins|leaves) domain").FindAllStringSubmatch(rig.Console(t, neighbour), -1)
	if len(heard) == 0 || heard[len(heard)-1][1] != "leaves" {
		t.Errorf("the neighbour last heard %q of %s", heard, n.Name())
	}
}

// bootUp turns the node on and waits until its init says that all is done.
func bootUp(t *testing.T, system initSystem, n *lab.Node) {
	t.Helper()
	began := time.Now()
	n.BootInit(system.program[0], system.program[1:]...)
	// The last round of kills of a shutdown spares the lab's agent.
	n.MustShell("mkdir -p /run/sendsigs.omit.d; echo $PPID > /run/sendsigs.omit.d/lab")
	n.MustShell(system.booted)
	t.Logf("%s: up after %v", system.name, time.Since(began).Round(time.Second/10))
}

// serves sees to it that the node is in the cluster and has the volume mounted.
func serves(t *testing.T, system initSystem, n, neighbour *lab.Node) {
	t.Helper()
	if r := n.Run("mountpoint", mountAt); r.Status != 0 {
		t.Fatalf("%s%s\n%s", r.Stdout, r.Stderr, n.Shell(system.explain).Stdout)
	}
	if r := n.MustRun("o2cb", "cluster-status", rig.Name); !strings.Contains(r.Stdout, "online") {
		t.Errorf("cluster-status says %q", r.Stdout)
	}
	fenceProcess(t, n)
	text := fmt.Sprint(time.Now().UnixNano())
	n.MustShell("echo " + text + " > " + mountAt + "/" + n.Name())
	if r := neighbour.MustRun("cat", mountAt+"/"+n.Name()); r.Stdout != text+"\n" {
		t.Errorf("the neighbour reads %q, want %q", r.Stdout, text)
	}
}

// goOff runs the command that shuts the node down and waits until it is off. Nothing
// may be left to do for a node that mounts the volume next.
func goOff(t *testing.T, n *lab.Node, command []string) {
	t.Helper()
	began := time.Now()
	rig.ShutDown(t, n, patience, command...)
	if wait := fenceDelay.FindString(rig.Console(t, n)); wait != "" {
		t.Errorf("%v: the shutdown has waited: %s", command, wait)
	}
	t.Logf("%v: off after %v", command, time.Since(began).Round(time.Second/10))
}

// trouble is what the kernel of a node says when another is found dead, and of itself.
var trouble = regexp.MustCompile(`(?i)begin replay|evicted|recovery (map|master)|fenc|error`)

// unharmed sees to it that the neighbour has found nobody dead.
func unharmed(t *testing.T, neighbour *lab.Node) {
	t.Helper()
	for line := range strings.Lines(rig.Console(t, neighbour)) {
		if trouble.MatchString(line) && !strings.Contains(line, "error -16 from destroy") { // harmless, see docs/kernel-faults.md
			t.Errorf("the neighbour's kernel says: %s", strings.TrimSpace(line))
		}
	}
}
