// SPDX-License-Identifier: Apache-2.0

package outside

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/outside/history"
)

// fenceReport is a part of the output of "o2cb_ctl fence --json".
type fenceReport struct {
	Devices  []struct{ Node, State string } `json:"fence_devices"`
	Watchdog struct {
		Promises []struct {
			FenceAfter float64 `json:"fence_after_s"`
		}
	} `json:"watchdog_fencing"`
	Fenced []struct {
		Node, Cause string
		Time        time.Time
	}
}

// askFence returns a node's report, and its text or the error for a message.
func (r *run) askFence(n *lab.Node) (report fenceReport, text string) {
	out, err := r.try(n, time.Minute, "o2cb_ctl fence --json")
	_ = json.Unmarshal([]byte(out), &report) // the caller shows the text
	if err != nil {
		out += err.Error()
	}
	return report, out
}

// awaitFencing waits until each node could fence each other one, by each means that the cluster has.
func (r *run) awaitFencing() {
	if !r.fence && !r.watchdog {
		return
	}
	for _, n := range r.nodes {
		for end := time.Now().Add(3 * time.Minute); ; r.sleep(time.Second) {
			report, text := r.askFence(n)
			devices, promises, others := 0, 0, len(r.nodes)-1
			for _, d := range report.Devices {
				if d.Node != n.Name() && d.State == "ready" {
					devices++
				}
			}
			for _, p := range report.Watchdog.Promises {
				if p.FenceAfter > 0 {
					promises++
				}
			}
			if (!r.fence || devices == others) && (!r.watchdog || promises == others) {
				break
			}
			if time.Now().After(end) {
				r.t.Fatalf("%s does not become ready to fence the other nodes:\n%s\n%s", n.Name(), text, r.describe())
			}
		}
	}
}

// quickFence is how soon a node must be fenced with the default timeout of watchdog fencing, which promises 6.6 s.
const quickFence = deadTime / 2

// checkFence checks that watchdog fencing, or a fence device, has fenced a node within a limit. The node must still be
// off or paused, because its next heartbeat clears the record.
func (r *run) checkFence(victim *lab.Node, limit time.Duration) {
	if !r.watchdog {
		return
	}
	problem := ""
	for _, n := range r.nodes {
		if n == victim {
			continue
		}
		report, text := r.askFence(n)
		problem = fmt.Sprintf("%s has not fenced %s: %s", n.Name(), victim.Name(), text)
		for _, e := range report.Fenced {
			if e.Node != victim.Name() || e.Cause != "watchdog" && !r.fence {
				continue
			}
			after := e.Time.Sub(r.began.Add(r.current.Struck)).Round(time.Second)
			if after <= limit {
				r.note("%s was fenced after about %v; the cause is %s", e.Node, after, e.Cause)
				return
			}
			problem = fmt.Sprintf("%s was fenced after %v; the limit is %v", e.Node, after, limit)
		}
	}
	r.current.Watchdog = append(r.current.Watchdog, history.Trouble{Subject: "fence", Text: problem})
}

// withWatchdog returns a fault as it is with watchdog fencing.
func (f fault) withWatchdog() fault {
	switch f.name {
	case "cut-active", "cut-idle", "busy-cut", "busy-kill":
		f.causes = append(slices.Clone(f.causes), "fence")
	case "pause-jump", "pause-still", "server-errors": // after server-errors, the first reset can leave a node alone without its disk
		f.causes = append(slices.Clone(f.causes), "watchdog")
	}
	return f
}

// enableWatchdog switches watchdog fencing on in the running cluster. The timeout is long enough for a host that
// starves its guests, and the fence still comes 37 s before the kernel's verdict.
func (s scene) enableWatchdog() {
	for _, n := range s.nodes {
		s.administer(n, "configure", "o2cb_ctl configure --watchdog-fencing=20")
	}
	s.watchdog = true
	s.awaitFencing()
}

// cutForGood cuts the power of the active node, and leaves it off. Its return would take minutes.
func (s scene) cutForGood() {
	s.awaitPromise()
	s.powerOff(s.active)
	s.awaitTakeover(s.active)
	s.checkFence(s.active, afterDeath)
}

// isolate cuts all links of some nodes, and waits for the end of the outage. The nodes must have reset themselves by
// then, and boot only afterwards.
func (s scene) isolate(nodes []*lab.Node, outage func()) {
	for _, n := range nodes {
		s.keptOff[n] = true
		for _, other := range s.cluster.Nodes() {
			if other != n {
				s.cluster.Cut(s.index(n), s.index(other))
			}
		}
	}
	outage()
	running := slices.DeleteFunc(slices.Clone(nodes), isOff)
	s.cluster.Heal()
	for _, n := range nodes {
		delete(s.keptOff, n)
	}
	for _, n := range running {
		s.resetByHand(n, "reset", "still runs without its disk and the network")
	}
	s.sleep(0) // boots the others
}

func (s scene) cutCable() {
	s.isolate(activeNode(s), func() {
		if s.wait(quickFence, func() bool { return isOff(s.active) }) {
			s.note("%s is off after %.1f s", s.active.Name(), (s.now() - s.current.Struck).Seconds())
		}
		s.awaitTakeover(s.active)
		s.checkFence(s.active, quickFence)
	})
}

func (s scene) cutSwitch() { s.isolate(s.nodes, func() { s.sleep(20 * time.Second) }) }

// stopFence leaves the reset to softdog. The kernel writes heartbeats until then, so the others may wait for the dead time.
func (s scene) stopFence() {
	s.inject(s.active, "systemctl kill --kill-whom=main -s STOP o2cb-fence")
	if !s.wait(quickFence, s.activeWentDown) {
		s.resetByHand(s.active, "reset", "still runs 30 s after o2cb-fence was stopped")
	}
	s.awaitTakeover(s.active)
}
