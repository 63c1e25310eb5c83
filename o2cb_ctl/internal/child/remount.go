// SPDX-License-Identifier: Apache-2.0

package child

import (
	"context"
	"errors"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/barrier"
)

// addBarrier is the job of AddBarrier.
const addBarrier = "o2cb_ctl add-barrier"

func init() {
	register(addBarrier, func(_ context.Context, root string, args []string) (struct{}, error) {
		if len(args) != 1 {
			return struct{}{}, errors.New("name one mount point")
		}
		return struct{}{}, barrier.Add(root, args[0])
	})
}

// AddBarrier is [barrier.Add] in a child process.
func AddBarrier(ctx context.Context, root, target string) error {
	_, err := ask[struct{}](ctx, "remount", addBarrier, root, []string{target})
	return err
}
