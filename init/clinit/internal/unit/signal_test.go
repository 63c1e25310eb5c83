// SPDX-License-Identifier: Apache-2.0

package unit

import "testing"

// TestInbox: the order of systemd's signals tells a crash from a clean exit and from a requested stop.
func TestInbox(t *testing.T) {
	var (
		up       = state{active: "active"}
		stopping = state{active: "deactivating", hasJob: true}
		ending   = state{active: "deactivating"}
		failed   = state{active: "failed"}
		waiting  = state{active: "activating", sub: "auto-restart", invocation: "first"}
	)
	for name, c := range map[string]struct {
		signals []state
		crash   string
		stopped bool
	}{
		"crash and restart":       {[]state{up, failed, waiting, up}, "first", false},
		"clean exit and restart":  {[]state{up, {active: "inactive"}, waiting, up}, "", false},
		"crash":                   {[]state{up, ending, failed}, "", false},
		"stop with an error":      {[]state{up, stopping, failed}, "", true},
		"the same after adoption": {[]state{stopping, failed}, "", true},
		"restart, then a crash":   {[]state{up, stopping, failed, up, failed}, "", false},
	} {
		in := newInbox()
		in.follow("a.service")
		if in.receive("other.service", failed); len(in.changed) != 0 {
			t.Error("another unit wakes the run")
		}
		for _, s := range c.signals {
			in.receive("a.service", s)
		}
		crash, stopped := in.takeCrash("a.service"), in.stoppedByJob("a.service")
		if crash != c.crash || stopped != c.stopped || len(in.changed) != 1 {
			t.Errorf("%s: crash %q, stopped %v, %d notifications", name, crash, stopped, len(in.changed))
		}
	}
}
