// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const iqn = "iqn.2026-01.test.lab"

const runsHere = "pgrep -f 'sleep [9]9999'"

// TestSplitThenShutdown: the loser of a network split takes the service over when the winner is shut down.
func TestSplitThenShutdown(t *testing.T) {
	rig.Soak(t)
	c, alpha, beta := onISCSI(t)
	beta.ExpectOff()
	c.Cut(0, 1)
	select {
	case <-beta.Off():
	case <-time.After(patience):
		t.Fatal("beta has survived the split")
	}
	booted.PowerOn(t, beta, systemd.name)
	awaitTimed(t, beta, "the mount waits", "o2cb_ctl status | grep 'shut the other node down'")
	goOff(t, alpha, systemd.off)
	awaitTimed(t, beta, "the service runs", runsHere)
	c.Heal()
	bootUp(t, systemd, alpha)
	awaitTimed(t, alpha, "the cluster is healthy", "o2cb_ctl status --check")
}

// TestLateStorage: the service returns after a power cut from which the target returns ten minutes late. For that
// boot, beta has sysvinit.
func TestLateStorage(t *testing.T) {
	rig.Soak(t)
	c, alpha, beta := onISCSI(t)
	both := []*lab.Node{alpha, beta}
	alpha.PowerOff()
	beta.PowerOff()
	beta.Boot()
	sysvinit.install(t, beta)
	beta.MustShell("rm -f /etc/rc?.d/S*postgresql /etc/rc?.d/S*nfs* /etc/rc?.d/S*nbd*; update-rc.d iscsid enable && update-rc.d open-iscsi enable && sync")
	beta.PowerOff()
	c.Cut(0, 2)
	c.Cut(1, 2)
	targetReturns := time.After(10 * time.Minute)
	booted.PowerOn(t, alpha, systemd.name)
	bootUp(t, sysvinit, beta)
	for _, n := range both {
		awaitTimed(t, n, "the mount waits", "o2cb_ctl status | grep 'fix: check the storage'")
	}
	<-targetReturns
	c.Heal()
	for _, n := range both {
		awaitTimed(t, n, "the volume is mounted", "mountpoint /srv/data")
	}
	awaitTimed(t, alpha, "the service runs", runsHere)

	// A node that only takes locks has no late mount, so the start of its cluster has to repeat the login.
	alpha.MustShell(`set -e
		: >/etc/fstab; echo /dev/sda >/etc/ocfs2/heartbeats
		iscsiadm -m node -T ` + iqn + `:data -o update -n node.session.initial_login_retry_max -v 1`)
	goOff(t, alpha, systemd.off)
	c.Cut(0, 2)
	booted.PowerOn(t, alpha, systemd.name)
	awaitTimed(t, alpha, "the start has failed", "systemctl is-active o2cb-cluster-retry")
	c.Heal()
	awaitTimed(t, alpha, "the heartbeat runs", "systemctl is-active o2cb-cluster && o2cb_ctl heartbeat status | grep sda")
}

// TestSecondTarget: after a power cut the volume's target is late, and another one is on time. The session of that one
// makes open-iscsi.service succeed. To save time, a login gives up after 15 s.
func TestSecondTarget(t *testing.T) {
	rig.Soak(t)
	for _, unit := range []string{"open-iscsi", "iscsi"} { // Oracle Linux has only the second name
		t.Run(unit, func(t *testing.T) { testSecondTarget(t, unit) })
	}
}

func testSecondTarget(t *testing.T, unit string) {
	c := lab.Start(t, lab.Nodes(2), lab.Names("alpha", "target"), lab.Userland(booted.Root(t, "bookworm-systemd-installed")),
		lab.Memory("512M"), lab.Disk("data", "1025M"), lab.KeepRoot("768M"), lab.BootLimit(patience), lab.RunLimit(patience))
	alpha, target := c.Node(0), c.Node(1)
	serveISCSI(target, c.Disk(0))
	initOnISCSI(t, c.Nodes()[:1], target)
	alpha.MustShell(`set -e; systemctl --no-reload disable open-iscsi
		sed /^Alias=/d /lib/systemd/system/open-iscsi.service >/etc/systemd/system/` + unit + `.service
		rm /lib/systemd/system/open-iscsi.service /etc/init.d/open-iscsi; systemctl --no-reload enable ` + unit)
	const portal = "10.9.0.103"
	target.MustShell(`set -e; ip address add ` + portal + `/16 dev ` + c.Interface() + `
		cd /sys/kernel/config/target; group=iscsi/` + iqn + `:backup/tpgt_1; mkdir -p $group; cd $group
		mkdir np/0.0.0.0:3260 acls/` + iqn + `:alpha; echo 0 >attrib/authentication; echo 1 >enable`)
	record := "iscsiadm -m node -T " + iqn + ":backup -p " + portal
	alpha.MustShell("set -e\n" + record + " -o new\n" + record + ` -o update -n node.startup -v automatic
		iscsiadm -m node -T ` + iqn + `:data -o update -n node.session.initial_login_retry_max -v 1; sync`)
	bootBeforeTarget := func() {
		t.Helper()
		address := target.Addr() + "/24 dev " + c.Interface()
		goOff(t, alpha, systemd.off)
		target.MustShell("ip address del " + address)
		booted.PowerOn(t, alpha, systemd.name)
		awaitTimed(t, alpha, "the unit hides the failed login", "systemctl is-active "+unit+" && ! iscsiadm -m session | grep :data")
		target.MustShell("ip address add " + address)
	}
	bootBeforeTarget()
	awaitTimed(t, alpha, "the service runs", "mountpoint /srv/data && "+runsHere)

	// Without a late mount, the start of the cluster has to repeat the login.
	alpha.MustShell(": >/etc/fstab; echo /dev/sda >/etc/ocfs2/heartbeats")
	bootBeforeTarget()
	awaitTimed(t, alpha, "the heartbeat runs", "systemctl is-active o2cb-cluster && o2cb_ctl heartbeat status | grep sda")
}

// onISCSI returns the cluster that "o2cb_ctl init" and "clinit add" make on an iSCSI disk, with Debian's settings for open-iscsi.
func onISCSI(t *testing.T) (c *lab.Cluster, alpha, beta *lab.Node) {
	c = lab.Start(t, lab.Nodes(3), lab.Names("alpha", "beta", "target"), lab.Userland(booted.Root(t, "bookworm-systemd-installed")),
		lab.Memory("512M"), lab.Disk("data", "1025M"), lab.KeepRoot("768M"), lab.BootLimit(patience), lab.RunLimit(patience))
	serveISCSI(c.Node(2), c.Disk(0))
	initOnISCSI(t, c.Nodes()[:2], c.Node(2))
	return c, c.Node(0), c.Node(1)
}

func awaitTimed(t *testing.T, n *lab.Node, what, script string) {
	t.Helper()
	began := time.Now()
	rig.Await(t, n, what, script, "o2cb_ctl status; iscsiadm -m session; ps axf; journalctl --no-pager -b -n 60")
	t.Logf("%s: %s after %v", n.Name(), what, time.Since(began).Round(time.Second))
}

func serveISCSI(target *lab.Node, disk string) {
	target.MustShell(`set -e
		modprobe -a dm-mod configfs target_core_mod target_core_iblock iscsi_target_mod
		# The offset hides the volume from the nodes, which see the lab's disk too.
		DM_DISABLE_UDEV=1 dmsetup create data --table '0 2097152 linear ` + disk + ` 2048'
		mount -t configfs none /sys/kernel/config; cd /sys/kernel/config/target
		mkdir -p /etc/target/pr; echo /etc/target >dbroot
		disk=$PWD/core/iblock_0/data group=iscsi/` + iqn + `:data/tpgt_1; mkdir -p $disk $group; cd $group
		echo udev_path=/dev/mapper/data >$disk/control; echo 1 >$disk/enable
		echo 11111111-2222-3333-4444-555555555555 >$disk/wwn/vpd_unit_serial
		mkdir lun/lun_0 np/0.0.0.0:3260; ln -s $disk lun/lun_0/data; echo 0 >attrib/authentication
		for node in alpha beta; do acl=acls/` + iqn + `:$node/lun_0; mkdir -p $acl; ln -s $PWD/lun/lun_0 $acl/data; done
		echo 1 >enable`)
}

// initOnISCSI boots the nodes with systemd, and makes a cluster with one service on the target's disk.
func initOnISCSI(t *testing.T, nodes []*lab.Node, target *lab.Node) {
	booted.Together(t, nodes, "set -e\n"+booted.Inits[systemd.name].Prepare+"\n"+rig.FewGenerators+`
		for unit in nfs-blkmap rpc-statd-notify e2scrub_reap nfs-server postgresql postgresql@ rpcbind nbd-server; do ln -sf /dev/null $unit.service; done
		rm -f /var/lib/apt/lists/*_* /var/cache/apt/*.bin
		echo InitiatorName=`+iqn+`:$(uname -n) >/etc/iscsi/initiatorname.iscsi; sync`)
	inParallel(nodes, func(n *lab.Node) {
		n.PowerOff()
		bootUp(t, systemd, n)
		n.Push(rig.Deb(t), "/root/o2cb_test.deb")
	})
	record := "iscsiadm -m node -T " + iqn + ":data -p " + target.Addr()
	booted.Together(t, nodes, "set -e\n"+record+" -o new\n"+record+` -o update -n node.startup -v automatic
		systemctl start open-iscsi
		until [ -b /dev/sda ]; do sleep 0.5; done`)
	booted.Install(t, nodes)
	booted.Init(t, nodes, "/dev/sda")
	nodes[0].MustShell("clinit add site --command '/bin/sleep 99999'")
	booted.Together(t, nodes, "sync")
}
