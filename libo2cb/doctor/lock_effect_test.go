// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/libo2cb"
)

// A stopped o2cb-fence is one problem, which names its effect on locks if programs use any.
func TestStoppedServiceNamesLocks(t *testing.T) {
	stopped := Result{Code: problemcode.FenceServiceStopped, Found: "it does not run"}
	for _, c := range []struct {
		domain  string
		running bool
		before  []Result
		results int
		named   bool
	}{
		{domain: "shop", results: 1, named: true},
		{domain: "shop", before: []Result{stopped}, results: 1, named: true},
		{domain: "clinit", before: []Result{stopped}, results: 1},
		{domain: "o2cb-peers"},
		{domain: "shop", running: true},
	} {
		status := libo2cb.Status{Domains: []libo2cb.Domain{{Name: c.domain}}}
		status.Fencing.Running = c.running
		got := withLockEffect(status, c.before)
		if len(got) != c.results || len(got) > 0 && strings.Contains(got[0].Found, "killed program") != c.named {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
