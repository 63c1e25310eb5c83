// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

func TestAnnounceReservation(t *testing.T) {
	for name, c := range map[string]struct {
		config, setting string
		want            bool
	}{
		"the default":  {config: "cluster:\n", want: true},
		"switched off": {config: "cluster:\n", setting: "false"},
		"required":     {config: "cluster:\n", setting: "true"},
		"no node":      {},
	} {
		var out strings.Builder
		env := &front.Env{Root: t.TempDir(), Std: cli.Streams{Out: &out}}
		fixture.Write(t, env.Root, map[string]string{
			"etc/ocfs2/cluster.conf": c.config,
			"etc/default/o2cb":       "O2CB_STORAGE_FENCING=" + c.setting + "\n",
		})
		announceReservation(env)
		if strings.Contains(out.String(), "reserves each suitable disk") != c.want {
			t.Errorf("%s: the output is %q", name, out.String())
		}
	}
}
