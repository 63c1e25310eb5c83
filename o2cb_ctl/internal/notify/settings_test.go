// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

func TestLastMessage(t *testing.T) {
	const ops = "ops@example.org"
	for name, test := range map[string]struct {
		values []string // at successive polls; the last one stays
		retry  time.Duration
		want   int
	}{
		"removed":                 {[]string{ops, ""}, 0, 1},
		"damaged":                 {[]string{ops, "ops"}, 0, 1},
		"removed with its server": {[]string{ops, ""}, maxRetry, lastMessageAttempts},
		"absent for a moment":     {[]string{ops, "", ops}, 0, 0},
		"another recipient":       {[]string{ops, "new@example.org"}, 0, 0},
		"never set":               {[]string{""}, 0, 0},
	} {
		var w settingsWatch
		got := map[string]int{}
		for i := range 300 {
			now := time.Unix(0, 0).Add(time.Duration(i) * pollTime)
			w.update(&settings.Settings{Notify: test.values[min(i, len(test.values)-1)]}, now)
			w.tellFormer(now, func(to string) time.Duration { got[to]++; return test.retry })
		}
		if got[ops] != test.want || len(got) != min(test.want, 1) {
			t.Errorf("%s: got %v, want %d attempts", name, got, test.want)
		}
	}
}
