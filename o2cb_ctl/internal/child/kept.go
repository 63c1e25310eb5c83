// SPDX-License-Identifier: Apache-2.0

package child

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"syscall"

	"github.com/o2cb-go/o2cb/internal/klog"
	"github.com/o2cb-go/o2cb/internal/reexec"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
)

// retryStop is the process that repeats the stop of a kept heartbeat. It inherits its caller's rights. The service
// o2cb-fence could not do this job, because it cannot see which processes hold locks.
const retryStop = "o2cb-kept"

func init() {
	reexec.Register(retryStop, func(args []string) error {
		if len(args) != 1 {
			return errors.New("only o2cb_ctl calls this program")
		}
		CloseInherited()
		warn := func(message string) { klog.Warn("/", "o2cb: "+message) }
		keeper, name, err := onlineKeeper(libo2cb.New(libo2cb.Options{WarnOfHandOver: warn}))
		if err != nil {
			return err
		}
		return keeper.RetryStop(context.Background(), name, args[0])
	})
}

// StopAfterUnmount drops the reference of a mount that has ended. If locks keep the heartbeat running, it leaves a
// process that repeats the stop.
func StopAfterUnmount(ctx context.Context, m *libo2cb.Manager, region string) error {
	keeper, name, err := onlineKeeper(m)
	if err != nil {
		return fmt.Errorf("stop heartbeat on %s: %w", region, err)
	}
	retry, err := keeper.StopAfterUnmount(ctx, name, region)
	if !retry {
		return err
	}
	return errors.Join(err, startRetry(region))
}

func startRetry(region string) error {
	cmd := reexec.Command(retryStop, region)
	cmd.Dir, cmd.SysProcAttr = "/", &syscall.SysProcAttr{Setsid: true}
	return cmd.Start()
}

func onlineKeeper(m *libo2cb.Manager) (*heartbeat.Keeper, string, error) {
	keeper, err := m.Keeper()
	if err != nil {
		return nil, "", err
	}
	online, err := libo2cb.Watched()
	if online == nil {
		return nil, "", cmp.Or(err, libo2cb.ErrNoCluster)
	}
	return keeper, online.Cluster, nil
}

// Responding returns a target as the argument of a Manager's method. It fails for a device that does not answer.
func Responding(ctx context.Context, target libo2cb.Target) (string, error) {
	if target.Device == "" {
		return target.Region, nil
	}
	return target.String(), CheckResponds(ctx, target.Device)
}
