// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"context"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/lockfault"
)

// withLockFaults adds the stuck requests and the abandoned leases of this node.
func (c Cluster) withLockFaults(ctx context.Context, o Options) Cluster {
	for _, f := range lockfault.Find(ctx, o.System, c.Status) {
		c.Problems = append(c.Problems, Problem{Result: f.Result, Own: true})
	}
	return c.ranked()
}
