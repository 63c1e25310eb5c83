// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// unequal is two nodes that were set up by hand. Scripts call the disks DATA, OTHER and SPARE. The first two have volumes.
type unequal struct {
	*testing.T
	*lab.Cluster
	right, wrong *lab.Node
}

const (
	ordersTable = ":::service:orders\norders:main::respawn:echo $(hostname) >>/data/orders; exec sleep 7777\n"
	ordersRuns  = "pgrep -fx 'sleep 7777'"
	isHealthy   = "o2cb_ctl status | grep ^healthy"
	dataLine    = "DATA /data ocfs2 barrier=1"
	otherLine   = "OTHER /other ocfs2 barrier=1"
	makeVolume  = "mkfs.ocfs2 -q -x -N 2 --cluster-stack=o2cb --cluster-name=" + rig.Name + " "
	copyData    = "dd if=DATA of=SPARE bs=1M iflag=direct oflag=direct"
)

func bootUnequal(t *testing.T, options ...lab.Option) unequal {
	c := lab.Start(t, append(options, lab.Nodes(2), lab.Disk("data", "64M"), lab.Disk("other", "64M"), lab.Disk("spare", "64M"),
		lab.BootLimit(patience), lab.RunLimit(patience))...)
	rig.Load(t, c)
	for _, n := range c.Nodes() {
		rig.Install(t, n, "clinit", "clstat", "ocfs2_hb_ctl", "o2cb")
	}
	return unequal{t, c, c.Node(0), c.Node(1)}
}

func newUnequal(t *testing.T, options ...lab.Option) unequal {
	u := bootUnequal(t, options...)
	rig.OnlineWithDefaults(t, u.Cluster)
	u.run(u.right, makeVolume+"DATA; "+makeVolume+"OTHER")
	return u
}

func (u unequal) run(n *lab.Node, script string) {
	u.Helper()
	n.MustShell("set -e; " + strings.NewReplacer("DATA", u.Disk(0), "OTHER", u.Disk(1), "SPARE", u.Disk(2)).Replace(script))
}

// mount puts lines into fstab, in place of those for the same mount points, and mounts them.
func (u unequal) mount(n *lab.Node, lines ...string) {
	u.Helper()
	for _, line := range lines {
		u.run(n, "set -- "+line+`; mkdir -p $2; ! mountpoint -q $2 || umount $2
			touch /etc/fstab; sed -i "\\| $2 |d" /etc/fstab; echo "$*" >>/etc/fstab; mount $2`)
	}
}

func (u unequal) startClinit(n *lab.Node, table string) {
	n.WriteFile("/etc/cltab", []byte(table), 0o644)
	daemon(n)
}

// serve starts the service on the right node, and then clinit on the other one.
func (u unequal) serve(table string) {
	u.Helper()
	u.startClinit(u.right, table)
	await(u.T, u.right, ordersRuns)
	u.startClinit(u.wrong, table)
}

// expectProblem waits until the verdicts of both nodes have a problem.
func (u unequal) expectProblem(pattern string) {
	u.Helper()
	u.wrong.Shell("o2cb_ctl status") // it publishes the mounts
	for _, n := range u.Nodes() {
		rig.AwaitProblem(u.T, n, pattern)
	}
	u.Log(u.right.Shell("o2cb_ctl status").Stdout)
}

func (u unequal) expectHealthy() {
	u.Helper()
	u.wrong.Shell("o2cb_ctl status")
	for _, n := range u.Nodes() {
		rig.Await(u.T, n, "the verdict is healthy", isHealthy, "o2cb_ctl status")
	}
}

// TestSwappedDisks: two disks have swapped their names on one node. That node does not take the service, although it is
// preferred, and not even when the owner has left.
func TestSwappedDisks(t *testing.T) {
	u := newUnequal(t)
	u.mount(u.right, dataLine, otherLine)
	u.mount(u.wrong, "OTHER /data ocfs2 barrier=1", "DATA /other ocfs2 barrier=1")
	u.expectProblem("^/data is another volume")

	const preferring = ordersTable + ":::prefer:orders=node1\n:::failback:orders=yes\n"
	u.startClinit(u.right, ordersTable) // with the preference, it would wait a minute for node1
	await(t, u.right, ordersRuns)
	u.right.WriteFile("/etc/cltab", []byte(preferring), 0o644)
	u.right.MustRun("clinit")
	u.startClinit(u.wrong, preferring)
	u.expectProblem("orders has no standby: /data is volume .* on node1, but volume .* on node0")
	u.right.MustShell("! clinit drain --safe && " + ordersRuns + " && clinit -k --wait")
	await(t, u.wrong, "clstat | grep 'clinit clear orders'")
	u.wrong.MustShell("test ! -e /data/orders")

	u.wrong.MustShell("umount /data /other")
	u.mount(u.wrong, dataLine, otherLine)
	await(t, u.wrong, ordersRuns)
	daemon(u.right)
	u.expectHealthy()
	u.right.MustShell(`cat /data/orders; test "$(xargs </data/orders)" = 'node0 node1' && test ! -e /other/orders`)
}

// TestSwappedDisksGlobal: with a global heartbeat, no region has the UUID of these volumes.
func TestSwappedDisksGlobal(t *testing.T) {
	rig.Soak(t)
	u := bootUnequal(t)
	rig.Configure(u.Cluster)
	u.run(u.right, "for disk in DATA OTHER SPARE; do "+makeVolume+"--global-heartbeat $disk; done")
	for _, n := range u.Nodes() {
		u.run(n, "c="+rig.Name+"; o2cb add-heartbeat $c SPARE; o2cb heartbeat-mode $c global; o2cb_ctl online $c")
	}
	u.mount(u.right, dataLine)
	u.mount(u.wrong, "OTHER /data ocfs2 barrier=1")
	u.serve(ordersTable)
	u.expectProblem("orders has no standby: /data is volume")
	u.right.MustShell("clinit -k --wait")
	await(t, u.wrong, "clstat | grep 'clinit clear orders'")
	u.wrong.MustShell("test ! -e /data/orders && clinit clear orders")
	await(t, u.wrong, ordersRuns)
}

// TestOwnVolumeFirst: a node mounts a volume of its own before the common one. Its clinit joins only after that.
func TestOwnVolumeFirst(t *testing.T) {
	u := newUnequal(t)
	u.mount(u.right, dataLine)
	u.mount(u.wrong, otherLine)
	u.serve(ordersTable)
	await(t, u.wrong, "grep 'clinit runs on node0' /tmp/clinit.log || test -d /dlm/clinit")
	u.wrong.MustShell("test ! -d /dlm/clinit")
	rig.AwaitProblem(t, u.wrong, "clinit runs on node0")
	t.Log(u.wrong.Shell("o2cb_ctl status").Stdout)
	u.mount(u.wrong, dataLine)
	u.expectHealthy()
	rig.Together(t, u.Nodes(), neverSplit+" && ! grep node1 /data/orders")
}

// TestUnequalMounts puts other things behind the path of a volume, first without clinit and then with it.
func TestUnequalMounts(t *testing.T) {
	rig.Soak(t)
	u := newUnequal(t)
	const bindLine = "/other/a /app none bind"
	for _, n := range u.Nodes() {
		u.mount(n, dataLine, otherLine)
		n.MustShell("mkdir -p /other/a /other/b /other/$(hostname)")
		u.mount(n, bindLine, "/other/$(hostname) /logs none bind") // the second one is meant to differ
	}
	u.run(u.wrong, "mkfs.ext4 -q SPARE")
	u.expectHealthy()
	u.mount(u.wrong, "/other/b /app none bind")
	u.expectProblem("^/app is another folder")
	u.run(u.wrong, "mount -o remount,ro /data")
	rig.AwaitProblem(t, u.wrong, "^/data .* is mounted read-only")
	u.run(u.wrong, "umount /data; mount -t ext4 SPARE /data")
	rig.AwaitProblem(t, u.wrong, "^/data .* is in fstab, but is not mounted")
	u.right.MustShell("! o2cb_ctl status | grep 'same UUID'")

	u.serve(ordersTable + ":::service:db\ndb:volume:test:test:mountpoint -q /data\ndb:main::respawn:sleep 8888\n")
	const local = "no standby: /data is a local ext4 file system on node1"
	u.expectProblem("db.* " + local)
	u.mount(u.wrong, dataLine)
	u.expectProblem("^orders has no standby: /app is the folder /b ")
	u.run(u.wrong, "sed -i /app/d /etc/fstab; umount /app")
	u.expectProblem("^orders has no standby: /app is not mounted on node1")
	u.mount(u.wrong, bindLine, dataLine+",ro")
	u.expectProblem("have no standby: /data is read-only on node1")
	u.run(u.wrong, "sed -i /data/d /etc/fstab; umount /data")
	u.expectProblem("have no standby: /data is not mounted on node1")
	u.mount(u.wrong, "SPARE /data ext4 defaults")
	u.expectProblem("db.* " + local)
	u.mount(u.wrong, dataLine)
	u.expectHealthy()
}

// TestCopiedDisk: the only disk of a node is a copy of the shared one.
func TestCopiedDisk(t *testing.T) {
	rig.Soak(t)
	u := newUnequal(t)
	u.run(u.right, copyData)
	u.mount(u.right, dataLine)
	u.mount(u.wrong, "SPARE /data ocfs2 barrier=1")
	u.expectProblem("has no heartbeat: .* or a copy")
	u.serve(ordersTable)
	rig.AwaitProblem(t, u.wrong, "clinit runs on node0, which writes no heartbeats to this node.s disks")
	u.wrong.MustShell("test ! -e /data/orders")
	u.mount(u.wrong, dataLine)
	u.expectHealthy()
}

// mountSnapshot lets the nodes share one volume. One of them has a snapshot in place of the other volume.
func (u unequal) mountSnapshot() {
	u.Helper()
	u.mount(u.right, dataLine, otherLine)
	u.run(u.right, "sync; "+copyData)
	u.mount(u.wrong, otherLine, "SPARE /data ocfs2 barrier=1")
}

// TestSnapshotInVerdict: the verdict names a mounted snapshot without clinit.
func TestSnapshotInVerdict(t *testing.T) {
	rig.Soak(t)
	u := newUnequal(t)
	u.mountSnapshot()
	u.wrong.Shell("o2cb_ctl status")
	rig.AwaitProblem(t, u.right, "^/data is another disk with the same UUID on node1")
	u.mount(u.wrong, dataLine)
	u.expectHealthy()
}

// TestSnapshotIsNoStandby: clinit finds it too.
func TestSnapshotIsNoStandby(t *testing.T) {
	rig.Soak(t) // only the slow stock kernel has debugfs
	u := newUnequal(t, lab.QEMU())
	u.mountSnapshot()
	u.serve(ordersTable)
	u.expectProblem("orders has no standby: .* two disks with the same UUID")
}
