// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"context"
	"errors"
	"fmt"

	"github.com/o2cb-go/o2cb/internal/sys/klog"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/libo2cb/operation"
)

// retryStop inherits its caller's rights. The service o2cb-fence could not do this job, because it cannot see which
// processes hold locks.
const retryStop = operation.RetryStopJob

func init() {
	reexec.Register(retryStop, func(args []string) error {
		if len(args) != 1 {
			return errors.New(retryStop + " needs the name of a region")
		}
		reexec.CloseInherited()
		warn := func(message string) { klog.Warn("/", "o2cb: "+message) }
		keeper, name, err := New(Options{WarnOfHandOver: warn}).keeper()
		if err != nil {
			return err
		}
		return keeper.RetryStop(context.Background(), name, args[0])
	})
}

// ReleaseHeartbeat removes one user of a region as an unmount does. It is for a caller that will not try again.
// The region is a volume's UUID. ReleaseHeartbeat needs root.
//
// If locks still need the region, it returns the refusal as [Manager.StopHeartbeat] does, but the caller is no longer a
// user. It then runs this program again as the process o2cb-kept, which repeats the stop. See HEARTBEAT in o2cb(7).
func (m *Manager) ReleaseHeartbeat(ctx context.Context, region string) error {
	keeper, name, err := m.keeper()
	if err != nil {
		return fmt.Errorf("stop heartbeat on %s: %w", region, err)
	}
	retry, err := keeper.StopAfterUnmount(ctx, name, region)
	if retry && m.root == "/" {
		err = errors.Join(err, reexec.StartDetached(retryStop, region))
	}
	return err
}
