// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// A local heartbeat that stays behind resets its node when the disk is removed, and writes into a disk that is reused.
// So each test ends with a check that every local heartbeat has a reason: a mount, a lock in use, clinit, an explicit
// start, or a call of LeavesHeartbeats.

// LeavesHeartbeats says that the test leaves heartbeats without a user on this node on purpose, and why. It lasts until
// the node's power is cut.
func (n *Node) LeavesHeartbeats(why string) {
	n.cluster.tb.Helper()
	n.cluster.tb.Logf("lab: %s may keep heartbeats: %s", n.name, why)
	if g := n.latest(); g != nil {
		g.intended.add(anyDisk)
	}
}

// intendedHeartbeats are the disks whose heartbeats need no user. mu guards disks.
type intendedHeartbeats struct {
	mu    sync.Mutex
	disks []string // as the kernel names them, or anyDisk
}

const anyDisk = "*"

func (h *intendedHeartbeats) add(disk string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.disks = append(h.disks, disk)
}

func (h *intendedHeartbeats) has(disk string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Contains(h.disks, disk) || slices.Contains(h.disks, anyDisk)
}

var (
	explicitStart = regexp.MustCompile(`(?:heartbeat start|hb_ctl(?:\.\S+)? -S)\b([^;&|\n]*)`)
	kernelDisk    = regexp.MustCompile(`/dev/((?:ubd|vd|sd)[a-z]|nbd\d+|loop\d+)\b`)
)

// addStarts adds the disks on which a command starts a heartbeat. A label or a variable may stand for any disk.
func (h *intendedHeartbeats) addStarts(command []string) {
	for _, start := range explicitStart.FindAllStringSubmatch(strings.Join(command, " "), -1) {
		disks := kernelDisk.FindAllStringSubmatch(start[1], -1)
		if disks == nil {
			h.add(anyDisk)
		}
		for _, disk := range disks {
			h.add(disk[1])
		}
	}
}

// listUnused prints the disks of the local heartbeats that have no user. It reads no shared disk. The init script
// records its explicit starts in /run/o2cb/heartbeats.
const listUnused = `cd /sys/kernel/config/cluster/*/heartbeat 2>/dev/null && read -r mode <mode && [ "$mode" = local ] || exit 0
for region in */; do
	region=${region%/}
	read -r disk 2>/dev/null <"$region/dev" || continue
	[ -d "/sys/fs/ocfs2/$disk" ] || [ -e "/run/o2cb/heartbeats/$region" ] || grep -qs "$region" /run/clinit/regions || echo "$disk"
done`

// findUser succeeds if a process has a lock or is mounting a volume. Either may need any region.
const findUser = `ls -l /proc/[0-9]*/fd 2>/dev/null | grep -q ' /dlm/' || grep -qs '^mount\.ocfs2' /proc/[0-9]*/comm`

const describeStrays = `grep ocfs2 /proc/mounts; ls /dlm; ps -e -o pid,stat,args | grep -v '\['; dmesg | grep -i o2cb | tail -n 5`

const (
	strayTime  = time.Minute      // outlasts two retries of a stop, with their comparisons
	answerTime = 10 * time.Second // a node that takes longer hangs, as its test has intended
)

// checkHeartbeats fails the test if a heartbeat runs without a reason. It skips the nodes that are off or paused.
func (c *Cluster) checkHeartbeats() {
	if c.tb.Failed() {
		return
	}
	began := time.Now()
	var all sync.WaitGroup
	for _, n := range c.nodes {
		if g := n.latest(); g != nil && !g.paused.Load() && !g.intended.has(anyDisk) {
			all.Go(func() { n.checkHeartbeats(g) })
		}
	}
	all.Wait()
	if took := time.Since(began); took > time.Second {
		c.tb.Logf("lab: the check of the heartbeats took %v", took.Round(100*time.Millisecond))
	}
}

func (n *Node) checkHeartbeats(g *guest) {
	g.session.expectEnd() // the test is over, so a reset from now on is not its failure
	ask := func(script string) (Result, error) {
		ctx, cancel := context.WithTimeout(context.Background(), answerTime)
		defer cancel()
		return n.Exec(ctx, Command{Args: []string{"sh", "-c", script}})
	}
	for deadline := time.Now().Add(strayTime); ; time.Sleep(time.Second / 2) {
		unused, err := ask(listUnused)
		disks := slices.DeleteFunc(strings.Fields(unused.Stdout), g.intended.has)
		if err != nil || len(disks) == 0 {
			return
		}
		if user, err := ask(findUser); err != nil || user.Status == 0 {
			return
		}
		if time.Now().After(deadline) {
			state, _ := ask(describeStrays)
			n.cluster.tb.Errorf("lab: %s has a heartbeat without a mount, a lock or an explicit start on %s; if the test intends that, call LeavesHeartbeats\n%s",
				n.name, strings.Join(disks, ", "), state.Stdout)
			return
		}
	}
}
