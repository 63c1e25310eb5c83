// SPDX-License-Identifier: Apache-2.0

package dlmtest_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/libo2dlm/dlmtest"
)

// Two nodes change one variable under a lock. The race detector must accept that.
func TestLocksOrderNodes(t *testing.T) {
	ctx := context.Background()
	for name, increment := range map[string]func(*libo2dlm.Domain, *int) error{
		"Lock": func(d *libo2dlm.Domain, n *int) error {
			h, err := d.Lock(ctx, "a", libo2dlm.Exclusive)
			if err != nil {
				return err
			}
			*n++
			return h.ReleaseAndDrop()
		},
		"conversions": func(d *libo2dlm.Domain, n *int) error {
			for {
				h, err := d.Lock(ctx, "a", libo2dlm.Shared)
				if err != nil {
					return err
				}
				if old := *n; h.TryUpgrade() == nil {
					*n = old + 1
					return errors.Join(h.Downgrade(), h.Release())
				}
				if err := h.Release(); err != nil {
					return err
				}
			}
		},
		"Mutex": func(d *libo2dlm.Domain, n *int) error {
			m := d.Mutex("a", nil)
			if err := m.Lock(ctx); err != nil {
				return err
			}
			*n++
			m.Unlock()
			return nil
		},
		"Lease": func(d *libo2dlm.Domain, n *int) error {
			l := d.Lease("a", &libo2dlm.LeaseOptions{Poll: time.Millisecond})
			if err := l.Campaign(ctx, nil); err != nil {
				return err
			}
			*n++
			_ = l.Resign(ctx) // on a busy host, clearing the record can time out
			return nil
		},
		"Semaphore": func(d *libo2dlm.Domain, n *int) error {
			p, err := d.Semaphore("a", 1).Acquire(ctx)
			if err != nil {
				return err
			}
			*n++
			return p.Release()
		},
	} {
		t.Run(name, func(t *testing.T) {
			const nodes, rounds = 2, 20
			c, sum := dlmtest.New(t.TempDir()), 0
			var all sync.WaitGroup
			for range nodes {
				node, err := c.Node("shop")
				if err != nil {
					t.Fatal(err)
				}
				defer node.Close()
				all.Go(func() {
					for range rounds {
						if err := increment(node.Domain, &sum); err != nil {
							t.Error(err)
						}
					}
				})
			}
			if all.Wait(); sum != nodes*rounds {
				t.Errorf("the sum is %d, want %d", sum, nodes*rounds)
			}
		})
	}
}
