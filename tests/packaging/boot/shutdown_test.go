// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// The kernel's last lines. A kernel that cannot switch the power off halts.
var (
	restarts  = regexp.MustCompile("reboot: Restarting system")
	powersOff = regexp.MustCompile("reboot: (Power down|.*System halted)")
)

// networkStopped is what the network's service writes to the console.
const networkStopped = "the network has stopped"

// A mounted image keeps the volume busy without a process.
const (
	makeImage  = "truncate -s 8M " + mountAt + "/image && mkfs.ext4 -q " + mountAt + "/image"
	mountImage = "modprobe loop; mount -o loop,ro " + mountAt + "/image /mnt"
)

// TestBusyShutdown shuts down the node with the lower number while its cluster is in use. The neighbour would
// lose a network split, and must notice nothing.
func TestBusyShutdown(t *testing.T) {
	forEachInit(t, func(t *testing.T, system initSystem) {
		c, n, neighbour := installedIn(t, system)
		neighbour.MustShell(makeImage)
		shutDown := func(busy string, command []string, end *regexp.Regexp) (console string) {
			t.Helper()
			bootUp(t, system, n)
			serves(t, system, n, neighbour)
			addServices(c, system, n)
			n.MustShell("set -e\n" + busy + "\necho unsynced >" + mountAt + "/last")
			before, began := len(rig.Console(t, n)), time.Now()
			rig.ShutDown(t, n, 3*time.Minute, command...)
			t.Logf("%v: off after %v", command, time.Since(began).Round(time.Second))
			if console = rig.Console(t, n)[before:]; !end.MatchString(console) || !strings.Contains(console, "the slow service has stopped") {
				t.Errorf("%v has not waited for the slow service, or has not ended with %q:\n%s", command, end, console)
			}
			prints(t, neighbour, "cat "+mountAt+"/last && rm "+mountAt+"/last", "unsynced\n")
			return console
		}

		// Outside a shutdown the same stop is only refused. After that, systemd stops the cluster through another unit.
		refusedStop := "\nRUNLEVEL=6 /etc/init.d/o2cb stop || true; " + system.command("stop", "o2cb") + " || true; mountpoint " + mountAt
		shutDown(mountImage+refusedStop, system.reboot, restarts)
		unharmed(t, neighbour)
		saidGoodbye(t, n, neighbour)
		if !rig.Soaking() {
			return
		}

		// The wait for the slow service is longer than the unit's time limit.
		shortLimit := `
			if [ -d /run/systemd/system ]; then
				o2cb_ctl why | tee /dev/stderr | grep 'could not stop its heartbeat'
				o2cb_ctl offline --force --dry-run 2>&1 | grep loop
				mkdir /run/systemd/system/o2cb-cluster.service.d
				printf '[Service]\nTimeoutStopSec=10\n' >/run/systemd/system/o2cb-cluster.service.d/short.conf
				systemctl daemon-reload
			fi
			echo 40 >/run/slow`
		shutDown(mountImage+shortLimit, system.off, powersOff)
		if console := shutDown("o2cb_ctl heartbeat start "+c.Disk(0), system.reboot, restarts); !strings.Contains(console, networkStopped) {
			t.Errorf("a heartbeat that was started by hand has shortened the shutdown:\n%s", console)
		}
		unharmed(t, neighbour)

		// The last phase cannot unmount the volume, loses the network and hangs. The neighbour recovers the node.
		stuck := `modprobe loop; losetup /dev/loop3 ` + mountAt + `/image
			setsid bash -c 'exec -a @holder sleep 1000' </dev/loop3 >/dev/null 2>&1 &
			mkdir -p /lib/systemd/system-shutdown
			for script in /lib/systemd/system-shutdown/hang /etc/init.d/umountroot; do
				printf '#!/bin/sh\n/sbin/ip link set ` + c.Interface() + ` down; exec sleep 1000\n' >$script; chmod +x $script
			done`
		shutDown(stuck, system.off, powersOff)
		rig.Await(t, neighbour, "the node is recovered", "dmesg | grep 'End replay'", "dmesg")
		neighbour.MustRun("umount", mountAt)
		rig.Undamaged(t, neighbour, c.Disk(0))
	})
}

// forEachInit runs a test under systemd, and in make soak under sysvinit too.
func forEachInit(t *testing.T, test func(*testing.T, initSystem)) {
	systems := []initSystem{systemd}
	if rig.Soaking() {
		systems = append(systems, sysvinit)
	}
	for _, system := range systems {
		t.Run(system.name, func(t *testing.T) { test(t, system) })
	}
}

// addServices adds two services to a running node. One takes the link down, in the order of ifupdown. The other has no
// relation to the cluster, and needs the seconds in /run/slow to stop.
func addServices(c *lab.Cluster, system initSystem, n *lab.Node) {
	stopNetwork := "/sbin/ip link set " + c.Interface() + " down; echo \"<2>" + networkStopped + "\" >/dev/kmsg"
	const stopSlowly = `xargs sleep </run/slow && echo "<2>the slow service has stopped" >/dev/kmsg`
	n.MustShell("echo 5 >/run/slow")
	if system.name != systemd.name {
		for name, s := range map[string]struct{ needs, stop string }{"networking": {"$local_fs", stopNetwork}, "slow": {"$remote_fs", stopSlowly}} {
			n.WriteFile("/etc/init.d/"+name, []byte("#!/bin/sh\n### BEGIN INIT INFO\n# Provides: "+name+"\n# Required-Start:\n# Required-Stop: "+s.needs+
				"\n# Default-Start:\n# Default-Stop: 0 6\n### END INIT INFO\n"+s.stop+"\n"), 0o755)
		}
		n.MustShell("insserv networking slow")
		return
	}
	const service = "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStop=/bin/sh -c "
	n.WriteFile("/run/systemd/system/slow.service", []byte(service+"'"+stopSlowly+"'\n"), 0o644)
	n.WriteFile("/run/systemd/system/networking.service", []byte(`[Unit]
DefaultDependencies=no
Wants=network.target
After=local-fs.target
Before=network.target network-online.target shutdown.target
Conflicts=shutdown.target
`+service+"'"+stopNetwork+"'\n"), 0o644)
	n.MustShell("mkdir -p /var/log/journal && journalctl --flush && systemctl start networking slow")
}

// TestShutdownEndsWait: the neighbour waits to mount a volume, because it cannot reach the only user. It mounts the
// volume when that node shuts down, but not if an administrator has unmounted it before.
func TestShutdownEndsWait(t *testing.T) {
	forEachInit(t, func(t *testing.T, system initSystem) {
		c, n, neighbour := installedIn(t, system)
		prepare(t, neighbour)
		install(t, neighbour, rig.Deb(t))
		fstab(c, neighbour)
		await := func(what, script string) {
			t.Helper()
			rig.Await(t, neighbour, what, script, "o2cb_ctl status")
		}
		split := func() {
			t.Helper()
			neighbour.MustShell("umount " + mountAt + " && rm -rf /run/o2cb/mounts") // as after a boot
			c.Cut(0, 1)
			bootUp(t, system, n)
			neighbour.MustRun("o2cb_ctl", "ocfs2-step", "start")
			await("the mount waits for the node", "o2cb_ctl status | grep 'shut the other node down'")
		}

		split()
		goOff(t, n, system.off)
		off := time.Now()
		await("the neighbour takes over", "mountpoint "+mountAt+" && ! "+lateMounts)
		t.Logf("mounted %v after the shutdown", time.Since(off).Round(time.Second))
		if rig.Soaking() {
			split()
			n.MustRun("umount", mountAt)
			goOff(t, n, system.off)
			await("the verdict is down", `o2cb_ctl status --json | grep '"verdict": *"down"'`)
			if rig.Poll(20*time.Second, time.Second, func() bool { return neighbour.Run("mountpoint", mountAt).Status == 0 }) {
				t.Fatal("a volume that was unmounted by hand is mounted")
			}
			t.Log(neighbour.Shell("o2cb_ctl status").Stdout)
			neighbour.MustShell("o2cb_ctl status | grep -m 1 -o 'mount /.*' | sh -e && mountpoint " + mountAt)
		}
		unharmed(t, neighbour)
		neighbour.MustRun("umount", mountAt)
		rig.Undamaged(t, neighbour, c.Disk(0))
	})
}

// TestShutdownWithSlowDisk: a reboot with a busy volume loses no file of a local disk that needs 80 s for its writeback.
func TestShutdownWithSlowDisk(t *testing.T) {
	rig.Soak(t)
	c, n, neighbour := installedIn(t, systemd, lab.Disk("backup", "512M"), lab.Memory("768M"))
	neighbour.MustShell(makeImage)
	disk := c.Disk(1)
	bootUp(t, systemd, n)
	serves(t, systemd, n, neighbour)
	addServices(c, systemd, n)
	n.MustShell(`set -e; ` + mountImage + `
		# The guard has to extend this limit.
		mkdir /run/systemd/system/o2cb-cluster.service.d
		printf '[Service]\nTimeoutStopSec=20\n' >/run/systemd/system/o2cb-cluster.service.d/short.conf
		systemctl daemon-reload
		modprobe -a dm-mod dm-delay; mkfs.ext4 -F -q -b 4096 -E lazy_itable_init=0 ` + disk + `
		DM_DISABLE_UDEV=1 dmsetup create slow --table "0 1048576 delay ` + disk + ` 0 0 ` + disk + ` 0 500"
		losetup --direct-io=on /dev/loop5 /dev/mapper/slow
		cd /sys/block/loop5/queue; echo none >scheduler; echo 4 >nr_requests; echo 64 >max_sectors_kb; echo 0 >wbt_lat_usec || true
		mkdir -p /backup; mount /dev/loop5 /backup
		yes | head -c 1M >/run/want; for i in $(seq 40); do cat /run/want >>/backup/file$i; done`)
	began := time.Now()
	rig.ShutDown(t, n, 6*time.Minute, systemd.reboot...)
	t.Logf("off after %v", time.Since(began).Round(time.Second))
	neighbour.MustShell("mount " + disk + " /mnt && yes | head -c 1M >/tmp/want")
	prints(t, neighbour, "for f in /mnt/file*; do cmp -s $f /tmp/want && echo; done | wc -l", "40\n")
	unharmed(t, neighbour)
}

// TestShutdownWithSlowExit: a program needs 25 s after SIGTERM to save its state on the volume. It outlives its unit, as
// the jobs of cron do.
func TestShutdownWithSlowExit(t *testing.T) {
	rig.Soak(t)
	c, n, neighbour := installedIn(t, systemd)
	bootUp(t, systemd, n)
	serves(t, systemd, n, neighbour)
	addServices(c, systemd, n)
	n.WriteFile("/usr/local/bin/job", []byte(`#!/usr/bin/perl
		$SIG{HUP} = 'IGNORE'; $SIG{TERM} = sub { $end ||= time + 25 };
		open STATE, '>state'; sleep 1 until $end && time >= $end;
		print STATE "saved\n";`), 0o755)
	n.MustShell("systemd-run -p KillMode=process sh -c '(cd " + mountAt + "; exec job) & exec sleep 9999'")
	rig.Await(t, n, "the job runs", "test -e "+mountAt+"/state", "ps axf")
	rig.ShutDown(t, n, 6*time.Minute, systemd.reboot...)
	prints(t, neighbour, "cat "+mountAt+"/state", "saved\n")
	unharmed(t, neighbour)
}
