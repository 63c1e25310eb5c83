// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// BenchmarkIdle measures a daemon whose groups each have an HTTP check. It needs no guest, and so it has no cluster and
// no units. The processor time includes the web server's.
func BenchmarkIdle(b *testing.B) {
	var checks atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { checks.Add(1) }))
	defer server.Close()
	for _, groups := range []int{1, 10, 100} {
		b.Run(fmt.Sprint(groups), func(b *testing.B) {
			var table []byte
			for i := range groups {
				table = fmt.Appendf(table, "g%[1]d:a:run,:respawn:exec sleep 9999\n:::boot:g%[1]d=run\n:::check:g%[1]d=%s\n", i, server.URL)
			}
			config := Config{Table: filepath.Join(b.TempDir(), "cltab"), Dir: b.TempDir(), Sessions: true}
			if err := os.WriteFile(config.Table, table, 0o644); err != nil {
				b.Fatal(err)
			}
			ctx, stop := context.WithCancel(b.Context())
			ended := make(chan error)
			go func() { ended <- Run(ctx, config) }()
			time.Sleep(15 * time.Second) // the start is not measured
			checks.Store(0)
			before := fixture.ProcessorTime()
			for b.Loop() {
				time.Sleep(40 * time.Second)
			}
			b.ReportMetric(100*(fixture.ProcessorTime()-before).Seconds()/b.Elapsed().Seconds(), "%cpu")
			b.ReportMetric(float64(checks.Load())/b.Elapsed().Seconds(), "checks/s")
			stop()
			if err := <-ended; err != nil || checks.Load() < int64(groups) {
				b.Fatalf("%d checks: %v", checks.Load(), err)
			}
		})
	}
}
