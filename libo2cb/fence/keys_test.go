// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"encoding/json"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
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
			out, in := io.Pipe()
			go func() {
				for range 50 {
					if c.line != nil {
						_ = json.NewEncoder(in).Encode(c.line)
					}
					time.Sleep(time.Second)
				}
				_ = json.NewEncoder(in).Encode(progress{Done: true})
			}()
			began := time.Now()
			var told []string
			err := follow(t.Context(), out, failureLimit, func(news string) { told = append(told, news) })
			if time.Since(began) != c.took || !slices.Equal(told, c.told) || (err == nil) != (c.problem == "") || err != nil && !strings.Contains(err.Error(), c.problem) {
				t.Errorf("%s: %v after %v, told %q", name, err, time.Since(began), told)
			}
			time.Sleep(time.Minute)
		})
	}
}
