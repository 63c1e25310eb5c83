// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestMixedVersions has the last release on node0, and this version on node1. Each loses its power once, and is paused once.
func TestMixedVersions(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"))
	s.threshold = 9
	s.useRelease(s.a)
	s.serveISCSI(1)
	s.protectISCSI()
	if old, current := s.run(s.a, "o2cb_ctl --version"), s.run(s.b, "o2cb_ctl --version"); old == current {
		t.Fatalf("both nodes have %s", old)
	}
	for _, fault := range []string{"power cut", "power cut", "pause", "pause"} {
		s.step(fault + " of " + s.b.Name() + ", which has " + s.run(s.b, "o2cb_ctl --version"))
		survivor := slices.Index(s.both, s.a)
		keys := fmt.Sprintf("reserved [%d]", survivor)
		rig.Armed(s, s.b)
		var writers []*ledgerWriter
		if fault == "pause" {
			writers = s.pauseAndFence(plainDisk, keys)
		} else {
			writers = append(writers, s.startWriter(s.b, "/srv/ledger", "victim"))
			s.b.PowerOff()
			s.awaitFenceBeforeReplay(plainDisk, keys)
			writers = append(writers, s.startWriter(s.a, "/srv/ledger", "survivor"))
			writers[1].stop()
		}
		s.expectRecords(s.a, writers...)
		s.rejoin(s.b)
		s.expectRecords(s.b, writers...)
		s.run(s.b, "rm /srv/ledger") // the next round has records with the same names
		s.a, s.b = s.b, s.a
	}
	s.each(s.both, "umount /srv")
	s.expectClean(plainDisk)
}

// The steps of a failover, in their order.
const (
	offCalled = iota
	heartbeatEnded
	lockGranted
	writeSynced
	failoverSteps
)

// TestFailoverSpeed compares failovers with a fence device between the last release and this version, in turns.
// It has the default timeouts. Run it on an idle machine.
func TestFailoverSpeed(t *testing.T) {
	rig.Soak(t)
	const rounds = 5
	var seconds [2][failoverSteps][]float64
	for round := range rounds {
		for version, name := range []string{"release", "current"} {
			t.Run(fmt.Sprint(name, round), func(t *testing.T) {
				r := newRack(t, 2)
				if name == "release" {
					r.useRelease(r.both...)
				}
				// The time since the last heartbeat counts towards the silence, so both versions get the same ones.
				for step, took := range r.failover(time.Duration(2*round+1) * heartbeatPeriod / (2 * rounds)) {
					seconds[version][step] = append(seconds[version][step], took.Seconds())
				}
			})
		}
	}
	if len(seconds[0][0]) == 0 || len(seconds[1][0]) == 0 {
		t.Fatal("one version has no result")
	}
	table := fmt.Sprintf("| median seconds after the cut | %s | this version | ratio |\n|---|--:|--:|--:|\n", rig.LastRelease(t))
	for step, name := range [failoverSteps]string{"the call to power off", "the ended heartbeat", "the first lock", "the first write"} {
		old, current := median(seconds[0][step]), median(seconds[1][step])
		table += fmt.Sprintf("| %s | %.2f | %.2f | %.2f |\n", name, old, current, current/old)
		// The service looks four times a second. The later steps also wait for the kernel's timers, of up to five seconds.
		if step <= heartbeatEnded && current > old+0.5 {
			t.Errorf("%s comes after %.2f s, and came after %.2f s", name, current, old)
		}
	}
	t.Log("\n" + table)
}

// failover cuts the power of node1 some time after a heartbeat, while it holds a lock that node0 waits for. It
// returns the time from the cut to each step.
func (r *rack) failover(afterHeartbeat time.Duration) (took [failoverSteps]time.Duration) {
	r.start()
	lock := func(n *lab.Node, script string) *lab.Process {
		return n.Start(lab.Command{Args: []string{"o2cb_ctl", "lock", "test", "failover", "sh", "-ec", script}})
	}
	lock(r.b, "echo victim > /srv/file; sync /srv/file; echo locked; exec sleep infinity").WaitLine("locked")
	waiter := lock(r.a, "echo locked; echo survivor >> /srv/file; sync /srv/file; echo synced")
	r.awaitHeartbeats(0, 1, 3)
	time.Sleep(afterHeartbeat)
	if said := waiter.Stdout(); said != "" {
		r.Fatalf("node0 does not wait for the lock: %s", said)
	}
	cut := time.Now()
	r.b.PowerOff()
	for r.block(0, 1).Generation != 0 {
		if time.Since(cut) > deadTime/2 {
			r.Fatalf("node1 is not fenced\n%s", r.a.Shell(explain).Stdout)
		}
		time.Sleep(20 * time.Millisecond)
	}
	took[heartbeatEnded] = time.Since(cut)
	took[offCalled] = r.device.Calls("off")[0].Time.Sub(cut)
	waiter.WaitLine("locked")
	took[lockGranted] = time.Since(cut)
	waiter.WaitLine("synced")
	took[writeSynced] = time.Since(cut)
	if r.Log(took); took[writeSynced] > deadTime/2 {
		r.Error("the failover has taken more than half of the dead time")
	}
	r.expect(r.a, 0, `test "$(echo $(cat /srv/file))" = 'victim survivor'`)
	return took
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}
