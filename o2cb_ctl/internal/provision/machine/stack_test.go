// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"strings"
	"testing"
)

func TestStartAfterPacemaker(t *testing.T) {
	f := newFixture(t)
	f.write("/etc/default/o2cb", "O2CB_STACK=pcmk\n")
	f.mkdir("/etc/ocfs2")
	f.mkdir("/sys/kernel/config/cluster/web")
	f.must(f.Start(t.Context(), Membership{Cluster: "web", Config: oneNode}))
	if got := f.read("/etc/default/o2cb"); !strings.Contains(got, "O2CB_STACK=o2cb") {
		t.Errorf("the settings are %q", got)
	}
}
