// SPDX-License-Identifier: Apache-2.0

package history

import (
	"testing"
	"time"
)

// TestSamples: the web server on beta ends at 10 s, and alpha takes one sample.
func TestSamples(t *testing.T) {
	running := map[string]string{Web: "beta"}
	for name, test := range map[string]struct {
		sample                           Event
		betaLives, alphaStarves, planned bool
		want                             string
	}{
		"a dead node":        {sample: Event{At: 45 * time.Second, Running: running}, want: "running/web"},
		"too early":          {sample: Event{At: 35 * time.Second, Running: running}},
		"a slow command":     {sample: Event{At: 45 * time.Second, Took: 10 * time.Second, Running: running}},
		"a starved observer": {sample: Event{At: 45 * time.Second, Running: running}, alphaStarves: true},
		"the check has time": {sample: Event{At: 45 * time.Second, Running: running}, betaLives: true},
		"the check is late":  {sample: Event{At: time.Minute, Running: running}, betaLives: true, want: "running/web"},
		"a true alarm":       {sample: Event{At: time.Minute, Critical: true}},
		"planned work":       {sample: Event{At: time.Minute, Critical: true}, planned: true, want: "alarm/status"},
	} {
		k := checker{Case: &Case{End: 2 * time.Minute, Allowed: Allowed{Planned: test.planned}}}
		for at := time.Duration(0); at < k.End; at += time.Second {
			if at < 10*time.Second {
				k.Events = append(k.Events, Event{At: at, Kind: Ack, Subject: Web}, Event{At: at, Kind: Runs, Node: "beta", Has: map[string]string{Web: "1"}})
			} else if test.betaLives {
				k.Events = append(k.Events, Event{At: at, Kind: Runs, Node: "beta"})
			}
			if !test.alphaStarves {
				k.Events = append(k.Events, Event{At: at, Kind: Runs, Node: "alpha"})
			}
		}
		test.sample.Kind, test.sample.Subject, test.sample.Node = Says, Status, "alpha"
		k.Events = append(k.Events, test.sample)
		k.samples()
		got := ""
		for _, v := range k.found {
			got += v.Key()
		}
		if got != test.want {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
	}
}
