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

// These scripts are the days of a user who wants only a shared file system. docs/performance.md has their times.

// TestPlainTools: a logical volume, its backup, an image, and the verbs of the two services.
func TestPlainTools(t *testing.T) {
	playTwins(t, 1, 2, func(w *twin) {
		a := w.a
		w.cut(a)
		w.boot(a)
		w.do(a, `modprobe -a dm-mod loop && lvm vgcreate vg ${D[0]} && lvm lvcreate -y -L 48M -n lv vg && format /dev/vg/lv`)
		w.event("mount, alone", a, "mount /dev/vg/lv /v0")

		w.do(a, "mkdir /v0/www && echo saved >/v0/www/file && copy /dev/vg/lv ${D[1]}")
		clone := "tunefs.ocfs2 --cloned-volume ${D[1]}"
		if w.ours {
			clone = w.advice(a, "! mount ${D[1]} /v1", `second path .* type: (.*)`)
		}
		w.do(a, "yes | "+clone)
		w.event("mount a fresh snapshot", a, "timeout 45 mount ${D[1]} /v1 && grep saved /v1/www/file")
		w.event("umount, and lvchange -an", a, "umount /v1 /v0 && [ $(dmsetup info -c --noheadings -o open vg-lv) = 0 ] && lvm lvchange -an vg/lv")

		w.do(a, "copy ${D[1]} /root/image")
		image := "-o loop /root/image"
		if w.ours {
			image = "$(" + w.advice(a, "! mount "+image+" /v2", `prints: (.*) FILE`) + " /root/image)"
		}
		w.event("mount an image", a, "mount "+image+" /v2 && grep saved /v2/www/file")

		w.do(a, "umount /v2 && fstab 1 && echo '/v1/www /v9 none bind,_netdev 0 0' >>/etc/fstab && unit 0 && systemctl daemon-reload && mount -a")
		w.event("restart ocfs2, with a bind mount", a, "systemctl restart ocfs2 && grep saved /v9/file")
		if w.ours { // the volume of the unit file is not mounted
			w.advice(a, "echo '/v0 /v1/www none bind,_netdev 0 0' >>/etc/fstab && /etc/init.d/ocfs2 start && ! mountpoint /v1/www", "it needs (/v0), which is not mounted")
		}
		w.event("stop ocfs2", a, "systemctl stop ocfs2")
		w.event("stop o2cb", a, "systemctl stop o2cb")
		w.event("start o2cb", a, "systemctl start o2cb")
		if w.ours {
			w.followTimeoutAdvice(a)
		}
	})
}

// advice returns the group of a pattern in the output of a script.
func (w *twin) advice(n *lab.Node, script, pattern string) string {
	w.Helper()
	out := w.do(n, script)
	found := regexp.MustCompile(pattern).FindStringSubmatch(out)
	if found == nil {
		w.Fatalf("%s prints %s, want %s", script, out, pattern)
	}
	return found[1]
}

// followTimeoutAdvice: a unit file gets our timeout, unless it has its own.
func (w *twin) followTimeoutAdvice(n *lab.Node) {
	const file, show = "/etc/systemd/system/v0.mount", "systemctl show --value -p TimeoutUSec v0.mount v1.mount | xargs"
	prints(w.T, n, show, "5min 5min\n")
	w.do(n, "sed -i s/THRESHOLD=31/THRESHOLD=151/ /etc/default/o2cb && sed -i '/^Type/a TimeoutSec=30' "+file+" && systemctl daemon-reload")
	prints(w.T, n, show+"; systemctl show --value -p TimeoutStartUSec o2cb-volumes", "30s 17min\n17min\n")
	setting := w.advice(n, "o2cb_ctl doctor --json || true", "in "+file+`, write (\S+), and type: systemctl daemon-reload`)
	w.do(n, "sed -i s/^TimeoutSec.*/"+setting+"/ "+file+" && systemctl daemon-reload && ! o2cb_ctl doctor --json | grep mount-timeout-short")
	prints(w.T, n, show, "17min 17min\n")
}

// TestPlainBoots: ordinary boots and mounts beside a live node.
func TestPlainBoots(t *testing.T) {
	rig.Soak(t)
	playTwins(t, 2, 8, func(w *twin) {
		a, b := w.a, w.b
		w.eightVolumes("{0..7}")
		w.timedBoot("both nodes boot, eight volumes", 8, a, b)
		w.Log("idle: ", w.do(b, "sleep 10; idle"))
		w.timedShutdown("shutdown, eight volumes", b)
		w.timedBoot("boot, eight volumes", 8, b)
		w.Log(w.do(b, "! dmesg | grep 'o2cb: waiting' && systemd-analyze blame | head -n 14"))
		w.stopAndStart(b)
		w.do(b, `fstab 0; echo "${D[1]} /v1 ocfs2 _netdev,noauto,x-systemd.automount 0 0" >>/etc/fstab
			systemd-run -q -p DefaultDependencies=no sh -c 'cd /v0; exec sleep 999'`)
		w.timedShutdown("shutdown with a busy volume", b)
		w.timedBoot("boot, one volume", 1, b)
		w.event("first use of an automount", b, "ls /v1/lost+found")
		w.do(b, "systemctl stop v1.automount v1.mount; fstab {0..7}")
		for i := range 3 {
			w.event("umount", b, "umount /v0")
			time.Sleep(4*time.Second + time.Duration(i)*700*time.Millisecond) // another phase of the heartbeats
			w.event("mount beside a live node", b, "mount /v0")
		}
		w.do(b, "copy ${D[0]} /root/image; modprobe loop; losetup --direct-io=on /dev/loop0 /root/image; yes | tunefs.ocfs2 --cloned-volume /dev/loop0")
		if out := w.event("mount a fresh snapshot beside a live node", b, "mount /dev/loop0 /v9"); strings.Contains(out, "confirm-off") {
			w.Errorf("the advice is for a connected node: %s", out)
		}
		w.event("mount -a, seven more volumes", b, "mount -a")
	})
}

// TestPlainStockKernel measures unmounts with Debian's kernel. Unlike User Mode Linux it has debugfs, so
// an unmount need not watch the disks. alpha runs without an init, because the emulator is slow.
func TestPlainStockKernel(t *testing.T) {
	rig.Soak(t)
	playTwins(t, 2, 8, func(w *twin) { w.unmounts("true") }, withStockKernel)
}

// TestPlainOpenFiles: the same with as many open files as a server has. An unmount must not read them all.
func TestPlainOpenFiles(t *testing.T) {
	rig.Soak(t)
	playTwins(t, 2, 8, func(w *twin) { w.unmounts("open_files") }, withStockKernel)
}

// unmounts boots beta with eight volumes, runs a script there, and compares the three ways to unmount.
func (w *twin) unmounts(script string) {
	a, b := w.a, w.b
	w.do(b, "OPTIONS=,x-systemd.device-timeout=10min fstab {0..7}")
	w.cut(b)
	w.do(a, `for d in "${D[@]}"; do format $d || exit; done; fstab {0..7}; /etc/init.d/o2cb start && mount -aF`)
	w.timedBoot("boot, eight volumes", 8, b)
	w.do(b, "test -e /sys/kernel/debug/o2hb/livenodes && "+script)
	w.event("umount, one of eight volumes", b, "umount /v7")
	time.Sleep(4 * time.Second) // the other node sees that the heartbeat has ended
	w.event("mount, one of eight volumes", b, "mount /v7")
	w.stopAndStart(b)
	w.timedShutdown("shutdown, eight volumes", b)
}

// stopAndStart compares the service ocfs2 on a node that has mounted eight volumes.
func (w *twin) stopAndStart(n *lab.Node) {
	w.event("ocfs2 stop, eight volumes", n, "systemctl stop ocfs2")
	time.Sleep(4 * time.Second) // the other node sees that the heartbeats have ended
	w.event("ocfs2 start, eight volumes", n, "systemctl start ocfs2")
}

// eightVolumes makes the volumes, puts them into fstab, and switches both machines off.
func (w *twin) eightVolumes(ofBeta string) {
	w.do(w.a, `for d in "${D[@]}"; do format $d || exit; done`)
	for n, volumes := range map[*lab.Node]string{w.a: "{0..7}", w.b: ofBeta} {
		w.do(n, "fstab "+volumes)
		w.cut(n)
	}
}

// TestPlainCrashes: beta crashes and boots at once, while alpha needs a file that beta has locked.
func TestPlainCrashes(t *testing.T) {
	rig.Soak(t)
	playTwins(t, 2, 8, func(w *twin) {
		a, b := w.a, w.b
		w.eightVolumes("0")
		w.boot(a, b)
		for _, volumes := range []int{1, 2, 8} {
			w.do(b, fmt.Sprintf("fstab {0..%d}; for i in {0..%[1]d}; do mountpoint -q /v$i || mount /v$i & done; wait; echo %d >/v0/file", volumes-1, volumes))
			w.cut(b)
			began, blocked := time.Now(), make(chan time.Duration, 1)
			reader := a.Start(lab.Command{Args: []string{"grep", "-x", fmt.Sprint(volumes), "/v0/file"}})
			go func() { <-reader.Done(); blocked <- time.Since(began) }()
			w.timedBoot(fmt.Sprintf("boot after a crash, %d volumes", volumes), volumes, b)
			row := twinRow{event: "the survivor is blocked", status: reader.Wait().Status, took: <-blocked}
			if w.record(row, ""); w.ours && row.status != 0 {
				w.Error("the survivor does not read the last write")
			}
		}
	})
}

// TestPlainDeadNode: the machine first plays beta, which crashes and stays off. The threshold is that of a SAN.
func TestPlainDeadNode(t *testing.T) {
	rig.Soak(t)
	playTwins(t, 1, 2, func(w *twin) {
		a := w.a
		w.do(a, `format ${D[0]} && format ${D[1]} && conf alpha:2:1 beta:1:2 && sed -i s/THRESHOLD=31/THRESHOLD=61/ /etc/default/o2cb &&
			fstab 1 && unit 0 && systemctl --root=/ enable v0.mount`)
		w.cut(a)
		w.boot(a)
		w.do(a, "mountpoint /v0 && mountpoint /v1 && two")
		w.cut(a)
		w.timedBoot("first boot beside a dead node, with a unit file and fstab", 2, a)
		rig.ShutDown(w.T, a, patience, systemd.reboot...)
		w.timedBoot("each later boot", 2, a)
		w.do(a, "! dmesg | grep 'o2cb: waiting' && umount /v0 /v1")
		w.event("mount beside a dead node", a, "mount /v1")
	})
}

// TestPlainGlobal: the same with a global heartbeat. The dead node is then removed.
func TestPlainGlobal(t *testing.T) {
	rig.Soak(t)
	playTwins(t, 1, 2, func(w *twin) {
		a := w.a
		const region = " && o2cb add-heartbeat $CLUSTER ${D[0]}"
		boot := func() { // the C tools find no disk that is called ubd
			w.do(a, "sed -i s/ENABLED=true/ENABLED=false/ /etc/default/o2cb")
			w.cut(a)
			w.boot(a)
			w.do(a, `sed -i s/ENABLED=false/ENABLED=true/ /etc/default/o2cb; modprobe dm-mod
				dmsetup create hb --table "0 $(blockdev --getsz ${D[0]}) linear ${D[0]} 0"`)
		}
		w.do(a, `for d in "${D[@]}"; do format --cluster-stack=o2cb --cluster-name=$CLUSTER --global-heartbeat $d; done; MODE=global conf alpha:2:1 beta:1:2`+region)
		boot()
		w.event("global heartbeat: start", a, "systemctl restart o2cb")
		w.event("global heartbeat: mount", a, "mount ${D[1]} /v1")
		w.do(a, "MODE=global two && o2cb add-heartbeat $CLUSTER /dev/mapper/hb")
		boot()
		w.event("global heartbeat: first start beside a dead node", a, "systemctl restart o2cb")
		w.do(a, "systemctl stop o2cb")
		boot()
		w.event("global heartbeat: start after each later boot", a, "systemctl restart o2cb")
		w.do(a, "systemctl stop o2cb && o2cb remove-node $CLUSTER beta && systemctl start o2cb")
		w.event("global heartbeat: mount after the removal of that node", a, "mount ${D[1]} /v1")
	})
}
