// SPDX-License-Identifier: Apache-2.0

// Package heartbeat has the verbs about shared disks: volume shows what is on them, heartbeat
// starts, stops and shows the regions there.
package heartbeat

import (
	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// Verbs returns the verbs about shared disks.
func Verbs(env *front.Env) []*cobra.Command {
	return []*cobra.Command{newHeartbeat(env), newVolume(env)}
}
