// SPDX-License-Identifier: Apache-2.0

package outside

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// These faults meet a load that does not wait for its answers. See fault 21 in docs/kernel-faults.md.

const (
	loadRate   = 60
	loadFiles  = 3000 // with as many locks, the load lasts until a split is decided
	loadFolder = "/srv/data/load"
)

func busyFaults() []fault {
	return []fault{
		{name: "busy-cut", before: scene.prepareLoad, inject: scene.cutUnderLoad, outage: afterDeath, victims: activeNode},
		{name: "busy-kill", before: scene.prepareLoad, inject: scene.cutAndKillLoad, outage: afterDeath, victims: activeNode},
		{name: "busy-split", before: scene.prepareLoad, inject: scene.splitUnderLoad, outage: afterBoot, victims: highestNode, causes: lostNetwork},
	}
}

// guestMemory allows for a thread for each request of the load.
func guestMemory() string {
	if faults := strings.ToLower(*faultsFlag); faults == "all" || strings.Contains(faults, "busy-") {
		return "1536M"
	}
	return "512M"
}

// highestNode loses a split, with two nodes too.
func highestNode(s scene) []*lab.Node { return s.nodes[len(s.nodes)-1:] }

// prepareLoad makes files whose locks no node has cached.
func (s scene) prepareLoad() {
	const batch = 500 // an emulated machine needs a minute for that many
	for first := 0; first < loadFiles; first += batch {
		s.administer(s.active, "files", fmt.Sprintf("mkdir -p %s; cd %[1]s; test -e %[3]d || seq %[2]d %[3]d | xargs touch; sync", loadFolder, first, first+batch-1))
	}
	for _, n := range s.nodes {
		s.inject(n, "echo 2 >/proc/sys/vm/drop_caches")
	}
	s.sleep(15 * time.Second) // the lock manager keeps an unused lock for 8 s
}

// startLoad joins the load's domain on all nodes, and starts its requests on some.
func (s scene) startLoad(busy ...*lab.Node) (kill func()) {
	var loads []*lab.Process
	for _, n := range s.nodes {
		count := 0
		if slices.Contains(busy, n) {
			count = 2 * loadFiles
		}
		n.MustRun("rm", "-f", "/run/load")
		p := n.Start(lab.Command{Args: []string{clientProgram, "load", "-rate", fmt.Sprint(loadRate), "-count", fmt.Sprint(count), "-files", loadFolder, "-after", "/run/load"}})
		p.WaitLine("joined")
		loads = append(loads, p)
	}
	for _, n := range slices.Compact(busy) {
		s.inject(n, "ls -f "+loadFolder+" >/run/listing; touch /run/load")
	}
	s.sleep(2 * time.Second)
	return func() {
		s.note("kill the load")
		for _, p := range loads {
			if complaint := p.Stderr(); complaint != "" {
				s.commandFailed("load", "%.1000s", complaint)
			}
			p.Kill(syscall.SIGKILL)
		}
	}
}

// awaitBacklog waits until a node has queued more than the kernel's default buffer would take.
func (s scene) awaitBacklog(n *lab.Node) {
	if s.fence || s.watchdog {
		return // the fence can come first
	}
	s.sleep(40 * time.Second)
	out, _ := s.try(n, time.Minute, "ss -Htn state established '( sport = 7777 or dport = 7777 )' | sort -nrk 2")
	var unread, queued int
	_, _ = fmt.Sscan(out, &unread, &queued)
	if s.note("%s has queued %d bytes", n.Name(), queued); queued < 96<<10 {
		s.commandFailed("load", "the load is too light, or the send buffer of %s is full: %s", n.Name(), out)
	}
}

func (s scene) cutUnderLoad() {
	kill := s.startLoad(s.idle, s.third)
	s.powerOff(s.active)
	s.awaitBacklog(s.idle)
	s.awaitTakeover(s.active)
	s.checkFence(s.active, quickFence)
	kill()
	s.powerOn(s.active)
}

func (s scene) cutAndKillLoad() {
	kill := s.startLoad(s.idle, s.third)
	s.powerOff(s.active)
	s.awaitBacklog(s.idle)
	kill()
	s.awaitTakeover(s.active)
	s.powerOn(s.active)
}

func (s scene) splitUnderLoad() {
	loser, kill := highestNode(s)[0], s.startLoad(s.nodes...)
	s.note("cut %s off", loser.Name())
	for _, n := range s.nodes[:len(s.nodes)-1] {
		s.cluster.Cut(s.index(n), s.index(loser))
	}
	s.keptOff[loser] = true
	s.awaitBacklog(s.nodes[0])
	decided := s.wait(2*deadTime, func() bool { return isOff(loser) })
	s.cluster.Heal()
	delete(s.keptOff, loser)
	if !decided {
		s.resetByHand(loser, "reset", "still runs after a split of over two minutes")
	}
	s.awaitTakeover(loser)
	kill()
}
