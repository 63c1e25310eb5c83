// SPDX-License-Identifier: Apache-2.0

package daemon

import "testing"

func TestWillRestart(t *testing.T) {
	for jobs, want := range map[string]bool{
		"": false,
		"7 clinit.service restart running\n8 clnbd.service  restart running\n": true,
		"7 clinit.service restart running\n8 clnbd.service  stop    running\n": false,
		"8 clnbd.service start running\n":                                      true,
		"8 clnbd.service start waiting\n":                                      false,
	} {
		if got := WillRestart("clnbd.service", []byte(jobs)); got != want {
			t.Errorf("%q: %t", jobs, got)
		}
	}
}
