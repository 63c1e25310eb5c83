// SPDX-License-Identifier: Apache-2.0

package front

import (
	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
)

// PublishAndStartFence is the PostRun of a verb that can change the running cluster or its heartbeats. It shows the
// other nodes the new configuration, and starts the service o2cb-fence. Without that service, a node that was
// declared dead could continue to write. If either step fails, the verb has still succeeded.
func (env *Env) PublishAndStartFence(cmd *cobra.Command, _ []string) {
	if isDryRun(cmd) {
		return
	}
	_, _ = env.Manager(false).Publish(cmd.Context(), child.PeerOptionsAt(env.Root))
	child.EnsureFence(cmd.Context(), env.Root, env.Std.Err)
}

// Republish is the PostRun of a verb that can change the settings that other nodes compare with theirs, but
// starts no cluster. It does not start o2cb-fence. If it fails, the verb has still succeeded.
func (env *Env) Republish(cmd *cobra.Command, _ []string) {
	if isDryRun(cmd) {
		return
	}
	child.Republish(cmd.Context(), env.Manager(false))
}

// isDryRun reports whether the verb has the flag --dry-run, and it is set.
func isDryRun(cmd *cobra.Command) bool {
	dryRun, err := cmd.Flags().GetBool("dry-run")
	return err == nil && dryRun
}
