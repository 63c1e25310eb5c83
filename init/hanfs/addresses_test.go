// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/hanfs/internal/settings"
)

// TestRestore loses an address at certain times, and counts how often it is added before the first fault.
func TestRestore(t *testing.T) {
	const s = time.Second
	every := func(pause time.Duration, count int) (times []time.Duration) {
		for i := range count {
			times = append(times, time.Duration(i)*pause)
		}
		return times
	}
	for name, c := range map[string]struct {
		losses                       []time.Duration
		frozen                       bool
		freezeErr, obstacle, takeErr error
		added                        int
		fault                        string
	}{
		"three upgrades, each with two removals": {losses: []time.Duration{0, 3 * s, 60 * s, 63 * s, 120 * s, 123 * s}, added: 6},
		"an upgrade every few minutes":           {losses: every(3*time.Minute, 100), added: 100},
		"a program keeps removing it":            {losses: every(time.Second, 100), added: 50, fault: "keeps removing it"},
		"frozen":                                 {losses: every(time.Second, 100), frozen: true},
		"the freeze is unknown":                  {losses: every(time.Second, 100), freezeErr: errors.New("no daemon"), fault: "no daemon"},
		"the link is down for a moment":          {losses: every(time.Second, 10), obstacle: errors.New("down")},
		"the link stays down":                    {losses: every(time.Second, 100), obstacle: errors.New("down"), fault: "down"},
		"another machine has it":                 {losses: every(0, 1), takeErr: errors.New("answers"), fault: "answers"},
	} {
		added := 0
		r := restorer{Package: newFixture(t, "nfs").Package}
		r.ObeyFreeze(func() (bool, error) { return c.frozen, c.freezeErr })
		r.obstacle = func() error { return c.obstacle }
		r.take = func() error {
			if c.takeErr == nil {
				added++
			}
			return c.takeErr
		}
		var fault error
		began := time.Now()
		for _, at := range c.losses {
			if fault = r.restore(errGone, began.Add(at)); fault != nil {
				break
			}
		}
		if added != c.added || (fault == nil) != (c.fault == "") || !strings.Contains(fmt.Sprint(fault), c.fault) {
			t.Errorf("%s: added %d times, and then: %v", name, added, fault)
		}
	}
}

// TestStopWins: no address is added during a stop, or after it.
func TestStopWins(t *testing.T) {
	f := newFixture(t, "nfs")
	s := &settings.Settings{} // without an address, so that this machine gets none
	f.write(f.run("served"), "")
	stopped := f.watchForStop()
	f.must(f.retakeAddresses(s, stopped))

	held, err := lock(f.lockFile(), time.Minute)
	f.must(err)
	if f.retakeAddresses(s, stopped) == nil {
		t.Error("it adds the addresses during a stop")
	}
	f.must(f.forget())
	f.must(held.Close())
	if f.retakeAddresses(s, stopped) == nil {
		t.Error("it adds the addresses after a stop")
	}
}
