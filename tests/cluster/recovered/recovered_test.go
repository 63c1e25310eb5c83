// SPDX-License-Identifier: Apache-2.0

package recovered

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

func TestMain(m *testing.M) { lab.Main(m, nil) }

// The options of mkfs.ocfs2 for the two formats of the slot map.
const (
	extended = "-b 4096 --fs-features=extended-slotmap,metaecc"
	classic  = "-b 1024 --fs-features=noextended-slotmap"
)

func format(n *lab.Node, device, options string) {
	n.MustShell("mkfs.ocfs2 -q -x -N 2 -J size=4M --cluster-stack=o2cb --cluster-name=" + rig.Name + " " + options + " " + device)
}

// install puts the program where mount(8) and the kernel look for it.
func install(t *testing.T, n *lab.Node) {
	rig.Install(t, n, "ocfs2_hb_ctl")
	n.MustShell("mkdir -p /mnt/0 /mnt/1; sync")
}

// TestReset pauses a node until it has been recovered. Its clock stands still, so its kernel never resets it.
func TestReset(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(2), lab.Disk("extended", "64M"), lab.Disk("classic", "64M"), lab.KeepRoot("128M"))
	survivor, victim := c.Node(0), c.Node(1)
	format(survivor, c.Disk(0), extended)
	format(survivor, c.Disk(1), classic)
	install(t, survivor)
	install(t, victim)
	rig.Online(t, c)
	victim.MustRun("sync")
	mounted := survivor.Start(lab.Command{Args: []string{"sh", "-ec", "mount " + c.Disk(0) + " /mnt/0; mount " + c.Disk(1) + " /mnt/1"}})
	// pause returns when the survivor has recovered the victim. It ends the survivor's service, so that no notice
	// arrives, and the victim has to see the replay of its journal.
	pause := func(disk int) (resume func()) {
		victim.MustShell(fmt.Sprintf("mount %s /mnt/%d && echo data >/mnt/%[2]d/file", c.Disk(disk), disk))
		mounted.Wait()
		survivor.MustShell("for pid in $(pgrep -x -r R,S,D o2cb-fence); do kill $pid; done")
		awaitWatch(t, victim)
		resume = victim.Freeze()
		rig.Await(t, survivor, "the survivor recovers the victim", "test $(debugfs.ocfs2 -n -R slotmap "+c.Disk(disk)+" | wc -l) = 2", "dmesg")
		return resume
	}
	for round := range rig.Rounds(2) {
		resume := pause(round % 2)
		victim.ExpectOff()
		resume()
		resumed := time.Now()
		select {
		case <-victim.Off():
		case <-time.After(time.Minute):
			t.Fatal("the resumed node still runs")
		}
		// A busy host delays the guest, so only a soak run has the limit.
		took := time.Since(resumed).Round(time.Millisecond)
		if t.Logf("round %d: off %v after the pause", round, took); took > time.Second && rig.Soaking() {
			t.Error("that is more than a second")
		}
		victim.Boot()
		if said := victim.Run("o2cb_ctl", "why").Stdout; !strings.Contains(said, "declared") || !strings.Contains(said, "fsck.ocfs2") {
			t.Errorf("why names neither the reset nor fsck:\n%s", said)
		}
		// Only the volumes that it had mounted need a check.
		victim.MustShell(fmt.Sprintf("test $(ls /var/lib/clinit/unchecked | wc -l) = %d", min(round+1, 2)))
		victim.MustRun("o2cb_ctl", "online")
		rig.Hasten(victim)
	}

	// A node that uses only locks has no journal. The survivor has to tell it.
	survivor.MustRun("o2cb_ctl", "fence", "--start")
	victim.MustRun("o2cb_ctl", "heartbeat", "start", c.Disk(0))
	holder := victim.Start(lab.Command{Args: []string{"o2cb_ctl", "lock", rig.Name, "job", "--", "sh", "-c", "echo held; exec sleep 999"}})
	holder.WaitLine("held")
	awaitWatch(t, victim)
	resume := victim.Freeze()
	survivor.MustRun("o2cb_ctl", "lock", rig.Name, "job", "true")
	victim.ExpectOff()
	resume()
	select {
	case <-victim.Off():
	case <-time.After(time.Minute):
		t.Fatal("the resumed node still runs, and holds a lock that another node has taken")
	}
	victim.Boot()
	victim.MustRun("o2cb_ctl", "online")
	rig.Hasten(victim)

	victim.MustShell("o2cb_ctl configure --no-start --if-declared-dead=warn")
	resume = pause(0)
	survivor.PowerOff() // the resumed node could crash it
	resume()
	rig.Await(t, victim, "the node only warns", "o2cb_ctl fence | grep 'replayed its journal'", "o2cb_ctl fence")
	rig.Await(t, victim, "the verdict names the volume", "o2cb_ctl status | grep '/mnt/0 may be damaged'", "o2cb_ctl status")
}

// awaitWatch waits until the service has had time to see a new mount.
func awaitWatch(t *testing.T, n *lab.Node) {
	t.Helper()
	rig.Await(t, n, "the service reports the disk", "o2cb_ctl fence | grep -q unsupported", "o2cb_ctl fence")
	n.MustRun("sleep", "2")
}

// TestNoFalseReset does everything that changes a slot map, or hides it, on a healthy node. A node that goes
// off fails the test.
func TestNoFalseReset(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(2), lab.Disk("extended", "96M"), lab.Disk("classic", "96M"))
	a, b := c.Node(0), c.Node(1)
	for _, n := range c.Nodes() {
		install(t, n)
	}
	// each runs a script for both volumes at the same time.
	each := func(nodes []*lab.Node, script string) {
		t.Helper()
		booted.Together(t, nodes, "set -e; f() { v=$1 d=/dev/mapper/v$1; "+script+"; }; (f 0) & other=$!; (f 1); wait $other")
	}
	both, first := c.Nodes(), c.Nodes()[:1]
	table := func(sectors int) string {
		return fmt.Sprintf(`--table "0 %d linear $(echo %s %s | cut -d ' ' -f $((v + 1))) 0"`, sectors, c.Disk(0), c.Disk(1))
	}
	each(both, "modprobe dm-mod; dmsetup create v$v --noudevsync "+table(64<<11))
	booted.Together(t, both, "dmsetup mknodes")
	format(a, "/dev/mapper/v0", extended)
	format(a, "/dev/mapper/v1", classic)
	rig.OnlineWithDefaults(t, c)
	// With a heartbeat of their own, the volumes are mounted and unmounted faster than the service looks.
	each(both, "o2cb_ctl heartbeat start $d")
	service := func() string { return a.MustShell("pgrep -x o2cb-fence").Stdout }
	pid := service()

	each(both, "for pause in 0 1.3 0.1 1.1; do mount $d /mnt/$v; sleep $pause; umount /mnt/$v; done; mount $d /mnt/$v")
	each(both, "mount -o remount,ro /mnt/$v; sleep 0.5; mount -o remount,rw /mnt/$v")
	each(first, "sleep 2 </mnt/$v & sleep 0.2; umount -l /mnt/$v; wait; mount $d /mnt/$v")
	a.MustShell(`set -e; umount /mnt/0; unshare -m sh -ec 'mount /dev/mapper/v0 /mnt/0; sleep 1.5'; mount /dev/mapper/v0 /mnt/0`)
	each(first, "dd if=/dev/zero of=/mnt/$v/full bs=1M conv=fsync 2>&1 | grep 'No space'; sleep 1; rm /mnt/$v/full")

	each(both, "dmsetup load v$v "+table(96<<11)+"; dmsetup resume --nolockfs --noudevsync v$v")
	each(first, "tunefs.ocfs2 -S $d")

	// The unmount and the next mount wait next to a reading that the disk has stalled.
	booted.Together(t, both, `set -e; dmsetup suspend --nolockfs --noudevsync v0
		(umount /mnt/0 && mount /dev/mapper/v0 /mnt/0) &
		sleep 8; dmsetup resume --noudevsync v0; wait $!`)

	each(both, "umount /mnt/$v")
	each(first, "yes | tunefs.ocfs2 -N 4 $d")
	a.MustShell("yes | tunefs.ocfs2 --fs-features=extended-slotmap /dev/mapper/v1")
	each(both, "mount -o preferred_slot=3 $d /mnt/$v")
	before := reads(a)
	b.MustShell("sleep 2; umount /mnt/0 /mnt/1; sleep 2")
	if got := reads(a) - before; got < 12 {
		t.Errorf("only %d reads of the disk in four seconds: the service does not watch it", got)
	}
	if now := service(); now != pid {
		t.Errorf("the service was process %s, and is %s", pid, now)
	}

	// The service keeps no device busy, and ends with the cluster.
	each(first, "umount /mnt/$v; o2cb_ctl heartbeat stop $d; dmsetup remove --noudevsync v$v")
	a.MustRun("o2cb_ctl", "offline")
	rig.Await(t, a, "the service ends", "! pgrep -x -r R,S,D o2cb-fence", "ps ax")
}

// reads returns how many reads the first disk has completed.
func reads(n *lab.Node) (count int) {
	_, _ = fmt.Sscan(n.MustShell("cat /sys/block/dm-0/stat").Stdout, &count)
	return count
}
