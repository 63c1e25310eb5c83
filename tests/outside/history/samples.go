// SPDX-License-Identifier: Apache-2.0

package history

import (
	"fmt"
	"slices"
	"time"
)

// silenceLimit is how long status may show a service as running on a node that is dead.
const silenceLimit = 30 * time.Second

// Samples counts the answers of status on all nodes.
type Samples struct {
	All, Critical int
	InOutage      int // the client of a service had waited for silenceLimit
	Running       int // of these: status showed that service as running
	Down          int // of these: it raised an alarm
}

func (s Samples) String() string {
	return fmt.Sprintf("%d samples of status, %d CRITICAL; %d after %v without an answer, of which %d CRITICAL and %d running",
		s.All, s.Critical, s.InOutage, silenceLimit, s.Down, s.Running)
}

// CountSamples compares the answers of status with the clients.
func (c *Case) CountSamples() (s Samples) {
	count := func(counter *int, is bool) {
		if is {
			*counter++
		}
	}
	for e := range c.Of(Says) {
		if e.Subject != Status {
			continue
		}
		waiting := c.unanswered(e, silenceLimit)
		s.All++
		count(&s.Critical, e.Critical)
		count(&s.InOutage, len(waiting) > 0)
		count(&s.Down, len(waiting) > 0 && e.Critical)
		count(&s.Running, slices.ContainsFunc(waiting, func(service string) bool { return e.Running[service] != "" }))
	}
	return s
}

// unanswered returns the services whose clients had no answer during a sample, and for some time before it.
func (c *Case) unanswered(sample Event, before time.Duration) (services []string) {
	covers := func(o Outage) bool { return o.From+before <= sample.At-sample.Took && sample.At <= o.To }
	for _, service := range c.Running(Services...) {
		if slices.ContainsFunc(c.Outages(Client{Name: service}), covers) {
			services = append(services, service)
		}
	}
	return services
}

// reports counts the reports of a node during a sample and for some time before it, and those of them that have a service.
func (c *Case) reports(node, service string, sample Event, before time.Duration) (all, withService int) {
	for e := range c.Of(Runs) {
		if e.Node != node || e.At < sample.At-sample.Took-before || e.At > sample.At {
			continue
		}
		all++
		if e.Has[service] != "" {
			withService++
		}
	}
	return all, withService
}

// samples checks that status raises no alarm during planned work, and that "running" is true. A client alone cannot
// refute that word: it may be slow to reconnect, or wait for a volume that the service's check does not use.
func (k *checker) samples() {
	for e := range k.Of(Says) {
		if k.Allowed.Planned && e.Critical {
			k.report("alarm", Status, "it was CRITICAL on %s %s: %s", e.Node, k.when(e.At), e.Text)
		}
		for _, service := range k.unanswered(e, silenceLimit) {
			if owner := e.Running[service]; owner != "" && k.couldKnow(e, service, owner) {
				k.report("running", service, "%s showed it as running on %s %s, which did not have it", e.Node, owner, k.when(e.At))
			}
		}
	}
}

// couldKnow reports whether the node of a sample had the time to notice that owner does not run a service.
func (k *checker) couldKnow(sample Event, service, owner string) bool {
	const awake = 20 // of the reports that a node sends each second; one that was paused or starved has fewer
	if own, _ := k.reports(sample.Node, service, sample, silenceLimit); own < awake {
		return false
	}
	if signsOfLife, _ := k.reports(owner, service, sample, silenceLimit); signsOfLife == 0 {
		return true
	}
	sample.At += Noticeable // the next report may be the first with a new process
	sample.Took += Noticeable
	_, withService := k.reports(owner, service, sample, lasting)
	return withService == 0
}
