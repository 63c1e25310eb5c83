// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"slices"
	"testing"

	"github.com/o2cb-go/o2cb/internal/fixture"
	"github.com/o2cb-go/o2cb/libo2cb"
)

// TestAppArmorIsNoWarning: Debian enforces profiles by default.
func TestAppArmorIsNoWarning(t *testing.T) {
	e := &examination{root: t.TempDir()}
	for profiles, want := range map[string]int{"shop (complain)\n": 0, "shop (enforce)\n": 1} {
		fixture.Write(t, e.root, map[string]string{"sys/kernel/security/apparmor/profiles": profiles})
		if results := e.confinement(t.Context()); len(results) != want || Worst(results) != OK {
			t.Errorf("%q: %+v", profiles, results)
		}
	}
}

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
