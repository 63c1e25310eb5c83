// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// defaultCluster runs with the default timeouts.
type defaultCluster struct{ Cluster }

func (defaultCluster) Running() (*cluster.Cluster, error) { return &cluster.Cluster{Name: "web"}, nil }

func TestRetryWhileNodeSilent(t *testing.T) {
	const never = time.Hour
	for name, test := range map[string]struct {
		err             error
		blocked, silent time.Duration // how long the step fails, and how long the other node does not answer
		succeeds        bool
		seconds         int
	}{
		"a join waits for a paused node":  {usage.ErrDomainsChange, 20 * time.Second, 20 * time.Second, true, 20},
		"a request waits for a dead node": {&StuckError{}, 62 * time.Second, 62 * time.Second, true, 62},
		"a request waits for a live node": {&StuckError{}, never, 0, false, 0},
		"a removal hangs for ever":        {usage.ErrDomainsChange, never, 0, false, 6},
		"the node is never declared dead": {usage.ErrDomainsChange, never, never, false, 72},
		"another error beside that node":  {errors.New("busy"), never, never, false, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			e := &evictor{Options: Options{Cluster: defaultCluster{}}}
			e.SilentNodes = func() []string {
				if since := time.Since(began); since < test.silent {
					return []string{"beta"}
				}
				return nil
			}
			notified := false
			e.Notify = func(string) { notified = true }
			err := e.retryWhileNodeSilent(t.Context(), func(context.Context) error {
				if time.Since(began) < test.blocked {
					return test.err
				}
				return nil
			})
			if seconds := int(time.Since(began).Seconds()); (err == nil) != test.succeeds || seconds != test.seconds {
				t.Errorf("%s: %v after %d s", name, err, seconds)
			}
			if waited := test.silent > 0 && test.seconds > 0; notified != waited {
				t.Errorf("%s: notified is %t", name, notified)
			}
		})
	}
}
