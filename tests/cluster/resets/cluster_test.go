// SPDX-License-Identifier: Apache-2.0

package resets

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// cluster has a node that is going to end, and others that see it.
type cluster struct {
	*lab.Cluster
	t      *testing.T
	victim *lab.Node // runs systemd
	other  *lab.Node // and is asked about it
	known  bool      // the last node is a known connection, and not a member
}

const (
	disk    = "/dev/dm-0" // device-mapper's, over the shared disk: it can be made to fail
	mountAt = "/srv"
)

// start brings up a cluster with a mounted volume.
func start(t *testing.T, tree string, k kind, options ...lab.Option) cluster {
	t.Helper()
	began := time.Now()
	since := func(what string) { t.Logf("%v: %s", time.Since(began).Round(time.Second), what) }
	c := cluster{t: t, known: k.known}
	c.Cluster = lab.Start(t, append(options, lab.Nodes(k.nodes), lab.Disk("data", "128M"), lab.KeepRoot("256M"))...)
	c.victim, c.other = c.Node(k.victim), c.Node(1-k.victim)
	settings := fmt.Sprintf("O2CB_ENABLED=true\nO2CB_BOOTCLUSTER=%s\nO2CB_HEARTBEAT_THRESHOLD=31\nO2CB_IDLE_TIMEOUT_MS=30000\nO2CB_KEEPALIVE_DELAY_MS=2000\nO2CB_RECONNECT_DELAY_MS=2000\n%s", rig.Name, k.settings(c))
	for _, n := range c.members() {
		if n == c.victim {
			rig.Alone(n)
		}
		n.WriteFile(rig.ConfigPath, []byte(rig.ConfigOf(c.members(), 0)), 0o644)
		n.WriteFile("/etc/default/o2cb", []byte(settings), 0o644)
		n.WriteFile("/etc/cltab", []byte(k.table), 0o644)
		n.MustShell(`set -e
			rm -f /usr/sbin/o2hbmonitor /usr/sbin/o2cb /usr/sbin/o2cb_ctl
			cp -r ` + tree + `/* /
			ln -sf o2cb_ctl /usr/sbin/ocfs2_hb_ctl`)
		since(n.Name() + " has the package")
	}
	rig.Format(c.Cluster)
	c.victim.MustShell(`mkdir -p /var/log/journal
		systemctl enable o2cb-cluster o2hbmonitor
		sync`)
	c.victim.PowerOff()
	for _, n := range c.members() {
		if n != c.victim {
			n.MustShell("mkdir -p /var/log && busybox syslogd -O /var/log/messages && busybox klogd && o2cb_ctl online " + rig.Name + " && o2hbmonitor -w 33")
			rig.RemoteShell(n)
		}
	}
	since("the others are online")
	c.boot()
	since("systemd is up")
	c.join()
	since("all are members")
	if k.known || k.table != "" {
		c.victim.MustRun("systemctl", "start", "clinit")
		if k.table == groups { // the group resets the node that gets it first
			c.await(c.victim, "the group runs", `clstat web | grep -q "^web *run *DONE"`)
		}
		c.other.MustShell("setsid clinit -d >> /tmp/clinit.log 2>&1 < /dev/null & until clinit -v; do sleep 0.1; done")
	}
	return c
}

// unpack returns a folder with the files of the package that a node needs. Guests see it.
func unpack(t *testing.T) string {
	t.Helper()
	deb := rig.Deb(t)
	cache := repo.Path(".cache")
	tree, err := os.MkdirTemp(cache, "resets-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(tree) })
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", `dpkg-deb -x "$1" "$2"; rm -r "$2/usr/share/doc" "$2/usr/share/man"; chmod -R a+rX "$2"`, "sh", deb, tree)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return tree
}

// boot turns the victim on.
func (c cluster) boot() {
	c.t.Helper()
	c.victim.BootInit("/lib/systemd/systemd")
	c.victim.MustShell(rig.SystemdBooted)
	rig.RemoteShell(c.victim)
	rig.Trust(c.other, c.victim)
	rig.Trust(c.victim, c.other)
}

// addDisk is a script that makes a disk that can fail, over the shared one.
func addDisk(c *lab.Cluster) string {
	return fmt.Sprintf(`set -e
		modprobe dm-mod
		dmsetup create hb --noudevsync --table "0 $(blockdev --getsz %[1]s) linear %[1]s 0"
		! test -S /run/udev/control || udevadm settle
		dmsetup mknodes hb # mount looks for it`, c.Disk(0))
}

// join mounts the volume on all nodes.
func (c cluster) join() {
	c.t.Helper()
	members := c.members()
	mounts := make([]*lab.Process, len(members))
	for i, n := range members {
		script := "mount -t ocfs2 " + c.Disk(0) + " " + mountAt
		if n == c.victim {
			script = addDisk(c.Cluster) + "\nmount -t ocfs2 " + disk + " " + mountAt
		}
		mounts[i] = n.Start(lab.Command{Args: []string{"sh", "-ec", script}})
	}
	for i, p := range mounts {
		if r := p.Wait(); r.Status != 0 {
			c.t.Fatalf("mount on %s: %s", c.Node(i).Name(), r.Stderr)
		}
	}
	rig.Armed(c.t, c.victim)
	// It has run for long: journald has written all that.
	c.victim.MustRun("journalctl", "--sync")
}

// replace gives the victim's disk another table of device-mapper.
func (c cluster) replace(table string) {
	c.later(fmt.Sprintf(`dmsetup load hb --table "0 $(blockdev --getsz %s) %s" && dmsetup suspend --nolockfs hb && dmsetup resume hb`, c.Disk(0), table))
}

// later runs a script on the victim that does not return.
func (c cluster) later(script string) {
	c.victim.Start(lab.Command{Args: []string{"sh", "-c", script}})
}

func (c cluster) await(n *lab.Node, what, script string) {
	c.t.Helper()
	rig.Await(c.t, n, what, script, "clstat --json; tail -n 40 /var/log/messages /tmp/clinit.log; journalctl --no-pager -n 40")
}

// answer is what the test reads of an answer.
type answer struct {
	Cause   string
	Summary string
	all     string
}

// why asks a node. No answer is silence, too.
func (c cluster) why(n *lab.Node, args ...string) answer {
	c.t.Helper()
	return parse(c.t, n.Run("o2cb_ctl", append([]string{"why", "--json"}, args...)...))
}

func parse(t *testing.T, r lab.Result) answer {
	t.Helper()
	a := answer{all: r.Stdout + r.Stderr}
	if r.Status == 0 {
		if err := json.Unmarshal([]byte(r.Stdout), &a); err != nil {
			t.Fatalf("%v: %s", err, r.Stdout)
		}
	} else if strings.Contains(r.Stderr, "have logged no failure or shutdown of") {
		a.Cause = silent
	}
	return a
}

// members returns the nodes of the cluster. A known connection must not be one of them.
func (c cluster) members() []*lab.Node {
	if c.known {
		return c.Nodes()[:2]
	}
	return c.Nodes()
}
