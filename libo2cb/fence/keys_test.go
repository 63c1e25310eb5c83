// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
)

// TestFollow: the wait for the dead time is no failure, but half a minute of errors or of silence is.
func TestFollow(t *testing.T) {
	for name, c := range map[string]struct {
		line    *progress // one a second, for 50 s
		took    time.Duration
		problem string
		told    []string
	}{
		"waits": {line: &progress{News: "waiting"}, took: 50 * time.Second, told: []string{"waiting"}},
		"fails": {line: &progress{Problem: "status 0x2"}, took: failureLimit, problem: "status 0x2"},
		"hangs": {took: failureLimit, problem: "does not answer"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			next := func(ctx context.Context, line any) error {
				for patience.Sleep(ctx, time.Second) == nil {
					if time.Since(began) == 50*time.Second {
						line.(*progress).Done = true
						return nil
					}
					if c.line != nil {
						*line.(*progress) = *c.line
						return nil
					}
				}
				return ctx.Err()
			}
			var told []string
			err := follow(t.Context(), next, failureLimit, func(news string) { told = append(told, news) })
			if time.Since(began) != c.took || !slices.Equal(told, c.told) || (err == nil) != (c.problem == "") || err != nil && !strings.Contains(err.Error(), c.problem) {
				t.Errorf("%s: %v after %v, told %q", name, err, time.Since(began), told)
			}
		})
	}
}
