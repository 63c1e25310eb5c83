// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"context"
	"slices"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/lockfault"
)

// withLockFaults adds the waiting joins, the stuck requests and the abandoned leases of this node.
func (c Cluster) withLockFaults(ctx context.Context, o Options) Cluster {
	for _, wait := range waitingJoins(o.root()) {
		// That node is alive, so the advice to start it would be wrong.
		c.Problems = slices.DeleteFunc(c.Problems, func(p Problem) bool { return p.Code == problemcode.NodeDown && p.Subject == wait.Subject })
		c.Problems = append(c.Problems, wait)
	}
	for _, f := range lockfault.Find(ctx, o.System, c.Status) {
		c.Problems = append(c.Problems, Problem{Result: f.Result, Own: true})
	}
	return c.ranked()
}

// waitingJoins returns a problem for each node because of which programs wait before they join a lock domain.
func waitingJoins(root string) (problems []Problem) {
	_, nodes := dlmfs.JoinWait(root)
	for _, n := range nodes {
		problems = append(problems, ownProblem(doctor.Result{
			Check:   "heartbeat",
			State:   doctor.Warning,
			Code:    "heartbeat-unshared",
			Subject: n.Node,
			Found:   n.String() + ", so programs here wait before they join a lock domain",
			Fix:     n.Fix,
		}))
	}
	return problems
}
