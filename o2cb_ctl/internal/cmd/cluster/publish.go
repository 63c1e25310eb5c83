// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// PublishAfter follows a verb that may have changed the cluster. It shows the other nodes the new
// configuration, and starts the service o2cb-fence. If that fails, the verb has still succeeded.
func PublishAfter(env *front.Env, cmd *cobra.Command) {
	if dryRun, err := cmd.Flags().GetBool("dry-run"); err == nil && dryRun {
		return
	}
	if cmd.CommandPath() == "o2cb_ctl configure" {
		child.Republish(cmd.Context(), env.Manager(false))
	}
	changing := []string{"o2cb_ctl online", "o2cb_ctl apply", "o2cb_ctl undo", "o2cb_ctl import", "o2cb_ctl heartbeat start", "o2cb_ctl heartbeat stop"}
	if slices.Contains(changing, cmd.CommandPath()) {
		_, _ = env.Manager(false).Publish(cmd.Context(), child.PeerOptions())
		child.EnsureFence(cmd.Context(), env.Root, env.Std.Err)
	}
}
