// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

func TestHung(t *testing.T) {
	c := newCluster(t, "a", "b", "c")
	a, b := c.join("a", 0), c.join("b", 0)
	c.unidentified("c")
	settle(a, b)
	var pulses map[string]pulse
	expect := func(when string, rounds int, want ...string) {
		t.Helper()
		for range rounds {
			pulses = a.readPulses(a.poller.session, pulses)
		}
		if got := a.View().Hung; !slices.Equal(got, want) {
			t.Errorf("%s: hung %q, want %q", when, got, want)
		}
	}
	b.sendPulse(b.poller.session)
	expect("a pulse is late", hungPulses)
	expect("no pulse comes", 1, "b")
	b.sendPulse(b.poller.session)
	expect("it continues", 1)
	a.pulseInterval = 0
	expect("the lock is slow", 3*hungPulses)
	b.Alive = func() bool { return false }
	b.sendPulse(b.poller.session)
	expect("its main loop hangs", 1, "b")
	b.crash()
	a.step()
	expect("it has ended", 0)
	c.join("b", 0)
	a.step()
	expect("the next daemon has sent no pulse yet", 2)
}

// A third node that does not release the lock keeps the writer from sending. The view is stale then, and no
// daemon is blamed.
func TestDelayedPulse(t *testing.T) {
	c, a, _ := pair(t, 0)
	h, err := c.domain().Lock(t.Context(), pulseNote("b"), libo2dlm.Shared)
	c.must(err)
	ctx, stop := context.WithCancel(t.Context())
	s := a.poller.session
	s.ctx, a.pulseInterval = ctx, 50*time.Millisecond
	a.startMonitors(s)
	defer s.workers.Wait()
	defer stop()
	c.eventually("the view is stale", func() bool { return s.pulseProgress.age() > 2*hungPulses*a.pulseInterval && a.step().Stale })
	if hung := a.View().Hung; hung != nil {
		t.Errorf("hung %q", hung)
	}
	c.must(h.Release())
	c.eventually("the view is fresh", func() bool { return !a.step().Stale })
	c.eventually("without looks it is stale again", func() bool { return a.View().Stale })
}
