// SPDX-License-Identifier: Apache-2.0

package vms

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/virt"
)

// TestHookTraps checks what administrators do to a host while its guests run.
func TestHookTraps(t *testing.T) {
	runHookCases(t, virt.Debian12,
		hookCase{"enable", hookEnable},
		hookCase{"libvirtd", hookDaemon},
		hookCase{"killed keepers", hookKilledKeepers},
		hookCase{"disks", hookDisks},
		hookCase{"mounts", hookMounts},
		hookCase{"the package", hookPackage})
}

func hookEnable(r *hookRig) {
	// The guest is paused, so that its two instances do not corrupt the image.
	booted.Together(r.T, r.hosts.Nodes(), "o2cb_ctl libvirt disable && systemctl restart libvirtd && virsh start --paused vm1")
	r.doctor(r.alpha, "warning", "vm1 holds no locks")
	r.prints(r.alpha, "o2cb_ctl libvirt enable --dry-run && test ! -e /etc/libvirt/hooks/qemu.d/o2cb", 0, "lock the disks of vm1")
	// systemd kills all processes of this service when the command has exited.
	r.prints(r.alpha, "systemd-run --quiet --wait --pipe o2cb_ctl libvirt enable", 0, "reload libvirtd", "protected")
	r.prints(r.beta, "o2cb_ctl libvirt enable", 1, "vm1 also runs on alpha")
	r.doctor(r.alpha, "error", "vm1 also runs on beta")
	booted.Together(r.T, r.hosts.Nodes(), "virsh domstate vm1 | grep paused")
	r.destroy(r.beta)
	r.prints(r.beta, "virsh start vm1", 1, "it runs on alpha:")
	r.prints(r.alpha, "o2cb_ctl libvirt enable --json", 0, `"steps": []`, `"missing": []`)
	r.prints(r.alpha, "o2cb_ctl libvirt disable && virsh domstate vm1", 0, "unlock the disks of vm1", "paused")
	r.free(r.beta)
	r.destroy(r.alpha)
	r.doctor(r.alpha, "warning", "corrupts their disks: vm1")
}

func hookDaemon(r *hookRig) {
	const stop = "systemctl stop 'libvirtd*.socket' libvirtd"
	r.start(r.alpha)
	pids := r.alpha.MustShell("pgrep -f '^o2cb-guest keeper '").Stdout
	r.alpha.MustShell("systemctl kill -s KILL libvirtd; " + stop)
	r.heldBy(r.alpha)
	r.prints(r.alpha, "o2cb_ctl libvirt status", 0, "protected")
	r.prints(r.alpha, "systemctl start libvirtd && virsh domstate vm1 && pgrep -f '^o2cb-guest keeper '", 0, "running", pids)
	r.heldBy(r.alpha)

	// Without libvirtd, no hook tells the keeper that QEMU has exited.
	r.alpha.MustShell(stop + " && kill -9 $(cat /run/libvirt/qemu/vm1.pid)")
	r.awaitNoKeeper(r.alpha)
	r.free(r.beta)

	// libvirtd is started by its socket, after the hook was installed.
	r.start(r.beta)
	r.alpha.MustShell("o2cb_ctl libvirt disable && o2cb_ctl libvirt enable && systemctl start libvirtd.socket")
	r.heldBy(r.beta)
	r.destroy(r.beta)
}

func hookKilledKeepers(r *hookRig) {
	const killBoth = "systemctl kill -s KILL 'o2cb-guest-*.scope'"
	r.startPaused(r.alpha)
	for _, role := range []string{"keeper", "standby", "standby"} {
		r.alpha.MustShell("kill -9 $(pgrep -o -f '^o2cb-guest " + role + " ')")
		r.heldBy(r.alpha)
		booted.Await(r.T, r.alpha, "test $(pgrep -c -f "+keepers+") = 2")
	}
	r.prints(r.alpha, "grep -H -e ^RssAnon -e ^VmRSS $(pgrep -f "+keepers+" | sed 's,.*,/proc/&/status,')", 0)
	for _, repair := range []string{"o2cb_ctl libvirt enable", "systemctl restart libvirtd && virsh domstate vm1"} {
		r.alpha.MustShell(killBoth)
		r.awaitNoKeeper(r.alpha)
		r.doctor(r.alpha, "warning", "vm1 holds no locks")
		r.alpha.MustShell(repair)
		booted.Await(r.T, r.alpha, "o2cb_ctl libvirt status")
		r.heldBy(r.alpha)
	}
	r.destroy(r.alpha)

	// systemd does not answer at the start. Both processes get their unit later.
	r.alpha.MustShell("mv /run/systemd/private /run/systemd/away; virsh start --paused vm1; mv /run/systemd/away /run/systemd/private")
	r.prints(r.alpha, "journalctl -t o2cb-guest", 0, "asks again")
	booted.Await(r.T, r.alpha, "test $(cat /sys/fs/cgroup/system.slice/o2cb-guest-*.scope/cgroup.procs | wc -l) = 2")
	r.heldBy(r.alpha)
	r.destroy(r.alpha)
}

func hookDisks(r *hookRig) {
	const base, extra = virt.Volume + "/vm1.qcow2", virt.Volume + "/extra.qcow2"
	// other returns a command that starts another guest with the given image.
	other := func(image string) string {
		return "sed -e 's,>vm1<,>other<,' -e /uuid/d -e s," + base + "," + image + ", " + r.g.XML + " >/tmp/other.xml && virsh create --paused /tmp/other.xml"
	}
	r.alpha.MustShell("qemu-img create -q -f qcow2 " + extra + " 1M")
	r.startPaused(r.alpha)
	r.prints(r.beta, other(base), 1, "another guest or program uses "+base)

	r.alpha.MustShell("virsh attach-disk vm1 " + extra + " vdb --subdriver qcow2 --cache none --live")
	r.prints(r.alpha, "o2cb_ctl libvirt status", 0, "protected", extra)
	r.prints(r.beta, other(extra), 1, "uses "+extra)

	r.alpha.MustShell("virsh snapshot-create-as vm1 top --disk-only --no-metadata --diskspec vdb,snapshot=no")
	r.prints(r.alpha, "o2cb_ctl libvirt status", 0, "protected", "vm1.top")
	r.heldBy(r.alpha)
	r.prints(r.beta, other(base), 1, "uses "+base)
	r.alpha.MustShell("virsh blockcommit vm1 hda --active --pivot --wait && rm " + virt.Volume + "/vm1.top")
	r.prints(r.alpha, "o2cb_ctl libvirt status", 0, "protected", base)

	r.beta.MustShell("virsh pool-create-as data dir --target " + virt.Volume)
	r.prints(r.beta, "sed -e \"s/disk type='file'/disk type='volume'/\" -e \"s,source file='"+base+"',source pool='data' volume='vm1.qcow2',\" "+
		r.g.XML+" >/tmp/pool.xml && virsh create /tmp/pool.xml", 1, "it runs on alpha:")
	r.beta.MustRun("virsh", "pool-destroy", "data")
	r.destroy(r.alpha)

	// A guest with a local disk gets no keeper.
	r.prints(r.beta, "cp "+base+" /tmp/local.qcow2 && sed s,"+base+",/tmp/local.qcow2, "+r.g.XML+" >/tmp/local.xml && virsh create /tmp/local.xml && "+
		"! pgrep -f "+keepers+" && o2cb_ctl libvirt status && virsh destroy vm1", 0, "no guest with a disk on OCFS2")
}

func hookMounts(r *hookRig) {
	r.beta.MustRun("umount", virt.Volume)
	r.prints(r.beta, "virsh start vm1", 1, "No such file")
	r.beta.MustRun("mount", "-o", "localflocks", virt.Volume)
	r.prints(r.beta, "virsh start vm1", 1, "mounted with localflocks")
	r.beta.MustShell("umount " + virt.Volume + " && mount " + virt.Volume)

	// The locks are free, and the volume is unused, as soon as virsh returns.
	r.startPaused(r.beta)
	r.beta.MustShell("virsh destroy vm1 && umount " + virt.Volume + " && mount " + virt.Volume)

	r.startPaused(r.beta)
	r.prints(r.beta, "o2cb_ctl offline", 1)
	r.heldBy(r.beta)
	r.prints(r.beta, "o2cb_ctl offline --force --yes", 0)
	r.free(r.alpha)
	r.beta.MustShell("o2cb_ctl online && mount " + virt.Volume)
}

func hookPackage(r *hookRig) {
	const restart, install = "systemctl restart libvirtd && virsh domstate vm1", "dpkg -i /root/o2cb_*.deb"
	r.start(r.alpha)
	r.prints(r.alpha, install+" >/dev/null && "+restart+" && o2cb_ctl libvirt status", 0, "running", "protected")
	r.heldBy(r.alpha)

	// The program of ocfs2-tools gets its name back.
	r.prints(r.alpha, "dpkg -r o2cb && "+restart, 0, "can now start a guest that runs on another host", "running")
	r.heldBy(r.alpha)
	r.destroy(r.alpha)
	r.awaitNoKeeper(r.alpha)
	r.free(r.alpha)

	r.alpha.MustShell(install)
	r.start(r.beta)
	r.heldBy(r.beta)
	r.destroy(r.beta)
	r.alpha.MustShell("o2cb_ctl libvirt disable && " + install + " && test ! -e /etc/libvirt/hooks/qemu.d/o2cb")
	r.alpha.MustShell("dpkg -P o2cb && test ! -e /etc/o2cb/libvirt-disabled")
}
