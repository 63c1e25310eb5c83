// SPDX-License-Identifier: Apache-2.0

package outside

import (
	"fmt"
	"strings"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	diskSize = "1025M"
	// diskOffset is where the data begins on the lab's disk. Every guest has that disk, and must not
	// find the volume on it.
	diskOffset = 1 << 20
	// mapped is the rest of the lab's disk. The device mapper can stall it, and make it fail.
	mapped = "/dev/mapper/data"
)

var failing = fmt.Sprintf("0 %d error", 1<<30/512)

// working returns the table of mapped while it has no fault.
func (r *run) working() string {
	return fmt.Sprintf("0 %d linear %s %d", 1<<30/512, r.cluster.Disk(0), diskOffset/512)
}

func loadTable(table string) string {
	return "dmsetup load data --table '" + table + "' && dmsetup resume --nolockfs --noudevsync data"
}

// disk is a way to share a disk.
type disk struct {
	name    string
	device  string     // on the nodes
	daemon  string     // the process that keeps it attached; empty for a plain disk
	fences  bool       // init switches storage fencing on
	prepare func(*run) // before the first boot
	serve   func(*run) // boots the server; nil for a plain disk
	attach  func(*run) // after the first boot; it also installs the package
}

var disks = []disk{
	{name: "plain", device: mapped, prepare: func(r *run) { mapAtBoot(r, r.nodes...) }, attach: install},
	{name: "iscsi", device: "/dev/sda", daemon: "iscsid", fences: true, prepare: nameInitiators, serve: serveISCSI, attach: attachISCSI},
	{name: "clnbd", device: "/dev/nbd0", daemon: "clnbd", fences: true, prepare: prepareNBD, serve: serveNBD, attach: attachNBD},
}

// withDisk returns the machines that have the device mapped.
func (r *run) withDisk() []*lab.Node {
	if r.store != nil {
		return []*lab.Node{r.store}
	}
	return r.nodes
}

func install(r *run) {
	if r.product.deb == "" {
		return // Pacemaker's nodes
	}
	booted.Together(r.t, r.nodes, "cd /root && DEBIAN_FRONTEND=noninteractive apt install ocfs2-tools ./o2cb_*.deb")
}

func mapAtBoot(r *run, machines ...*lab.Node) {
	booted.Together(r.t, machines, `cat >/etc/systemd/system/disk.service <<'END'
[Unit]
DefaultDependencies=no
After=systemd-udev-trigger.service
Before=sysinit.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=modprobe dm-mod
ExecStart=dmsetup create data --table "`+r.working()+`"
END
mkdir -p /etc/systemd/system/sysinit.target.wants
ln -s ../disk.service /etc/systemd/system/sysinit.target.wants/`)
}

const (
	iqn    = "iqn.2026-01.test.lab"
	portal = "/sys/kernel/config/target/iscsi/" + iqn + ":data/tpgt_1"
)

func nameInitiators(r *run) {
	booted.Together(r.t, r.nodes, "echo InitiatorName="+iqn+":$(uname -n) >/etc/iscsi/initiatorname.iscsi")
}

// serveISCSI uses the kernel's target, which needs no program and no init.
func serveISCSI(r *run) {
	r.store.Boot()
	r.store.MustShell(`set -e
modprobe -a dm-mod configfs target_core_mod target_core_iblock iscsi_target_mod
DM_DISABLE_UDEV=1 dmsetup create data --table '` + r.working() + `'
mount -t configfs none /sys/kernel/config
mkdir -p /etc/target/pr && echo /etc/target >/sys/kernel/config/target/dbroot
disk=/sys/kernel/config/target/core/iblock_0/data
mkdir -p $disk ` + portal + `
echo udev_path=` + mapped + ` >$disk/control
echo 1 >$disk/enable
echo 11111111-2222-3333-4444-555555555555 >$disk/wwn/vpd_unit_serial
cd ` + portal + `
mkdir lun/lun_0 np/0.0.0.0:3260
ln -s $disk lun/lun_0/data
echo 0 >attrib/authentication
for node in ` + strings.Join(names(r.nodes), " ") + `; do
	mkdir -p acls/` + iqn + `:$node/lun_0
	ln -s $PWD/lun/lun_0 acls/` + iqn + `:$node/lun_0/data
done
echo 1 >enable`)
}

func attachISCSI(r *run) {
	target := "iscsiadm -m node -T " + iqn + ":data -p " + r.store.Addr()
	booted.Together(r.t, r.nodes, "set -e\n"+target+" -o new\n"+target+" -o update -n node.startup -v automatic\n"+
		"systemctl start open-iscsi\nuntil [ -b /dev/sda ]; do sleep 0.5; done")
	install(r)
}

func prepareNBD(r *run) {
	mapAtBoot(r, r.store)
	r.store.MustShell("cd /etc/systemd/system && for unit in postgresql nfs-server ssh; do ln -sf /dev/null $unit.service; done")
}

func serveNBD(r *run) { booted.PowerOn(r.t, r.store, "systemd") }

func attachNBD(r *run) {
	r.store.MustShell(rig.SystemdBooted)
	var allowed []string
	for _, n := range r.nodes {
		allowed = append(allowed, n.Addr())
	}
	p := r.page("clnbd.md", "truncate -s '>200M' /srv/data.img\n", "", "/srv/data.img", mapped,
		"192.0.2.1,192.0.2.2", strings.Join(allowed, ","), "192.0.2.9", r.store.Addr())
	r.typeBlocks(p, 0, 2)
}
