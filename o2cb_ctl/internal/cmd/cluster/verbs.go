// SPDX-License-Identifier: Apache-2.0

// Package cluster has the verbs that bring a cluster up, change it and take it down: load, online, plan,
// apply, undo, offline and unload. It also has the flag --force, which stops the users of the cluster.
package cluster

import (
	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// Verbs returns the verbs that bring a cluster up, change it and take it down.
func Verbs(env *front.Env) []*cobra.Command {
	return []*cobra.Command{newLoad(env), newUnload(env), newOnline(env), newOffline(env), newPlan(env), newApply(env), newUndo(env)}
}
