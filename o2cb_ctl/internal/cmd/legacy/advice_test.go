// SPDX-License-Identifier: Apache-2.0

package legacy

import (
	"io"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// The warning is for a number 0 that the program has chosen, and not for one that the user has typed.
func TestWarningOfNumberZero(t *testing.T) {
	for options, want := range map[string]bool{"--ip 10.0.0.1": true, "--ip 10.0.0.1 --number 0": false} {
		root := fixture.Tree(t, map[string]string{"etc/ocfs2/cluster.conf": "cluster:\n\tname = web\n\tnode_count = 0\n"})
		var stderr strings.Builder
		args := append([]string{"o2cb", "--root", root}, strings.Fields("add-node "+options+" web a")...)
		status := RunO2CB(t.Context(), args, cli.Streams{Out: io.Discard, Err: &stderr})
		if status != 0 || strings.Contains(stderr.String(), "has the number 0") != want {
			t.Errorf("%s: status %d, messages %q", options, status, stderr.String())
		}
	}
}
