// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"slices"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb"
)

// TestSocketLabel: only the fault that a reboot ends reaches the verdict.
func TestSocketLabel(t *testing.T) {
	for label, inVerdict := range map[string]bool{"old": true, "refused": false} {
		e := &examination{root: t.TempDir(), status: libo2cb.Status{Online: true, Cluster: &libo2cb.ClusterStatus{}, SocketLabel: label}}
		names := func(r Result) bool { return r.Code == "socket-label-"+label }
		if !slices.ContainsFunc(e.confinement(t.Context()), names) || slices.ContainsFunc(Problems(e.status), names) != inVerdict {
			t.Errorf("%s: doctor %+v, verdict %+v", label, e.confinement(t.Context()), Problems(e.status))
		}
	}
}
