// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// TestRelayReturns: two nodes cannot report an outage. One message tells of it soon after the relay is back.
func TestRelayReturns(t *testing.T) {
	for name, test := range map[string]struct {
		after   verdict.Cluster
		restart bool
		want    string
	}{
		"the outage lasts":     {outage(1, "x"), false, "cluster shop is down\n\nProblems"},
		"the outage has ended": {outage(0, ""), false, "when the cluster was down: web0 has failed"},
		"the nodes restart":    {outage(0, ""), true, "when the cluster was down: web0 has failed"},
	} {
		w := newWorld(2)
		run := func(c verdict.Cluster, relayUp bool, d time.Duration) {
			for end := w.now + d; w.now < end; w.now += pollTime {
				for rank, n := range w.nodes {
					n.keepEndedProblems(conditionOf(c))
					if due, pending := n.observe(observation{condition: conditionOf(c), rank: rank}, w.now); !pending || due > w.now {
						n.dropReportedEvents("ops", w.exchange)
						continue
					}
					m := compose(c, &n.state, time.Now())
					sent, err := n.report("ops", w.now, w.exchange, func() error { return rule(relayUp, "no route") })
					if n.recordResult(m, sent, err); sent {
						w.inbox = append(w.inbox, m.Text)
					}
				}
			}
		}
		run(outage(1, "x"), false, time.Hour)
		if test.restart {
			w.boot(0)
			w.boot(1)
		}
		run(test.after, true, time.Minute+pollTime)
		soon := len(w.inbox)
		run(test.after, true, time.Hour)
		if soon != 1 || len(w.inbox) != 1 || !strings.Contains(w.inbox[0], test.want) {
			t.Errorf("%s: %d messages within a minute, and in all %q", name, soon, w.inbox)
		}
		if w.nodes[0].Failed == w.nodes[1].Failed {
			t.Errorf("%s: only the node that did not send should test its delivery", name)
		}
	}
}
