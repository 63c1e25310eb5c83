// SPDX-License-Identifier: Apache-2.0

package front

import (
	"context"

	"github.com/o2cb-go/o2cb/internal/sys/lsm"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
)

// Finish runs after a command has succeeded. It logs what the command has changed in the kernel. It also makes the
// cluster's systemd unit active if the cluster is online, and otherwise inactive. A failure here is only a warning.
func (env *Env) Finish(ctx context.Context) {
	env.logChanges()
	if len(env.changed) > 0 {
		if fault := lsm.CheckListener(env.Root); fault != "" {
			env.notify("warning: " + fault.Problem() + "; " + fault.Fix())
		}
	}
	concernsUnit := len(env.changed) > 0 || env.StartsOrStops
	if !concernsUnit || !daemon.CanSetState(env.Root) {
		return
	}
	options := env.Options(true)
	options.SkipLocks = true
	status, err := libo2cb.New(options).Status(ctx)
	if err == nil {
		err = daemon.ClusterUnit.SetState(ctx, status.Online)
	}
	if err != nil {
		cli.Printf(env.Std.Err, "o2cb_ctl: warning: %v\n", err)
	}
}
