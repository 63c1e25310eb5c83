// SPDX-License-Identifier: Apache-2.0

package stall

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// TestErrorsAreLogged: a lasting error is logged once, a short one is not, and neither counts as a stall.
func TestErrorsAreLogged(t *testing.T) {
	for _, broken := range []string{"configuration", "disks", "connections"} {
		for lasts, want := range map[time.Duration]int{4 * time.Second: 0, time.Hour: 1} {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				fail := func(source string) error {
					if source == broken && time.Since(start) < lasts {
						return errors.New("broken")
					}
					return nil
				}
				w := watcher{
					readLayout: func(string) (layout, error) { return layout{cluster: &cluster.Cluster{}}, fail("configuration") },
					readDisks: func(_ context.Context, _ request) ([]diskState, error) {
						if broken == "configuration" {
							return nil, nil
						}
						return []diskState{{Disk: disk{Device: "sdb"}}}, fail("disks")
					},
					readLinks: func(*cluster.Cluster) (map[int]time.Duration, error) { return nil, fail("connections") },
				}
				logged := make(chan string, 10000)
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				w.logf = func(format string, args ...any) { logged <- fmt.Sprintf(format, args...) }
				w.run(ctx, func(reason string) { t.Errorf("%s: a stall: %q", broken, reason) })
				if got := len(logged); got != want || got > 0 && !strings.HasSuffix(<-logged, broken+": broken") {
					t.Errorf("%s for %v: %d messages, want %d that name it", broken, lasts, got, want)
				}
			})
		}
	}
}
