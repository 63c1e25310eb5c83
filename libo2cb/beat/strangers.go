// SPDX-License-Identifier: Apache-2.0

package beat

import (
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Strangers describes the nodes that write heartbeats to a region but are not in its cluster, or
// returns "" if there are none. They are dangerous, because this node would replay their journals
// while they are alive.
func Strangers(clusterName string, beating []int, has func(number int) bool) string {
	unknown := slices.DeleteFunc(slices.Clone(beating), has)
	if len(unknown) == 0 {
		return ""
	}
	numbers := strings.ReplaceAll(strings.Trim(fmt.Sprint(unknown), "[]"), " ", ", ")
	return fmt.Sprintf("cluster %s has no node of number %s, which beats there: another cluster uses the volume, or this node's cluster.conf lacks nodes",
		clusterName, numbers)
}

// reportStrangers logs which nodes beat in a region and must not, once.
func (m *Monitor) reportStrangers(r cluster.Region, running *Running) {
	w := m.regions[r.Name]
	if w.meter == nil || len(running.Nodes) == 0 {
		return
	}
	beating, _ := writersSince(&w.meter.region, w.meter.region.Ended.Add(-watchTime))
	found := Strangers(running.Cluster, beating, func(number int) bool { return slices.Contains(running.Nodes, number) })
	if found != "" && found != w.strangers {
		m.options.Log.Warnf("Region %s on /dev/%s: %s", r.Name, r.Device, found)
	}
	w.strangers = found
}
