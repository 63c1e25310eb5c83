// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestCachedJournal: a program on the survivor has read the device through the page cache, as blkid does. The replay
// must still see what the other node has committed since. See fault 15 in docs/kernel-faults.md.
func TestCachedJournal(t *testing.T) {
	t.Parallel()
	s := start(t, 2, 1)
	survivor, victim := s.Node(0), s.Node(1)
	rig.Online(t, s.Cluster)
	s.each(s.Nodes(), "o2cb_ctl heartbeat start $disk")
	s.each([]*lab.Node{victim}, "mount $disk $dir; touch $dir/file; sync")
	s.each([]*lab.Node{survivor}, "mount $disk $dir")
	s.awaitDemoted(survivor, "after the mounts")
	s.each([]*lab.Node{survivor}, readAll)
	s.each([]*lab.Node{victim}, commit)

	victim.PowerOff()
	s.awaitSlots(survivor, 1)
	wantCommit(t, survivor)
}

// TestCachedJournalAtMount: the survivor mounts after the other node has died. A mount empties the device's cache only
// if it changes the block size, and with sectors of 4096 bytes it does not.
func TestCachedJournalAtMount(t *testing.T) {
	t.Parallel()
	s := start(t, 2, 1)
	survivor, victim := s.Node(0), s.Node(1)
	const large = "disk=/dev/loop0; "
	s.each(s.Nodes(), "modprobe loop; [ -e /dev/loop0 ] || mknod /dev/loop0 b 7 0; losetup --sector-size 4096 --direct-io=on /dev/loop0 $disk")
	survivor.MustShell("cp /sbin/mount.ocfs2 /sbin/mount.ocfs2.ocfs2-tools && ln -sf /usr/sbin/o2cb_ctl /sbin/mount.ocfs2")
	rig.Online(t, s.Cluster)
	s.each(s.Nodes(), large+"o2cb_ctl heartbeat start $disk") // it keeps the device open, and so its cache stays
	s.each([]*lab.Node{victim}, large+"mount $disk $dir; touch $dir/file; sync")
	s.each([]*lab.Node{survivor}, large+readAll)
	s.each([]*lab.Node{victim}, commit)

	victim.PowerOff()
	s.await(survivor, "the mount, which fails until the node is declared dead", large+"mount $disk $dir")
	s.awaitSlots(survivor, 1)
	wantCommit(t, survivor)
}

const (
	// readAll reads the device up to the end of the last journal.
	readAll = `end=$(debugfs.ocfs2 -n -R 'bmap //journal:0002 1023' $disk); dd if=$disk of=/dev/null bs=1M count=$((end / 256 + 1))`
	commit  = "seq 10000 >$dir/file; sync $dir/file"
)

func wantCommit(t *testing.T, n *lab.Node) {
	t.Helper()
	if r := n.Shell("seq 10000 | cmp - /mnt/0/file"); r.Status != 0 {
		t.Errorf("a synced write is lost: %s%s", r.Stdout, r.Stderr)
	}
}
