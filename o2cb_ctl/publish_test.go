// SPDX-License-Identifier: Apache-2.0

package main

import (
	"maps"
	"path"
	"reflect"
	"runtime"
	"testing"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/complete"
)

// TestVerbsThatPublish: a verb that lost its PostRun would leave the node without o2cb-fence.
func TestVerbsThatPublish(t *testing.T) {
	env := &front.Env{}
	steps := map[string]string{}
	complete.Visit(newRoot(env), func(cmd *cobra.Command) {
		if cmd.PostRun != nil {
			steps[cmd.CommandPath()] = path.Ext(runtime.FuncForPC(reflect.ValueOf(cmd.PostRun).Pointer()).Name())
		}
	})
	const startsFence, republishes = ".PublishAndStartFence-fm", ".Republish-fm" // Go's names of method values
	want := map[string]string{
		"o2cb_ctl online":          startsFence,
		"o2cb_ctl apply":           startsFence,
		"o2cb_ctl undo":            startsFence,
		"o2cb_ctl import":          startsFence,
		"o2cb_ctl heartbeat start": startsFence,
		"o2cb_ctl heartbeat stop":  startsFence,
		"o2cb_ctl configure":       republishes,
		"o2cb_ctl load":            republishes,
	}
	if !maps.Equal(steps, want) {
		t.Errorf("the verbs end with %v, want %v", steps, want)
	}
}
