// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// load writes, syncs and removes files until /tmp/stop exists.
const load = `mkdir -p $dir/$(hostname); i=0
	until test -e /tmp/stop; do
		i=$((i + 1)); dd if=/dev/zero of=$dir/$(hostname)/$((i % 20)) bs=64k count=2 conv=fsync status=none
		echo $i >>$dir/common; rm -f $dir/$(hostname)/$(((i + 10) % 20)); sleep 0.3
	done`

// jitter spreads the mounts over the period of the kernel's recovery thread, which begins with the mount.
const jitter = "sleep $(shuf -n 1 -i 0-5000)e-3"

func TestCutsOfTwo(t *testing.T)   { cuts(t, 2) }
func TestCutsOfThree(t *testing.T) { cuts(t, 3) }

// cuts cuts the power of one of the nodes, which all write, again and again. Half of the volumes are not
// demoted, and the log compares the two halves.
func cuts(t *testing.T, nodes int) {
	rounds := rig.Soak(t)
	t.Parallel()
	s := start(t, nodes, 4)
	online := func(n *lab.Node) {
		n.WriteFile(rig.ConfigPath, []byte(rig.Config(s.Cluster)), 0o644)
		n.MustShell("o2cb_ctl online " + rig.Name + "; echo 8 >/sys/kernel/config/cluster/" + rig.Name + "/heartbeat/dead_threshold")
	}
	for _, n := range s.Nodes() {
		online(n)
	}
	s.each(s.Nodes(), "mount $disk $dir")
	writers := map[*lab.Node]*lab.Process{}
	write := func(n *lab.Node) {
		n.MustRun("rm", "-f", "/tmp/stop")
		writers[n] = n.Start(lab.Command{Args: []string{"sh", "-c", s.script(load)}})
	}
	rest := func(n *lab.Node) {
		n.MustRun("touch", "/tmp/stop")
		if r := writers[n].Wait(); r.Status != 0 {
			t.Fatalf("a writer on %s: %s", n.Name(), r.Stderr)
		}
	}
	for _, n := range s.Nodes() {
		write(n)
	}
	services := func(signal string) {
		for _, n := range s.Nodes() {
			n.MustShell("pkill -" + signal + " -x o2cb-fence")
		}
	}
	var with, without []float64
	for round := range rounds {
		victim, last := s.Node(round%nodes), s.Node((round+1)%nodes)
		survivors := slices.DeleteFunc(slices.Clone(s.Nodes()), func(n *lab.Node) bool { return n == victim })
		// A survivor mounts last: the first two volumes while the services run, and the others while they do not.
		rest(last)
		s.each([]*lab.Node{last}, "case $dir in */[01]) umount $dir; "+jitter+"; mount $disk $dir; sleep 3;; *) o2cb_ctl heartbeat start $disk; umount $dir;; esac")
		time.Sleep(2 * time.Second)
		services("STOP")
		s.each([]*lab.Node{last}, "case $dir in */[23]) "+jitter+"; mount -i -t ocfs2 -o heartbeat=local $disk $dir;; esac")
		write(last)
		time.Sleep(3 * time.Second)
		for _, n := range survivors {
			n.MustRun("dmesg", "-C")
		}
		victim.PowerOff()
		s.awaitSlots(last, nodes-1)
		for _, n := range survivors {
			n.MustShell("pkill -CONT -x o2cb-fence")
			log := n.MustRun("dmesg").Stdout
			for v := range s.volumes {
				device := strings.TrimSpace(n.MustShell("printf '(%d,%d)' $(stat -c '0x%t 0x%T' " + s.Disk(v) + ")").Stdout)
				for line := range strings.Lines(log) {
					if at := times(line, replayed); at != nil && strings.Contains(line, device) {
						list := []*[]float64{&with, &without}[v/2]
						*list = append(*list, at[0]-times(log, evicted)[0])
					}
				}
			}
		}
		if nodes > 2 {
			s.awaitDemoted(s.Node((round+2)%nodes), "after a recovery")
		}
		if len(with) != len(without) || len(with) != 2*(round+1) {
			t.Fatalf("a replay is missing in the log: demoted %.1f, not demoted %.1f", with, without)
		}
		t.Logf("round %d: seconds from the declaration to the replay: demoted %.1f, not demoted %.1f", round, with, without)
		victim.Boot()
		s.install(victim)
		online(victim)
		s.each([]*lab.Node{victim}, "mount $disk $dir")
		write(victim)
	}
	for _, n := range s.Nodes() {
		rest(n)
	}
	s.finish()
	slices.Sort(with)
	slices.Sort(without)
	t.Logf("medians: demoted %.1f s, not demoted %.1f s", with[len(with)/2], without[len(without)/2])
}

// finish unmounts and checks the volumes, and takes the cluster offline.
func (s *site) finish() {
	s.t.Helper()
	s.each(s.Nodes(), "umount $dir")
	for v := range s.volumes {
		rig.Undamaged(s.t, s.Node(0), s.Disk(v))
	}
	for _, n := range s.Nodes() {
		n.MustRun("o2cb_ctl", "offline")
		for line := range strings.Lines(n.MustRun("dmesg").Stdout) {
			if strings.Contains(line, "BUG") || strings.Contains(line, "Busy inodes") || strings.Contains(line, "tracking list") {
				s.t.Errorf("%s: %s", n.Name(), line)
			}
		}
	}
}

// TestMountLoop: two nodes mount and unmount, at times around the moment of the service's request, while the
// third one writes and runs the tools that use the same lock.
func TestMountLoop(t *testing.T) {
	rounds := rig.Soak(t)
	t.Parallel()
	s := start(t, 3, 3)
	rig.OnlineWithDefaults(t, s.Cluster)
	stays := s.Node(2)
	s.each(s.Nodes(), "mount $disk $dir")
	writer := stays.Start(lab.Command{Args: []string{"sh", "-c", s.script(load)}})
	tools := stays.Start(lab.Command{Args: []string{"sh", "-ec", "disk=" + s.Disk(0) + `
		until test -e /tmp/stop; do
			mounted.ocfs2 -f $disk; o2cb_ctl status
			if tunefs.ocfs2 -y -L other $disk; then exit 1; fi
			sleep 2
		done >/dev/null`}})
	// The first volume stops its heartbeat with each unmount. The others keep theirs, and are faster.
	s.each(s.Nodes()[:2], fmt.Sprintf(`turns=%d
		if test $dir != /mnt/0; then o2cb_ctl heartbeat start $disk; turns=$((turns * 2)); fi
		for turn in $(seq $turns); do
			umount $dir; mount $disk $dir; echo $turn >>$dir/common; sleep $(shuf -n 1 -i 800-2600)e-3
		done`, rounds))
	stays.MustRun("touch", "/tmp/stop")
	for _, p := range []*lab.Process{writer, tools} {
		if r := p.Wait(); r.Status != 0 {
			t.Errorf("on the node that stays: %s", r.Stderr)
		}
	}
	s.awaitDemoted(stays, "after the last mount")
	if log := stays.MustRun("dmesg").Stdout; strings.Contains(log, evicted) {
		t.Errorf("a node was evicted:\n%s", log)
	}
	s.each(s.Nodes()[:2], "test $dir = /mnt/0 || o2cb_ctl heartbeat stop $disk")
	s.finish()
}

// awaitRequest waits for the process of the service's request. It looks only at the newest threads, because on a busy host
// a search of all processes takes longer than the request.
const awaitRequest = `timeout 60 bash -c 'while read -r _ _ _ _ newest </proc/loadavg; do for pid in $newest $((newest - 2)); do
	read -r -d "" name </proc/$pid/cmdline && [ "$name" = o2cb-superblock ] && exit; done; done 2>/dev/null'`

// TestOfflineAfterUnmount: the cluster goes offline right after an unmount that meets the service's request.
func TestOfflineAfterUnmount(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	for _, mode := range []string{"local", "global"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			s := start(t, 2, 1)
			a := s.Node(0)
			rig.Configure(s.Cluster)
			if mode == "global" {
				s.each(s.Nodes()[:1], "yes | mkfs.ocfs2 -q -F -x -b 4096 -N 3 -J size=4M --global-heartbeat --cluster-stack=o2cb --cluster-name="+rig.Name+" $disk")
				s.each(s.Nodes(), "o2cb add-heartbeat "+rig.Name+" $disk; o2cb heartbeat-mode "+rig.Name+" global")
			}
			const online, mount = "o2cb_ctl online " + rig.Name + "; ", "mount $disk $dir"
			s.each(s.Nodes()[1:], online+mount)
			// On a busy host, the request can be over before mount(8) has returned.
			for _, steps := range []string{mount, awaitRequest + " & " + mount + "; wait $!", mount + "; sleep 1.1"} {
				s.each([]*lab.Node{a}, online+steps+"; umount $dir; o2cb_ctl offline")
			}
			if log := s.Node(1).MustRun("dmesg").Stdout; strings.Contains(log, evicted) {
				t.Errorf("the node was evicted:\n%s", log)
			}
		})
	}
}
