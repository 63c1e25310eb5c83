// SPDX-License-Identifier: Apache-2.0

package child

import (
	"context"

	"github.com/o2cb-go/o2cb/libo2cb"
)

const checkHeartbeat = "o2cb_ctl check-heartbeat"

func init() {
	register(checkHeartbeat, func(ctx context.Context, root string, devices []string) (struct{}, error) {
		return struct{}{}, libo2cb.NewDryRun(libo2cb.Options{Root: root}).CheckHeartbeat(ctx, devices[0])
	})
}

// CheckHeartbeat is [libo2cb.DryRun.CheckHeartbeat] in a child process.
func CheckHeartbeat(ctx context.Context, root, device string) error {
	_, err := ask[struct{}](ctx, "check "+device, checkHeartbeat, root, []string{device})
	return err
}
