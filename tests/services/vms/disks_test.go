// SPDX-License-Identifier: Apache-2.0

package vms

import (
	"regexp"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
	"github.com/o2cb-go/o2cb/tests/harness/virt"
)

// drives gives a guest a CD drive, and a controller from which it cannot refuse to detach a disk.
const drives = `<controller type='scsi' model='virtio-scsi'/>
    <disk type='file' device='cdrom'><source file='/srv/data/install.iso'/><target dev='hdc' bus='ide'/></disk>
    <disk type='file' device='disk'><driver name='qemu' type='raw'/><source file='/srv/data/old.raw'/><target dev='sdb' bus='scsi'/></disk>
    <memballoon`

const (
	snapshot = "virsh snapshot-create-as vm1 --disk-only --atomic --no-metadata --name "
	commit   = "virsh blockcommit vm1 hda --wait "
	pivot    = "virsh blockcopy vm1 hda --wait --pivot "
	attach   = "truncate -s 1M new.raw; virsh attach-disk vm1 $PWD/new.raw sdc --live"
)

// changing is a pair whose guest has more drives.
type changing struct{ *pair }

func newChanging(t *testing.T, release string) changing {
	h := virt.Start(t, release, 2)
	h.Node(0).MustShell("cd /srv/data && umask 077 && truncate -s 1M install.iso tools.iso old.raw")
	return changing{newPair(t, h, h.Disk(0), "<memballoon", drives)}
}

// do runs commands on the guest's host.
func (p changing) do(script string) string {
	p.Helper()
	return p.here.MustShell("set -e; umask 077; cd /srv/data\n" + script).Stdout
}

// disks returns the guest's drives with their images and formats.
func (p changing) disks() string {
	p.Helper()
	return p.do(`virsh -q domblklist vm1 | while read disk image; do echo $disk $image $(test $image = - || qemu-img info -U --backing-chain $image | grep -E '^(image|file format)'); done | sort`)
}

// keeps applies a change and then each event. The guest must write to the same disks after each.
func (p changing) keeps(change string, events ...func()) {
	p.Helper()
	p.do(change)
	p.guest.AwaitWrites(p.T, p.here)
	want := p.disks()
	p.Logf("%s\n%s", change, want)
	for i, event := range events {
		event()
		p.guest.AwaitWrites(p.T, p.here)
		if got := p.disks(); got != want {
			p.Fatalf("%s: after event %d the guest has:\n%s", change, i, got)
		}
	}
}

func (p changing) restart() {
	p.Helper()
	p.do("clinit --wait vm1 stop")
	p.start()
}

func (p changing) move() {
	p.Helper()
	p.do("clinit --wait move vm1 " + p.there.Name())
	p.here, p.there = p.there, p.here
}

func (p changing) cut() {
	p.Helper()
	p.failOver("power cut", (*lab.Node).PowerOff)
	virt.PowerOn(p.T, p.there)
	booted.Await(p.T, p.there, "clinit --wait vm1 run")
}

// verifyTop checks that the guest's present image has all its writes.
func (p changing) verifyTop() {
	p.Helper()
	p.guest.Image = strings.Fields(p.disks())[1]
	p.do("clinit --wait vm1 stop")
	p.guest.Verify(p.T, p.here)
}

// refused expects a start to fail, and returns the command of its advice.
func (p changing) refused(cause string) string {
	p.Helper()
	r := p.here.Shell("clinit --wait vm1 run 2>&1")
	p.Log(r.Stdout)
	advice := regexp.MustCompile(`type: (o2cb_ctl libvirt accept \S+\.xml( [a-z]d[a-z])?)`).FindStringSubmatch(r.Stdout)
	if r.Status == 0 || !strings.Contains(r.Stdout, cause) || advice == nil {
		p.Fatalf("status %d, want a refusal with %q", r.Status, cause)
	}
	return advice[1]
}

// accept makes the definition name another image, follows the advice of a refusal, and then the advice of that command.
func (p changing) accept(old, image, advice string) {
	p.Helper()
	_, next, _ := strings.Cut(p.do("sed -i s/"+old+"/"+image+"/ "+p.guest.XML+"; "+advice), "type: ")
	p.do(next)
	p.boots++
	rig.Until(p.T, "the guest boots", func() bool { return len(p.guest.Events(virt.Booted)) >= p.boots })
	booted.Await(p.T, p.here, "clinit --wait vm1 run")
	if !p.guest.Runs(p.here) {
		p.here, p.there = p.there, p.here
	}
	p.guest.AwaitWrites(p.T, p.here)
	// clinit keeps retrying a failed start, so the guest may also have booted just before the advised restart.
	if len(p.guest.Events(virt.Booted)) > p.boots {
		p.boots++
	}
	p.guest.WantBoots(p.T, p.boots)
}

// TestChangedDisks applies each command of virsh that changes the disks of a running guest.
func TestChangedDisks(t *testing.T) {
	onBothReleases(t, func(t *testing.T, release string) {
		p := newChanging(t, release)
		p.keeps("virsh detach-disk vm1 sdb --live; rm old.raw", p.restart)
		p.keeps(snapshot+"one", p.restart, p.move, p.restart)
		if r := p.there.Shell("clinit --wait vm1 stop; truncate -s 1M /srv/data/old.raw; virsh create " + p.guest.XML); !strings.Contains(r.Stderr, "names the older image") {
			t.Fatalf("virsh create with the old image: %+v", r)
		}
		p.start()
		for _, change := range []string{
			snapshot + "two; " + commit + "--top $PWD/vm1.one; rm vm1.one",
			commit + "--active --pivot",
			"rm vm1.two; " + snapshot + "two; virsh blockpull vm1 hda --wait; rm vm1.qcow2",
			pivot + "$PWD/copy.raw --format raw; rm vm1.two",
			pivot + "$PWD/copy.qcow2 --format qcow2; virsh blockresize vm1 hda 300M",
			attach + "; virsh change-media vm1 hdc --eject --force --live",
			"virsh change-media vm1 hdc $PWD/tools.iso --insert --live; virsh detach-disk vm1 sdc --live",
		} {
			p.keeps(change, p.move, p.restart)
		}

		p.do("sed -i 's|>16<|>24<|' " + p.guest.XML)
		p.keeps("true", p.restart)
		p.do("virsh dominfo vm1 | grep 24576")

		// The overlay is made without libvirt, so nothing records it.
		p.do("clinit --wait vm1 stop; qemu-img create -f qcow2 -F qcow2 -b copy.qcow2 offline.qcow2")
		advice := p.refused("offline.qcow2 is an overlay of")
		p.accept("vm1.qcow2", "offline.qcow2", advice)
		p.verifyTop()

		// A deliberate revert.
		p.do("rm offline.qcow2; sed -i s/offline.qcow2/vm1.qcow2/ " + p.guest.XML)
		p.accept("vm1.qcow2", "copy.qcow2", p.refused("offline.qcow2, which is missing"))
		if disks := p.disks(); !strings.HasPrefix(disks, "hda /srv/data/copy.qcow2") {
			t.Error(disks)
		}
	})
}

// TestSlips follows the advice for a deleted overlay, and for a snapshot that prevents a migration.
func TestSlips(t *testing.T) {
	rig.Soak(t)
	h := virt.Start(t, virt.Debian12, 2)
	p := changing{newPair(t, h, h.Disk(0))}
	follow := func(command string) {
		t.Helper()
		out := p.here.Shell(command + " 2>&1").Stdout
		advice := regexp.MustCompile(`type on its host: (virsh [^[\n]*)`).FindStringSubmatch(out)
		if t.Log(out); advice == nil {
			t.Fatal("no advice")
		}
		p.do(advice[1])
	}
	// A user who can change the definition chooses what root opens.
	p.do("chown nobody " + p.guest.XML + "; clinit check | grep 'an unsafe definition of a guest' && chown root " + p.guest.XML)

	p.do("virsh snapshot-create-as vm1 one --disk-only --atomic; clinit check | grep 'keeps vm1 from migrating'")
	follow("clinit --wait move vm1 " + p.there.Name())
	p.do("rm vm1.one")
	follow("clinit check")
	p.keeps("true", p.move, p.restart)
	p.verifyTop()
}

// TestEncryptedSnapshot restarts a guest whose image, now a backing file, needs a secret.
func TestEncryptedSnapshot(t *testing.T) {
	onBothReleases(t, func(t *testing.T, release string) {
		const secret = "0a81f5b2-8403-7b23-c8d6-21ccc2f80d6f"
		p := newChanging(t, release)
		booted.Together(t, p.both, `echo "<secret><uuid>`+secret+`</uuid></secret>" | virsh secret-define /dev/stdin && virsh secret-set-value `+secret+` --base64 a2V5`)
		// qemu-img fails if the lab's coarse clock has not ticked during its measurement.
		booted.Await(t, p.here, "qemu-img create -f luks --object secret,id=s,data=key -o key-secret=s,iter-time=10,hash-alg=sha512 /srv/data/secret.luks 1M")
		p.keeps(`chmod 600 secret.luks
			echo "<disk type='file'><driver type='raw'/><target dev='sdd' bus='scsi'/><source file='$PWD/secret.luks'>
				<encryption format='luks'><secret type='passphrase' uuid='`+secret+`'/></encryption></source></disk>" | virsh attach-device vm1 /dev/stdin --live
			`+snapshot+"one", p.restart, p.move, p.restart)
	})
}

// TestChangedDisksAndPowerCut cuts the power after each kind of change.
func TestChangedDisksAndPowerCut(t *testing.T) {
	onBothReleases(t, func(t *testing.T, release string) {
		p := newChanging(t, release)
		p.keeps("virsh detach-disk vm1 sdb --live; "+snapshot+"one; "+attach, p.cut)
		p.keeps(commit+"--active --pivot; virsh change-media vm1 hdc --eject --force --live", p.cut)
		// A backup job in pull mode has a scratch file, which looks like an overlay.
		p.keeps(pivot+`$PWD/copy.qcow2; echo "<domainbackup mode='pull'><server transport='unix' socket='/tmp/backup'/></domainbackup>" >/tmp/backup.xml
			virsh backup-begin vm1 /tmp/backup.xml`, p.cut)
		p.verifyTop()
	})
}

// TestUnrecordedSnapshot stops the keeper, so that the power cut comes before it has recorded the snapshot.
func TestUnrecordedSnapshot(t *testing.T) {
	onBothReleases(t, func(t *testing.T, release string) {
		h := virt.Start(t, release, 2)
		p := changing{newPair(t, h, h.Disk(0))}
		p.do("pkill -STOP -f '^o2cb-guest'; " + snapshot + "two")
		p.guest.AwaitWrites(t, p.here)
		p.here.PowerOff()
		p.here, p.there = p.there, p.here
		booted.Await(t, p.here, "o2cb_ctl status | grep 'vm1.two is an overlay of'")
		p.accept("vm1.qcow2", "vm1.two", p.refused("vm1.two is an overlay of"))
		p.verifyTop()
	})
}
