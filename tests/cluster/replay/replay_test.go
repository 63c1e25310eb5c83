// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestNoSleep: the survivor has mounted last, so it would request the dead node's journal too early.
func TestNoSleep(t *testing.T) {
	t.Parallel()
	s := start(t, 2, 1)
	survivor, victim := s.Node(0), s.Node(1)
	rig.Online(t, s.Cluster)
	s.each(s.Nodes(), "o2cb_ctl heartbeat start $disk")
	s.each([]*lab.Node{victim}, "mount $disk $dir; echo data >$dir/file; sync")
	// The survivor has no service, as with ocfs2-tools, and mounts without a helper.
	survivor.MustShell("kill -STOP $(pgrep -x o2cb-fence)")
	s.each([]*lab.Node{survivor}, "o2cb_ctl heartbeat start $disk; mount -i -t ocfs2 -o heartbeat=local $disk $dir")
	s.awaitDemoted(survivor, "after the other node's mount")
	survivor.MustShell("kill -CONT $(pgrep -x o2cb-fence)")
	// Its own service demotes the lock too. A request that the cut interrupted would sleep.
	rig.Await(t, survivor, "the request has ended", "sleep 3; ! pgrep -f '^o2cb-superblock'", "ps -eLf")

	victim.PowerOff()
	s.awaitSlots(survivor, 1)
	if log := survivor.MustRun("dmesg").Stdout; strings.Contains(log, sleeps) || !strings.Contains(log, replayed) {
		t.Errorf("the replay has slept, or is missing:\n%s", log)
	}
	survivor.MustShell("grep data /mnt/0/file")
}

// TestUnmountDuringRequest: an unmount overtakes the service's request. It must succeed, and it must not
// stop the heartbeat while this node is still in the lock domain.
func TestUnmountDuringRequest(t *testing.T) {
	t.Parallel()
	s := start(t, 2, 1)
	a, b := s.Node(0), s.Node(1)
	rig.OnlineWithDefaults(t, s.Cluster)
	s.each(s.Nodes(), "mount $disk $dir")
	s.awaitDemoted(b, "after the mounts")
	ends := []string{"CONT"}
	if rig.Soaking() {
		ends = append(ends, "KILL")
	}
	for _, end := range ends {
		// The other node holds the lock, so the request of a new service waits.
		holder := b.Start(lab.Command{Args: []string{"sh", "-c", s.script(`domain=/dlm/$(tunefs.ocfs2 -Q %U $disk); mkdir $domain
			exec 3<>$domain/S000000000000000000000200000000; echo held
			until rm /tmp/release 2>/dev/null; do sleep 0.1; done
			exec 3>&-; until rm $domain/*; do sleep 0.1; done; rmdir $domain`)}})
		holder.WaitLine("held")
		a.MustShell("pkill -x o2cb-fence; while pgrep -x -r R,S,D o2cb-fence; do sleep 0.1; done; setsid o2cb_ctl fence --serve </dev/null >/dev/null 2>&1 &")
		rig.Await(t, a, "the request waits", "sleep 0.5; pgrep -r D -f '^o2cb-superblock' && sleep 0.5 && pgrep -w -r D -f '^o2cb-superblock'", "ps -eLf")
		a.MustShell("pkill -STOP -f '^o2cb-superblock'; o2cb_ctl status; test -z \"$(ls /dlm | grep -v o2cb-peers)\"")
		unmount := a.Start(lab.Command{Args: []string{"umount", "/mnt/0"}})
		b.MustRun("touch", "/tmp/release")
		holder.Wait()
		rig.Await(t, a, "the unmount waits to stop the heartbeat", "pgrep -f 'ocfs2_hb_ctl -K'", "ps ax; dmesg")
		a.MustShell("sleep 3; ls /sys/kernel/config/cluster/*/heartbeat/*/dev; pkill -" + end + " -f '^o2cb-superblock'")
		if r := unmount.Wait(); r.Status != 0 {
			t.Fatalf("umount: %s", r.Stderr)
		}
		if r := a.Shell("grep -h '^dlm-[0-9A-F]\\{11\\}\\|^o2hb-[0-9A-F]' /proc/[0-9]*/comm"); r.Stdout != "" {
			t.Errorf("after %s and the unmount, the kernel still runs %s", end, r.Stdout)
		}
		if log := b.MustRun("dmesg").Stdout; strings.Contains(log, evicted) {
			t.Fatalf("after %s the node was evicted:\n%s", end, log)
		}
		if end != ends[len(ends)-1] {
			s.each([]*lab.Node{a}, "mount $disk $dir; sleep 3")
		}
	}
	a.MustRun("o2cb_ctl", "offline")
}
