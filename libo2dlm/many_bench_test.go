// SPDX-License-Identifier: Apache-2.0

package libo2dlm_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// BenchmarkManyMutexes locks many mutexes once, so that all stay cached. It also times the next Lock after a pause, in
// which a process with few marks sets them. The claims and marks are those of dlmfs, but the locks are plain files.
func BenchmarkManyMutexes(b *testing.B) {
	for _, count := range []int{1000, 10000} {
		b.Run(strconv.Itoa(count), func(b *testing.B) {
			var next time.Duration
			for b.Loop() {
				d := joinNode(b, b.TempDir(), libo2dlm.JoinOptions{})
				lockOnce := func(name string) {
					m := d.Mutex(name, &libo2dlm.MutexOptions{Idle: -1})
					if err := m.Lock(b.Context()); err != nil {
						b.Fatal(err)
					}
					m.Unlock()
				}
				for i := range count {
					lockOnce(strconv.Itoa(i))
				}
				b.StopTimer()
				time.Sleep(300 * time.Millisecond)
				began := time.Now()
				lockOnce("next")
				next = max(next, time.Since(began))
				d.Close()
				b.StartTimer()
			}
			b.ReportMetric(next.Seconds()*1000, "ms/next-lock")
		})
	}
}
