// SPDX-License-Identifier: Apache-2.0

package heartbeat

// This file begins the check of package joinwait when this node's local heartbeats have changed. A failure of it never
// fails a start or a stop.

import (
	"fmt"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/joinwait"
)

// checkJoinsAfterStart begins the check after a region has started. The caller still holds its mutex.
func (k *Keeper) checkJoinsAfterStart(clusterName, region string) {
	c, err := k.kernel.Cluster(clusterName)
	if err != nil {
		k.reportJoinCheck(err)
		return
	}
	if !k.checksJoins(c) || !isRunning(c, region) {
		return
	}
	others, _ := otherRegions(c, region)
	k.reportJoinCheck(joinwait.AfterStart(c, append(others, *c.Region(region))))
}

// checkJoinsAfterStop begins the check after a region of c has stopped.
func (k *Keeper) checkJoinsAfterStop(c *cluster.Cluster, remaining []cluster.Region) {
	if k.checksJoins(c) {
		k.reportJoinCheck(joinwait.AfterStop(c, remaining))
	}
}

// checksJoins is false for a global heartbeat, where all nodes have the same regions. It is also false below another
// root, because the check reads the real machine.
func (k *Keeper) checksJoins(c *cluster.Cluster) bool {
	return k.root == "/" && c.Mode() != cluster.GlobalHeartbeat
}

func (k *Keeper) reportJoinCheck(err error) {
	if err != nil {
		k.report(fmt.Sprintf("cannot check whether another node uses only volumes that are not mounted here: %v", err))
	}
}
