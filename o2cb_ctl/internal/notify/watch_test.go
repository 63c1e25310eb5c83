// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb"
)

// TestLocksAnswer: a busy node uses the receipt, and only a failed comparison in a stable cluster costs a retry.
func TestLocksAnswer(t *testing.T) {
	failed := &libo2cb.PeerReport{}
	for name, c := range map[string]struct {
		comparison      *libo2cb.PeerReport
		cluster         observation
		locksHang       bool
		want, wantRetry bool
	}{
		"an idle node":    {comparison: &libo2cb.PeerReport{Published: true}, want: true},
		"a busy node":     {comparison: failed, want: true, wantRetry: true},
		"locks that hang": {comparison: failed, locksHang: true, wantRetry: true},
		"a stall":         {comparison: failed, cluster: observation{stalled: true}},
		"a shutdown":      {comparison: failed, cluster: observation{leaving: true}},
		"an overdue node": {},
	} {
		retried := false
		got := locksAnswer(c.comparison, c.cluster, func() bool { retried = true; return !c.locksHang })
		if got != c.want || retried != c.wantRetry {
			t.Errorf("%s: got %v and retry %v, want %v and %v", name, got, retried, c.want, c.wantRetry)
		}
	}
}
