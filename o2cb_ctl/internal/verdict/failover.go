// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// Failover estimates the time from the death of a node until this node can use its locks and files again.
type Failover struct {
	By      string `json:"by"` // what declares the node dead: fence device, watchdog fencing or dead time
	Seconds int    `json:"seconds"`
}

// String returns the estimate for people.
func (f Failover) String() string { return fmt.Sprintf("%d s (%s)", f.Seconds, f.By) }

// The seconds that the kernel needs to recover a dead node. With several survivors, it can sleep a second time.
const (
	recoveryOfTwo  = 5
	recoveryOfMany = 9
)

// addFailovers sets Failover for each other node that takes part in the cluster. nodes must be in the order of
// f.status.Cluster.Nodes.
func (f facts) addFailovers(nodes []Node) {
	var others []*Node
	for i, n := range nodes {
		if !f.status.Cluster.Nodes[i].Local && n.State != fenced && n.State != noHeartbeat {
			others = append(others, &nodes[i])
		}
	}
	recovery := recoveryOfTwo
	if len(others) > 1 {
		recovery = recoveryOfMany
	}
	for _, n := range others {
		n.Failover = failovers(f.status.Fencing, n.Name, float64(f.status.Cluster.Timing.DeadTimeS), recovery)
	}
}

// isController reports whether an agent is for a management controller, which loses its power together with the machine.
func isController(agent string) bool {
	return slices.ContainsFunc([]string{"ipmi", "redfish", "ilo", "idrac", "drac", "imm", "irmc", "amt"}, func(name string) bool {
		return strings.Contains(agent, "fence_"+name)
	})
}

// failovers returns the ways in which the death of a node would be detected, the fastest first. deadTime and recovery
// are in seconds. The dead time is listed only if no faster way works after a loss of the node's power.
func failovers(service fence.Report, node string, deadTime float64, recovery int) (all []Failover) {
	add := func(by string, after float64) { all = append(all, Failover{by, int(math.Round(after)) + recovery}) }
	// A way counts only if o2cb-fence runs, and acts before the dead time is over.
	helps := func(after float64) bool { return service.Running && 0 < after && after < deadTime }
	after, _ := strconv.ParseFloat(cmp.Or(service.FenceAfter, settings.DefaultFenceAfter), 64) // 0 for dry-run and never
	coversPowerLoss := false
	for _, d := range service.Devices {
		if d.Node == node && d.State == fence.DeviceReady && helps(after) {
			add("fence device", after)
			coversPowerLoss = !isController(d.Agent)
		}
	}
	for _, p := range cmp.Or(service.Watchdog, &fence.Watchdog{}).Promises {
		if p.Node == node && helps(p.FenceAfter) {
			add("watchdog fencing", p.FenceAfter)
			coversPowerLoss = true
		}
	}
	if !coversPowerLoss {
		// The kernel waits for one more heartbeat, and each of its rounds takes a little more than 2 s.
		add("dead time", (deadTime+2)*1.05)
	}
	slices.SortStableFunc(all, func(a, b Failover) int { return cmp.Compare(a.Seconds, b.Seconds) })
	return all
}
