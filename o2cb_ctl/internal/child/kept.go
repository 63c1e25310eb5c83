// SPDX-License-Identifier: Apache-2.0

package child

import (
	"context"

	"github.com/o2cb-go/o2cb/libo2cb"
)

// retryStop is the process that repeats the stop of a kept heartbeat. Package libo2cb registers it.
const retryStop = "o2cb-kept"

// Responding returns a target as the argument of a Manager's method. It fails for a device that does not answer.
func Responding(ctx context.Context, target libo2cb.Target) (string, error) {
	if target.Device == "" {
		return target.Region, nil
	}
	return target.String(), CheckResponds(ctx, target.Device)
}
