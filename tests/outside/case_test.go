// SPDX-License-Identifier: Apache-2.0

package outside

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/outside/history"
)

// runCase injects a fault into a healthy cluster, waits for the recovery, and returns the record.
func (r *run) runCase(f fault) *history.Case {
	s := r.prepare()
	if r.watchdog {
		f = f.withWatchdog()
	}
	if r.fence {
		f = f.withFenceDevices(r.watchdog)
	}
	r.awaitFencing()
	c := r.newCase(f.name)
	c.Allowed = history.Allowed{Clean: f.clean, Outage: f.outage, Services: f.restarts, Causes: f.causes, Fenced: f.fenced, Explained: f.explained, Planned: f.planned}
	if f.victims != nil {
		c.Allowed.Nodes = names(f.victims(s))
	}
	r.current, r.ended = c, make(map[*lab.Node]int)
	if f.before != nil {
		f.before(s)
		c.Begin = r.now()
	}
	bootedAt := maps.Clone(r.bootedAt)
	r.awaitReports(c)
	r.sleep(2*time.Second + s.delay)

	c.Struck = r.now()
	r.note("%s begins; %s runs the services", f.name, s.active.Name())
	f.inject(s)
	c.Repaired = r.now()
	r.note("%s is repaired", f.name)

	if f.staysOff {
		// No command says "healthy" while a node is off.
		c.Nodes = slices.DeleteFunc(c.Nodes, func(name string) bool { return name == s.active.Name() })
		c.Without = append(slices.Clone(c.Without), history.Status, history.Clstat)
		r.wait(history.Rejoin, func() bool { return r.answered(c.Clients(), time.Second) })
	} else {
		r.settle(c.Repaired)
	}
	if r.webhook {
		r.sleep(30 * time.Second) // for the last message
	}
	r.cut(c)
	if f.overwrites {
		clear(r.unchecked)
	}
	r.readBack(c)
	c.Fsck = r.fsck()
	if f.staysOff {
		r.active = nil
		return c
	}
	r.askWhy(c, bootedAt)
	r.tidyUp(c)
	return c
}

func (r *run) newCase(fault string) *history.Case {
	return &history.Case{Version: r.product.version, Seed: *seedFlag, Fault: fault, Disk: r.disk.name, Nodes: names(r.nodes), Without: r.without, Webhook: r.webhook, Begin: r.now()}
}

// awaitReports waits until each node has reported its services three times in a case. The rules need that before the fault.
func (r *run) awaitReports(c *history.Case) {
	r.wait(time.Minute, func() bool {
		reports := map[string]int{}
		for _, e := range r.recorded() {
			if e.Kind == history.Runs && e.At >= c.Begin {
				reports[e.Node]++
			}
		}
		return !slices.ContainsFunc(c.Nodes, func(node string) bool { return reports[node] < 3 })
	})
}

func (r *run) clients() []history.Client { return r.newCase("").Clients() }

// running returns those of some clients, services or commands that the cluster runs.
func (r *run) running(names ...string) []string { return r.newCase("").Running(names...) }

// slowest returns the service that takes longest to move.
func (r *run) slowest() string { return r.running(history.NFS, history.Web)[0] }

// tidyUp makes the cluster ready for the next case, if that is possible. Harm that shows only now
// counts for this case.
func (r *run) tidyUp(c *history.Case) {
	r.active = nil
	damaged := slices.ContainsFunc(history.Check(c), func(v history.Violation) bool {
		return v.Rule == "fsck" || v.Rule == "owners" || v.Rule == "read"
	})
	if !damaged {
		if active, err := r.gather(); err != nil {
			r.commandFailed("gather", "the services cannot be gathered on one node: %v", err)
		} else {
			r.active = active
		}
	}
	for _, e := range r.recorded() {
		if e.Kind == history.Reset || e.Kind == history.Fenced || e.Kind == history.LostLock {
			c.Events = append(c.Events, e)
		}
	}
}

// cut ends a case, and gives it its events. Later acknowledgements count for the next case.
func (r *run) cut(c *history.Case) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c.End, c.Earlier = r.now(), r.earlier
	for _, e := range r.events {
		if e.At >= c.Begin {
			c.Events = append(c.Events, e)
		} else if e.Kind == history.Ack {
			c.Earlier[e.Subject] = append(c.Earlier[e.Subject], e.Text)
		}
	}
	r.events = nil
}

// scene is the cluster just before a fault.
type scene struct {
	*run
	idle, third *lab.Node // the nodes that are not active; the same one in a cluster of two
	delay       time.Duration
}

// prepare sets the scene. It starts again from the saved disks if the last case left the cluster unusable.
func (r *run) prepare() scene {
	if r.active == nil {
		r.note("restore the disks")
		r.restore()
		r.watchdog = *watchdogFlag
		r.bootRestored()
	}
	others := slices.DeleteFunc(slices.Clone(r.nodes), func(n *lab.Node) bool { return n == r.active })
	idle := r.random.IntN(len(others))
	return scene{r, others[idle], others[len(others)-1-idle], time.Duration(r.random.Int64N(int64(5 * time.Second)))}
}

// gather moves all services to one node, and returns that node.
func (r *run) gather() (*lab.Node, error) {
	since, clients := r.now()-10*time.Second, r.clients()
	if !r.wait(history.Rejoin, func() bool { return r.answered(clients, 2*time.Second) && r.owner(r.slowest()) != nil }) {
		return nil, errors.New("a client gets no answer")
	}
	if !r.wait(30*time.Second, func() bool { return r.unhealthy(since) == nil }) {
		r.note("clinit clear, because %v", r.unhealthy(since))
		for _, n := range r.nodes {
			_, _ = r.try(n, time.Minute, "set +e; clinit clear web; clinit clear db; clinit clear nfs") // the next wait looks at the result
		}
	}
	active, services := r.owner(r.slowest()), r.running(history.Services...)
	for _, service := range services {
		if r.owner(service) != active {
			r.note("move %s to %s", service, active.Name())
			if _, err := r.try(active, 2*time.Minute, "clinit --wait move "+service+" "+active.Name()); err != nil {
				return nil, err
			}
			since = r.now()
		}
	}
	var err error
	r.wait(time.Minute, func() bool {
		switch {
		case slices.ContainsFunc(services, func(service string) bool { return r.owner(service) != active }):
			err = errors.New("the services do not stay on one node")
		case !r.answered(clients, 2*time.Second):
			err = errors.New("a client gets no answer after the moves")
		default:
			err = r.unhealthy(since)
		}
		return err == nil
	})
	return active, err
}

// owner returns the node that has last reported a service.
func (r *run) owner(service string) *lab.Node {
	for _, e := range slices.Backward(r.recorded()) {
		if e.Kind == history.Runs && e.Has[service] != "" {
			return r.nodes[slices.Index(names(r.nodes), e.Node)]
		}
	}
	return nil
}

// answered reports whether each of the clients has had an acknowledgement recently.
func (r *run) answered(clients []history.Client, recently time.Duration) bool {
	clients = slices.Clone(clients)
	for _, e := range slices.Backward(r.recorded()) {
		if e.At < r.now()-recently {
			break
		}
		if e.Kind == history.Ack {
			clients = slices.DeleteFunc(clients, func(c history.Client) bool { return c.Sent(e) })
		}
	}
	return len(clients) == 0
}

// unhealthy returns an error unless status and clstat have said "healthy" on all nodes since a time.
func (r *run) unhealthy(since time.Duration) error {
	events := r.recorded()
	for _, n := range r.nodes {
		for _, command := range r.running(history.Status, history.Clstat) {
			if last, found := history.LastSaid(events, n.Name(), command, since); !found || !last.Healthy {
				return fmt.Errorf("%s on %s says %q", command, n.Name(), last.Text)
			}
		}
	}
	return nil
}

// steady is how long all clients must get answers before a case ends.
const steady = 10 * time.Second

// settle waits until the clients get answers and the product says "healthy", or until the rules' limits
// are over.
func (r *run) settle(repaired time.Duration) {
	clients := r.clients()
	const saysHealthy = time.Minute
	var since time.Duration // from when all clients have had answers
	r.wait(history.Rejoin+saysHealthy, func() bool {
		if !r.answered(clients, 4*time.Second) || since == 0 {
			since = r.now()
		}
		if r.now()-since >= steady && r.clearFailures(since) {
			since = r.now()
		}
		return r.now()-since >= steady && r.unhealthy(repaired) == nil || r.now()-since >= saysHealthy
	})
}

// awaitTakeover waits until the services and the counters of the survivors answer again, and have
// written for a while.
func (s scene) awaitTakeover(victim *lab.Node) {
	clients := slices.DeleteFunc(s.clients(), func(c history.Client) bool { return c.Node == victim.Name() })
	s.sleep(s.detection())
	s.wait(afterDeath, func() bool { return s.answered(clients, 2*time.Second) })
	s.sleep(5 * time.Second)
}

// describe returns what helps to find out why the cluster is not healthy.
func (r *run) describe() string {
	var text strings.Builder
	events := r.recorded()
	for _, e := range events[max(0, len(events)-30):] {
		fmt.Fprintf(&text, "%+v\n", e)
	}
	for _, n := range r.nodes {
		out, err := r.try(n, time.Minute, "set +e; o2cb_ctl status; clstat --why; systemctl --failed; systemctl list-jobs; journalctl --no-pager -b -n 40")
		fmt.Fprintf(&text, "%s: %v\n%s\n", n.Name(), err, out)
	}
	return text.String()
}

func names(nodes []*lab.Node) []string {
	var all []string
	for _, n := range nodes {
		all = append(all, n.Name())
	}
	return all
}
