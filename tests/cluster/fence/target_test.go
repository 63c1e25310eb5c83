// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"fmt"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// moveTarget stops the target, and starts it as the server called name would. Each such server has its own folder
// pr, and loads the keys from there when it creates the disk, as targetcli does. The first server is called "one".
// A server whose name begins with "open" has no list of initiators, as most tutorials and NAS systems have it.
func (s *site) moveTarget(name string) {
	s.Helper()
	s.step("the target starts on server " + name)
	s.run(s.server, fmt.Sprintf(`cd /sys/kernel/config/target; disk=$PWD/core/iblock_0/disk0; group=$PWD/iscsi/%[1]s:disk0/tpgt_1
		serial=01111111-2222-3333-4444-555555555555
		rmdir $group/np/*; echo 0 > $group/enable
		for acl in $(find $group/acls -mindepth 1 -maxdepth 1); do rm $acl/lun_0/disk; rmdir $acl/lun_0 $acl; done
		rm $group/lun/lun_0/disk; rmdir $group/lun/lun_0 $group ${group%%/*} $disk

		[ -L /etc/target/pr ] || mv /etc/target/pr /etc/target/one
		mkdir -p /etc/target/%[2]s; ln -sfn %[2]s /etc/target/pr

		mkdir -p $disk $group; echo udev_path=%[3]s > $disk/control; echo 1 > $disk/enable; echo $serial > $disk/wwn/vpd_unit_serial
		cat /etc/target/pr/aptpl_$serial 2>/dev/null | tr -d '\0' |
			awk '/^PR_REG_START/ { all = ""; next } /^PR_REG_END/ { print substr(all, 2); next } { all = all "," $0 }' |
			while read -r entry; do printf %%s "$entry" > $disk/pr/res_aptpl_metadata; done
		cd $group; mkdir lun/lun_0; ln -s $disk lun/lun_0/disk; echo 0 > attrib/authentication
		case %[2]s in
		open*) echo 1 > attrib/generate_node_acls; echo 0 > attrib/demo_mode_write_protect ;;
		*) for node in node0 node1 node2; do mkdir -p acls/%[1]s:$node/lun_0; ln -s $PWD/lun/lun_0 acls/%[1]s:$node/lun_0/disk; done ;;
		esac
		echo 1 > enable; mkdir np/0.0.0.0:3260`, iqn, name, s.lab.Disk(0)))
}

// mountByDefault mounts a new volume on both nodes, with the default settings and timeouts.
func (s *site) mountByDefault() {
	s.Helper()
	s.login(0, 0, plainDisk, s.both...)
	s.each(s.both, "o2cb_ctl online "+rig.Name)
	s.run(s.a, makeVolume+plainDisk)
	s.each(s.both, mountPlain)
}

// expectStay fails if a node resets within 20 seconds, or cannot write then.
func (s *site) expectStay(nodes ...*lab.Node) {
	s.Helper()
	limit := time.Now().Add(20 * time.Second)
	for _, n := range nodes {
		select {
		case <-n.Off():
			s.Errorf("%s has reset itself: %s", n.Name(), s.awaitReset(n))
		case <-time.After(max(time.Until(limit), time.Second)):
		}
	}
	if s.Failed() {
		s.FailNow()
	}
	s.each(nodes, "date > /srv/$(hostname); sync /srv/$(hostname)")
}

const protectedAgain = "protected keys=node0,node1 missing= "

// TestTargetReturns: a pair of Linux targets fails over and back. No setting is changed, and no node may reset.
func TestTargetReturns(t *testing.T) {
	rig.Soak(t) // in CI, the simulation has TestRandomLife
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"))
	s.serveISCSI(1)
	s.mountByDefault()
	for _, server := range []string{"one", "two", "one", "two"} { // the first is a plain restart
		for _, n := range s.both {
			s.awaitReport(n, plainDisk, protectedAgain)
			n.ExpectOff()
		}
		keys, _ := s.keys(s.a, plainDisk)
		s.Logf("the keys are %x", keys)
		s.moveTarget(server)
		s.expectStay(s.both...)
	}
	s.expectKeys(s.a, plainDisk, "reserved [0 1]")
}

// TestTargetReturnsAfterBoot is TestTargetReturns with a reboot of each node in between.
func TestTargetReturnsAfterBoot(t *testing.T) {
	rig.Soak(t) // in CI, the simulation has TestRandomLife
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"))
	s.serveISCSI(1)
	s.mountByDefault()
	s.awaitReport(s.a, plainDisk, protectedAgain)
	s.moveTarget("two")
	s.expectStay(s.both...)
	for _, n := range s.both {
		s.run(n, "umount /srv")
		s.bootWithDisk(n)
		s.run(n, "o2cb_ctl online "+rig.Name+"; "+mountPlain)
		s.awaitReport(n, plainDisk, protectedAgain)
		n.ExpectOff()
	}
	s.moveTarget("one")
	s.expectStay(s.both...)
	s.expectKeys(s.a, plainDisk, "reserved [0 1]")
}

// TestOpenTargetRestarts: a target without a list of initiators restores each key only at the login of its node.
func TestOpenTargetRestarts(t *testing.T) {
	rig.Soak(t) // in CI, the simulation has TestRandomLife
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"))
	s.serveISCSI(1)
	s.moveTarget("open")
	s.mountByDefault()
	for range 2 {
		for _, n := range s.both {
			s.awaitReport(n, plainDisk, protectedAgain)
			n.ExpectOff()
		}
		s.moveTarget("open")
		s.expectStay(s.both...)
		s.expectKeys(s.a, plainDisk, "reserved [0 1]")
	}
}

// TestTargetReturnsToLastRelease: the node with the last release resets, and the other one takes over.
func TestTargetReturnsToLastRelease(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"))
	s.useRelease(s.b)
	s.serveISCSI(1)
	s.mountByDefault()
	s.awaitReport(s.a, plainDisk, protectedAgain)
	s.moveTarget("two")
	s.expectStay(s.both...)
	s.awaitReport(s.a, plainDisk, protectedAgain)
	s.b.ExpectOff()
	s.moveTarget("one")
	s.awaitReset(s.b)
	s.awaitKeys(s.a, plainDisk, "reserved [0]")
	s.expectStay(s.a)
}

// TestTargetReturnsAfterFence: the older list has the key of a node that was fenced during a pause. That node resets when it resumes.
func TestTargetReturnsAfterFence(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"))
	s.serveISCSI(1)
	s.mountByDefault()
	s.awaitReport(s.a, plainDisk, protectedAgain)
	s.moveTarget("two")
	s.expectStay(s.both...)
	s.awaitReport(s.a, plainDisk, protectedAgain)
	s.b.ExpectOff()
	thaw := s.b.Freeze()
	s.awaitReplay(time.Now(), 1, 1, s.a)
	s.moveTarget("one")
	s.expectStay(s.a)
	s.expectKeys(s.a, plainDisk, "reserved [0]")
	thaw()
	s.awaitReset(s.b)
}
