// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"strings"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	nfsAddress = "10.9.0.100"
	serving    = `clstat nfs | grep -q "^nfs *run *DONE" && test -e /run/hanfs/nfs/served`
)

// TestNFSGuide types docs/hanfs.md on booted systems with the distribution's own packages. Beside the guide's client a
// program holds a lock and writes, while the server moves. "make soak" moves it ten times on each release, and
// cuts the power of its node in two of them.
func TestNFSGuide(t *testing.T) {
	rig.Soak(t)
	const moves = 10
	for _, root := range []string{"bookworm-systemd-servers", "trixie-systemd-servers"} {
		t.Run(root, func(t *testing.T) { typeNFSGuide(t, root, moves) })
	}
}

func typeNFSGuide(t *testing.T, root string, moves int) {
	c := booted.Machines(t, root, 3, rig.FewGenerators, lab.Names("alpha", "beta", "delta"), lab.Disk("data", "256M"))
	alpha, beta, delta := c.Node(0), c.Node(1), c.Node(2)
	servers := []*lab.Node{alpha, beta}
	booted.Install(t, servers)
	booted.Together(t, servers, "o2cb_ctl configure --no-start --heartbeat-threshold 11")
	booted.Init(t, servers, c.Disk(0))
	p := booted.Read(t, "docs/hanfs.md", map[string][]*lab.Node{"on every node": servers, "on alpha": {alpha}, "on delta": {delta}},
		"192.0.2.8", nfsAddress, "192.0.2.0/24", "10.9.0.0/24")
	if len(p.Blocks) != 5 {
		t.Fatalf("%s has %d blocks", p.Name, len(p.Blocks))
	}
	for _, b := range p.Blocks[:3] {
		p.Type(t, b)
	}
	for _, n := range servers {
		const options = " --options sync,commit=1,barrier=1 /srv/data"
		n.MustShell("findmnt --kernel" + options + " && findmnt --fstab" + options)
	}
	alpha.MustShell("clinit --wait move nfs " + alpha.Name() + " && hanfs check nfs && hanfs status nfs && hanfs clients nfs")
	booted.Await(t, alpha, serving)
	secondPackage(t, alpha, delta)
	holder := delta.StartSelf("hold", "/home/shared/work")
	holder.WaitLine("held")
	habits(t, alpha)

	// What monitor finds wrong has the package leave its node.
	alpha.MustRun("pkill", "-KILL", "-x", "nfsdcld")
	t.Logf("a dead daemon: the client waits for %s", strings.TrimPrefix(holder.WaitLine("stalled "), "stalled "))
	booted.Await(t, beta, serving)
	alpha.MustRun("clinit", "clear", "nfs")
	beta.MustRun("clinit", "--wait", "move", "nfs", alpha.Name())
	holder.WaitLine("stalled ")
	booted.Await(t, alpha, serving)

	p.Type(t, p.Blocks[3])
	t.Logf("move 1: clinit move: the client waits for %s", strings.TrimPrefix(holder.WaitLine("stalled "), "stalled "))
	booted.Await(t, beta, serving)
	here, there := beta, alpha
	for i := 2; i <= moves; i++ {
		what := "clinit move"
		if i == 2 || i == moves/2+2 {
			what = "power cut"
			here.PowerOff()
		} else {
			here.MustRun("clinit", "--wait", "move", "nfs", there.Name())
		}
		t.Logf("move %d: %s: the client waits for %s", i, what, strings.TrimPrefix(holder.WaitLine("stalled "), "stalled "))
		booted.Await(t, there, serving)
		p.Type(t, p.Blocks[4])
		delta.MustShell("flock --nonblock --conflict-exit-code 42 /home/shared/lock true; test $? = 42") // no other error
		if what == "power cut" && i < moves {
			booted.Boot(t, here, "systemd")
			booted.Await(t, there, "! clstat | grep '"+here.Name()+" is not there'")
		}
		here, there = there, here
	}
	holder.Kill(syscall.SIGTERM)
	if r := holder.Wait(); r.Status != 0 {
		t.Errorf("the client: %s%s", r.Stdout, r.Stderr)
	} else {
		t.Logf("the client kept its lock:\n%s", r.Stdout)
	}
	if r := delta.Shell("dmesg | grep -i 'lost [0-9]* locks'"); r.Status == 0 {
		t.Errorf("the client says %s", r.Stdout)
	}
	stays(t, here)
}

// secondPackage types the section of that name, mounts the package, and removes it.
func secondPackage(t *testing.T, n, client *lab.Node) {
	t.Helper()
	lines, err := guide.Section("docs/hanfs.md", "A second package")
	if err != nil {
		t.Fatal(err)
	}
	names := strings.NewReplacer("192.0.2.7", "10.9.0.101", "192.0.2.0", "10.9.0.0")
	booted.Together(t, []*lab.Node{n}, "set -e\n"+names.Replace(strings.Join(lines, "\n")))
	client.MustShell("mount -t nfs4 10.9.0.101:/ /mnt && touch /mnt/second && umount /mnt")
	n.MustShell("ls /srv/data/work/second && clinit remove work")
}

// stays: a package of which something is left keeps its node, and says so.
func stays(t *testing.T, n *lab.Node) {
	t.Helper()
	n.MustShell("mount --bind /bin/false $(readlink -f $(command -v ip))")
	n.MustRun("clinit", "drain")
	booted.Await(t, n, `clstat nfs | grep -q STUCK && journalctl -b | grep -q "no other node may serve it (still active: the address `+nfsAddress+`"`)
	n.MustShell("umount $(readlink -f $(command -v ip)) && clinit clear nfs")
	booted.Await(t, n, "test ! -e /run/hanfs/nfs")
}

// habits types what people type who know NFS, on the node that serves the package. The client notices none of it.
func habits(t *testing.T, n *lab.Node) {
	t.Helper()
	state := "cat /run/hanfs/nfs/nfsdcld /run/hanfs/nfs/rpc.mountd; cat /proc/fs/nfsd/threads; pgrep -x 'nfsdcld|rpc.mountd'"
	before := n.MustShell(state).Stdout
	for _, command := range []string{"systemctl restart nfs-server", "systemctl start nfs-kernel-server", "service nfs-kernel-server restart"} {
		if r := n.Shell(command); r.Status == 0 || !strings.Contains(r.Stderr, "Assertion failed") {
			t.Errorf("%s: status %d: %s%s", command, r.Status, r.Stdout, r.Stderr)
		}
	}
	n.Shell("systemctl start nfsdcld nfs-mountd")
	n.MustShell("exportfs -r; systemctl restart proc-fs-nfsd.mount") // so does an upgrade of nfs-common
	n.MustShell("export DEBIAN_FRONTEND=noninteractive; apt-get install --reinstall nfs-kernel-server nfs-common")
	if after := n.MustShell(state).Stdout; after != before {
		t.Errorf("the package's server was\n%s\nand is\n%s", before, after)
	}
	n.MustShell("exportfs -s | grep /srv/data/home")
}
