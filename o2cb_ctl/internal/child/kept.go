// SPDX-License-Identifier: Apache-2.0

package child

import (
	"context"

	"github.com/o2cb-go/o2cb/libo2cb"
)

// retryStop is the process that retries the stop of a heartbeat which had to keep running because locks depend on
// it. Package libo2cb registers it.
const retryStop = "o2cb-kept"

// Responding returns a target in the form that the methods of a Manager take. If the target is a device, Responding
// fails unless the device responds.
func Responding(ctx context.Context, target libo2cb.Target) (string, error) {
	if target.Device == "" {
		return target.Region, nil
	}
	return target.String(), CheckResponds(ctx, target.Device)
}
