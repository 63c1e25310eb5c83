// SPDX-License-Identifier: Apache-2.0

package confined

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// postgresUnit starts the server as Red Hat's unit does. Debian's wrapper would leave it unconfined.
const postgresUnit = `cat >/etc/systemd/system/pg.service <<END
[Service]
Type=notify
User=postgres
ExecStart=/usr/lib/postgresql/15/bin/postgres -D /srv/data/postgresql
KillMode=mixed
KillSignal=SIGINT
END
`

// serveDisk makes an iSCSI target of the device $DISK.
const serveDisk = `set -e; modprobe -a configfs target_core_iblock iscsi_target_mod; mount -t configfs none /sys/kernel/config
	cd /sys/kernel/config/target; mkdir -p /etc/target/pr; echo /etc/target >dbroot
	store=$PWD/core/iblock_0/data; mkdir -p $store iscsi/iqn.2026-01.test.lab:data/tpgt_1
	echo udev_path=$DISK >$store/control; echo 1 >$store/enable; echo 11111111-2222-3333-4444-555555555555 >$store/wwn/vpd_unit_serial
	cd iscsi/*/tpgt_1; mkdir lun/lun_0 np/0.0.0.0:3260; ln -s $store lun/lun_0/disk; echo 0 >attrib/authentication
	for acl in acls/iqn.2026-01.test.lab:alpha acls/iqn.2026-01.test.lab:beta; do mkdir -p $acl/lun_0; ln -s $PWD/lun/lun_0 $acl/lun_0/disk; done
	echo 1 >enable`

// TestServicesFailover runs PostgreSQL and an NFS server on an iSCSI disk with storage fencing, with Red Hat's policy.
// The third node is the target and the NFS client.
func TestServicesFailover(t *testing.T) {
	rig.Soak(t)
	s := start(t, redHatRoot(t), install+postgresUnit+"echo InitiatorName=iqn.2026-01.test.lab:$HOSTNAME >/etc/iscsi/initiatorname.iscsi", lab.Nodes(3))
	third := s.lab.Node(2)
	// With an offset, the nodes do not see a second copy of the volume on the lab's disk.
	third.MustShell("modprobe loop; DISK=$(losetup --find --show --offset 1M " + s.lab.Disk(0) + "); " + serveDisk)
	s.runOnBoth(`modprobe -a iscsi_tcp sd_mod; iscsid </dev/null >/dev/null 2>&1
		target='-m node -T iqn.2026-01.test.lab:data -p 10.9.0.3'; iscsiadm $target -o new; iscsiadm $target --login; udevadm wait /dev/sda`)
	s.want(s.alpha, "DISK=/dev/sda; "+initCluster+" --storage-fencing; o2cb_ctl fence", 0, `\bprotected`)

	s.runOnBoth(`sed -i 's/_netdev/&,sync,commit=1/' /etc/fstab; systemctl daemon-reload`)
	s.want(s.alpha, `cd /; runuser -u postgres -- /usr/lib/postgresql/15/bin/initdb -N -D /var/lib/postgresql/data >/dev/null
		cp -a /var/lib/postgresql/data /srv/data/postgresql; sync
		clinit add db --unit pg --prefer alpha,beta --check 'pg_isready -q'
		runuser -u postgres -- psql -c "create table greetings as select 'still here'"
		ps -o label= -C postgres`, 0, ":postgresql_t:")

	s.runOnBoth("mount -o remount,sync,commit=1 /srv/data")
	s.want(s.alpha, `mkdir -m 777 /srv/data/home
		o2cb_ctl hanfs sample --address 10.9.0.8 --export '/srv/data/home 10.9.0.0/24(rw,fsid=0)' >/etc/hanfs/nfs.conf
		clinit add nfs --nfs --prefer alpha,beta`, 0, "nfs runs on alpha")
	third.MustShell("timeout 300 sh -ec 'mount -t nfs4 -o hard 10.9.0.8:/ /mnt; echo before >/mnt/file'")
	// A client that has lost its lock gets an error at the next write.
	writer := third.Start(lab.Command{Args: []string{"sh", "-ec", `exec 9>>/mnt/file; flock 9; touch /tmp/locked
		until [ -e /tmp/cut ]; do sleep 1; done; echo after >&9; sync /mnt/file`}})
	rig.Await(t, third, "the lock", "test -e /tmp/locked", "dmesg")
	s.await(s.alpha, healthy)

	s.alpha.PowerOff()
	third.MustRun("touch", "/tmp/cut")
	s.await(s.beta, "runuser -u postgres -- psql -c 'table greetings' | grep 'still here'")
	s.want(s.beta, "journalctl -q -o cat -u o2cb-fence", 0, "fenced node alpha: it cannot write to sda")
	if r := writer.Wait(); r.Status != 0 {
		t.Errorf("the NFS client: %+v", r)
	}
	s.want(s.beta, "cat /srv/data/home/file", 0, "^before\nafter\n$")
}

// TestNetworkDisk: with Debian's stock kernel, a confined nginx reads from a volume on clnbd. Before Linux 6.18, the driver
// sends some requests in the name of the process that reads.
func TestNetworkDisk(t *testing.T) {
	rig.Soak(t)
	s := start(t, redHatRoot(t), install, lab.QEMU(), lab.SELinux())
	s.run(s.beta, `[ $(getenforce) = Enforcing ]; (umask 077; truncate -s 200M /srv/data.img)
		echo 'server data 10809 /srv/data.img --allow 10.9.0.1' >/etc/clnbd.conf; systemctl enable --now clnbd`)
	s.run(s.alpha, `[ $(getenforce) = Enforcing ]; echo 'client data /dev/nbd0 10.9.0.2 10809' >/etc/clnbd.conf; systemctl enable --now clnbd
		o2cb_ctl init web alpha --yes --disk /dev/nbd0 --erase /dev/nbd0
		cp -a /var/www/html /srv/data/www; head -c 4M /dev/urandom >/root/large; cp /root/large /srv/data/www`)
	s.want(s.alpha, "systemctl start nginx; ps -o label= -C nginx", 0, ":httpd_t:")
	s.run(s.alpha, `for scheduler in $(tr -d '[]' </sys/block/nbd0/queue/scheduler); do
			echo $scheduler >/sys/block/nbd0/queue/scheduler; sync; echo 3 >/proc/sys/vm/drop_caches
			curl -sS -m 120 localhost/large | cmp - /root/large
		done`)
	s.want(s.alpha, "dmesg | grep 'nbd0.*result -13'", 1, "")
}
