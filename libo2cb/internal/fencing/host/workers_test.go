// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// Each disk needs exactly one guard, and only while this node uses it.
func TestWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running [3]atomic.Int32
		work := func(ctx context.Context, job int) {
			running[job].Add(1)
			<-ctx.Done()
			running[job].Add(-1)
		}
		w := Workers[int]{}
		w.Match(t.Context(), []int{0, 1}, work)
		cancelled := w.Match(t.Context(), []int{1, 2}, work)
		synctest.Wait()
		got := []int32{running[0].Load(), running[1].Load(), running[2].Load()}
		if !slices.Equal(got, []int32{0, 1, 1}) || !slices.Equal(cancelled, []int{0}) {
			t.Errorf("the jobs have %v goroutines, and %v were cancelled", got, cancelled)
		}
	})
}
