// SPDX-License-Identifier: Apache-2.0

package vms

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/virt"
)

// TestHookEvents checks who has the guest's locks after each event in its life.
func TestHookEvents(t *testing.T) {
	runHookCases(t, virt.Debian12,
		hookCase{"start, destroy and crash", hookStartAndStop},
		hookCase{"saved memory", hookSavedMemory},
		hookCase{"migrations", hookMigrations},
		hookCase{"failed migrations", hookFailedMigrations},
		hookCase{"the source loses power", hookSourceDies})
}

// TestHookOnDebian13 repeats the cases that depend most on the version of libvirt.
func TestHookOnDebian13(t *testing.T) {
	runHookCases(t, virt.Debian13,
		hookCase{"enable", hookEnable},
		hookCase{"saved memory", hookSavedMemory},
		hookCase{"refused restores", hookRefusedRestores},
		hookCase{"snapshots", hookSnapshots},
		hookCase{"libvirtd", hookDaemon})
}

func hookStartAndStop(r *hookRig) {
	r.startPaused(r.alpha)
	r.heldBy(r.alpha)
	r.heldBy(r.alpha) // a refused start releases nothing
	r.prints(r.alpha, "o2cb_ctl libvirt status", 0, "vm1    protected  alpha")
	r.doctor(r.alpha, "ok", "only one host")
	r.prints(r.alpha, "stat -c '%a %U' /srv/data/vm1.qcow2; ps -o user:20= -p $(cat /run/libvirt/qemu/vm1.pid)", 0, "600 libvirt-qemu\nlibvirt-qemu")
	r.prints(r.alpha, `program=$(readlink -f /usr/sbin/o2cb_ctl); chmod o+rw /srv/data/vm1.qcow2 $program
		o2cb_ctl libvirt status | sed -n 's/^  fix: //p' | sh -ex 2>&1`, 0, "chmod 600 /srv/data/vm1.qcow2", "chmod go-w /usr/")
	r.destroy(r.alpha)
	r.startPaused(r.beta)
	r.killQEMU(r.beta)
	r.free(r.alpha)
}

func hookSavedMemory(r *hookRig) {
	const file = virt.Volume + "/memory"
	r.startPaused(r.alpha)
	r.alpha.MustRun("virsh", "managedsave", "vm1")
	r.startPaused(r.alpha)
	r.heldBy(r.alpha)
	r.alpha.MustRun("virsh", "managedsave", "vm1")
	r.free(r.beta)
	r.prints(r.alpha, "virsh start vm1", 1, "it has run on beta since", "virsh managedsave-remove vm1")
	r.prints(r.alpha, "virsh start --bypass-cache vm1", 1, "it has run on beta since")
	r.alpha.MustRun("virsh", "managedsave-remove", "vm1")

	r.startPaused(r.alpha)
	r.alpha.MustRun("virsh", "save", "vm1", file)
	r.beta.MustRun("virsh", "restore", file)
	r.prints(r.alpha, "virsh restore "+file, 1, "it runs on beta:")
	r.destroy(r.beta)
	r.prints(r.alpha, "virsh restore "+file, 1, "it has run on beta since", "touch "+file)
	r.alpha.MustShell("touch " + file + " && virsh restore --paused " + file + " && virsh destroy vm1 && rm " + file)
}

func hookRefusedRestores(r *hookRig) {
	const file = virt.Volume + "/memory"
	// The guest boots, so that its memory is larger than the pipe from libvirt's I/O helper.
	r.start(r.alpha)
	r.alpha.MustShell("virsh save --paused vm1 " + file + " && virsh restore --bypass-cache " + file + " && virsh managedsave vm1")
	// virsh prints only that the I/O helper has died, so the reason is in the log.
	r.prints(r.beta, "virsh restore --bypass-cache "+file, 1)
	booted.Await(r.T, r.beta, "journalctl -a -u libvirtd | grep 'it has run on alpha since'")

	// alpha keeps its stale managed save. That must not prevent a start which does not use it.
	r.startPaused(r.beta)
	r.prints(r.alpha, "virsh start vm1", 1, "it runs on beta:")
	r.destroy(r.beta)
	r.alpha.MustRun("virsh", "create", "--paused", r.g.XML)
	r.alpha.MustShell("virsh destroy vm1 && virsh managedsave-remove vm1 && rm " + file)
}

// hookSnapshots needs libvirt 9.9 or later.
func hookSnapshots(r *hookRig) {
	r.startPaused(r.alpha)
	r.alpha.MustRun("virsh", "snapshot-create-as", "vm1", "first", "--memspec", virt.Volume+"/first", "--diskspec", "hda,snapshot=external")
	r.alpha.MustShell("cd " + virt.Volume + " && touch -c -d -1hour first vm1.qcow2") // an older snapshot
	for range 2 {                                                                     // at the second revert, the memory is older than the last start
		r.alpha.MustRun("virsh", "snapshot-revert", "vm1", "first")
	}
	r.heldBy(r.alpha)
	r.prints(r.alpha, "o2cb_ctl libvirt status", 0, "vm1    protected  alpha ")
	overlay := strings.TrimSpace(r.alpha.MustShell("virsh domblklist vm1 | grep -o '/.*'").Stdout)
	r.destroy(r.alpha)
	r.free(r.alpha)
	r.prints(r.beta, "virsh start vm1", 1, "hda last used "+overlay)
	r.alpha.MustShell("virsh snapshot-delete --metadata vm1 first && virsh define " + r.g.XML)
	r.alpha.MustRun("o2cb_ctl", "libvirt", "accept", "--yes", r.g.XML)
}

func hookMigrations(r *hookRig) {
	r.start(r.alpha)
	r.alpha.MustRun("virsh", "migrate", "--offline", "--persistent", "vm1", virt.URI(r.beta))
	r.heldBy(r.alpha)
	r.alpha.MustRun("virsh", "migrate", "--live", "--persistent", "vm1", virt.URI(r.beta))
	r.heldBy(r.beta)
	r.beta.MustRun("virsh", "migrate", "--live", "--p2p", "vm1", virt.URI(r.alpha))
	r.heldBy(r.alpha)
	r.prints(r.alpha, "virsh dumpxml vm1 | grep -c o2cb:incoming", 0, "1")
	r.prints(r.alpha, "o2cb_ctl libvirt status", 0, "vm1    protected  alpha ")
	r.destroy(r.alpha)
}

func hookFailedMigrations(r *hookRig) {
	r.start(r.alpha)
	migration := r.migrating()
	r.prints(r.alpha, "o2cb_ctl libvirt status", 0, "vm1    protected  alpha,beta")
	r.alpha.MustRun("virsh", "domjobabort", "vm1")
	r.fails(migration)
	r.heldBy(r.alpha)

	migration = r.migrating()
	r.killQEMU(r.beta)
	r.fails(migration)
	r.heldBy(r.alpha)

	// The failed migrations do not count as a later start.
	r.alpha.MustRun("virsh", "managedsave", "vm1")
	r.start(r.alpha)

	migration = r.migrating()
	r.killQEMU(r.alpha)
	r.fails(migration)
	r.awaitNoKeeper(r.beta)
	r.free(r.alpha)
}

func hookSourceDies(r *hookRig) {
	other := r.hosts.NewGuest(r.T, "vm2")
	r.start(r.alpha)
	r.beta.MustRun("virsh", "create", other.XML)
	r.migrating()
	r.alpha.PowerOff()
	// The volume now blocks for a minute. Neither status nor a restart of libvirtd may harm the other guest.
	r.prints(r.beta, "o2cb_ctl libvirt status", 1, "does not respond")
	r.beta.MustRun("systemctl", "restart", "libvirtd")
	r.beta.MustShell("until virsh domstate vm1 | grep 'shut off'; do sleep 1; done; ls " + virt.Volume + "/.o2cb-guests/*")
	booted.Await(r.T, r.beta, "! pgrep -f '^o2cb-guest [a-z]* vm1 '")
	r.start(r.beta)
	other.AwaitWrites(r.T, r.beta)
	other.Shutdown(r.T, r.beta)
	virt.PowerOn(r.T, r.alpha)
	r.heldBy(r.beta)
	r.destroy(r.beta)
}
