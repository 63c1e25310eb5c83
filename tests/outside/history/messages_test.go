// SPDX-License-Identifier: Apache-2.0

package history

import (
	"testing"
	"time"
)

func TestMessages(t *testing.T) {
	for _, row := range []struct {
		arrival    time.Duration // in seconds; the outage lasts until 100, and status knows of it at 20
		planned    bool
		reported   int
		violations string
	}{
		{40, false, 1, ""},
		{40, true, 1, "alarm/message "},
		{60, false, 1, "message/late "},
		{105, false, 0, "message/late "},
		{200, false, 0, "message/none message/late "},
	} {
		k := checker{Case: &Case{Webhook: true, End: 110 * time.Second, Allowed: Allowed{Services: []string{Web}, Planned: row.planned}, Events: []Event{
			{At: 20 * time.Second, Kind: Says, Critical: true},
			{At: row.arrival * time.Second, Kind: Message, Critical: true},
			{At: 100 * time.Second, Kind: Ack, Subject: Web},
		}}}
		k.messages()
		violations := ""
		for _, v := range k.found {
			violations += v.Key() + " "
		}
		if all, reported := k.LongOutages(); all != 1 || reported != row.reported || violations != row.violations {
			t.Errorf("%+v: %d of %d outages are reported, and the violations are %q", row, reported, all, violations)
		}
	}
}
