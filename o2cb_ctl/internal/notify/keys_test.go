// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// TestSecondProblem: a second problem needs a message, even with the same fix. New words for the first one need none.
func TestSecondProblem(t *testing.T) {
	own := func(code, subject string) verdict.Problem {
		return verdict.Problem{Result: doctor.Result{Check: "groups", State: doctor.Warning, Code: code, Subject: subject}, Own: true}
	}
	ofWeb := func(code, subject string) verdict.Problem {
		return verdict.Problem{Result: own(code, subject).Result, Groups: []string{"web"}}
	}
	for name, pair := range map[string][2]verdict.Problem{
		"two subjects":   {own("volume-full", "/a"), own("volume-full", "/b")},
		"two codes":      {own("cluster-stalled", ""), own("commands-unsaved", "")},
		"one kind twice": {own("clnbd-untrusted", ""), own("clnbd-untrusted", "")},
		"one group":      {ofWeb("group-frozen", "web"), ofWeb("check-failed", "web:check:http")},
	} {
		reworded := pair[0]
		reworded.Found, reworded.Fix = "other words", "another fix"
		now := time.Second
		s := newState(condition{Word: verdict.Healthy}, now)
		var sent [3]int
		for step, problems := range [][]verdict.Problem{pair[:1], {reworded}, pair[:]} {
			o := observation{condition: conditionOf(verdict.Cluster{Verdict: verdict.Degraded, Problems: problems}), deadTime: time.Minute}
			for end := now + time.Hour; now < end; now += 5 * time.Second {
				if due, pending := s.observe(o, now); pending && due <= now {
					_, _ = s.report("ops", now, func([]byte) []byte { return nil }, func() error { sent[step]++; return nil })
				}
			}
		}
		if sent != [3]int{1, 0, 1} {
			t.Errorf("%s: %v messages", name, sent)
		}
	}
}
