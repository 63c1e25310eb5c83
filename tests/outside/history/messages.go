// SPDX-License-Identifier: Apache-2.0

package history

import (
	"slices"
	"time"
)

// messageDelay is how long after the verdict its message may arrive.
const messageDelay = 30 * time.Second

// LongOutages counts the outages of the web client that lasted over a minute, and those during which a message
// reported a problem.
func (c *Case) LongOutages() (all, reported int) {
	outages := c.gaps(Client{Name: Web}, time.Minute)
	for _, o := range outages {
		if c.hasMessage(o.From, o.To, func(e Event) bool { return !e.Healthy }) {
			reported++
		}
	}
	return len(outages), reported
}

func (c *Case) hasMessage(from, to time.Duration, matches func(Event) bool) bool {
	return slices.ContainsFunc(c.Events, func(e Event) bool { return e.Kind == Message && from <= e.At && e.At <= to && matches(e) })
}

// messages compares the messages with the web client. A node's death is known only shortly before the service is back,
// so its message may follow the outage.
func (k *checker) messages() {
	if !k.Webhook {
		return
	}
	critical := func(e Event) bool { return e.Critical }
	if k.Allowed.Planned && k.hasMessage(k.Struck, k.End, critical) {
		k.report("alarm", "message", "planned work sent an alarm")
	}
	for _, o := range k.gaps(Client{Name: Web}, time.Minute) {
		if !k.hasMessage(o.From, k.End, func(Event) bool { return true }) {
			k.report("message", "none", "no message followed the outage that began %s", k.when(o.From))
		}
		for e := range k.Of(Says) {
			due := e.At + messageDelay
			serviceDown := slices.Contains(k.Allowed.Services, Web) && e.Critical && o.From <= e.At && due < o.To
			if serviceDown && !k.hasMessage(o.From, due, critical) {
				k.report("message", "late", "status was CRITICAL %s, and no such message came within %v", k.when(e.At), messageDelay)
			}
		}
	}
}
