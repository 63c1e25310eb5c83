// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

const deadTime = time.Minute

// world is a cluster whose nodes all see the same. It has only a monotonic clock, as the decision has.
type world struct {
	now      time.Duration
	nodes    []*simulated
	problems []string // shared ones, each "word: subject"
	busy     bool
	stalled  bool
	leaving  bool
	stopped  []string
	web      fact
	receipt  []byte
	noLocks  bool
	inbox    []string
}

type simulated struct {
	state
	dead, unset, cannotSend bool
	own                     []string
}

func newWorld(nodes int) *world {
	w := &world{now: time.Second, web: fact{Value: "0"}}
	for i := range nodes {
		w.nodes = append(w.nodes, &simulated{state: state{Reported: condition{Word: verdict.Healthy}}})
		w.boot(i)
	}
	return w
}

func (w *world) boot(i int) {
	w.nodes[i].state, w.nodes[i].dead = *restore(w.nodes[i].marshalRecord(), w.now), false
}

func (w *world) observation(i int) observation {
	o := observation{condition: condition{verdict.Healthy, slices.Clone(w.problems), w.nodes[i].own},
		facts: map[string]fact{"group web": w.web}, busy: w.busy, stalled: w.stalled, leaving: w.leaving, stopped: w.stopped, deadTime: deadTime}
	for j, n := range w.nodes {
		subject := fmt.Sprint("node ", j)
		if o.facts[subject] = (fact{Value: "live"}); n.dead {
			o.facts[subject], o.Shared = fact{Value: "lost", Text: "lost"}, append(o.Shared, "degraded: "+subject)
		} else if j < i {
			o.rank++
		}
	}
	for _, group := range []string{"web", "cache"} {
		if !slices.Contains(o.keys(), downPrefix+group) && !slices.Contains(w.stopped, group) {
			o.running = append(o.running, group)
		}
	}
	for _, key := range slices.Concat(o.Shared, o.Own) {
		if word, _, _ := strings.Cut(key, ":"); verdict.Word(word).Compare(o.Word) > 0 {
			o.Word = verdict.Word(word)
		}
	}
	return o
}

func (w *world) exchange(next []byte) []byte {
	if w.noLocks {
		return nil
	} else if next != nil {
		w.receipt = next
	}
	return w.receipt
}

// run lets time pass. The nodes with higher numbers look first, so that only their turn keeps them from sending.
func (w *world) run(d time.Duration) {
	for end := w.now + d; w.now < end; w.now += pollTime {
		for i, n := range slices.Backward(w.nodes) {
			if n.dead || n.unset {
				continue
			}
			n.dropReportedCrash(w.exchange)
			if due, news := n.observe(w.observation(i), w.now); !news || due > w.now {
				n.acceptAlarm("ops", w.now, w.exchange)
				n.dropReportedEvents("ops", w.exchange)
				continue
			}
			_, _ = n.report("ops", w.now, w.exchange, func() error {
				if n.cannotSend {
					return errors.New("no route")
				}
				w.inbox = append(w.inbox, fmt.Sprintf("%d: %s %v", i, n.Last.Word, slices.Sorted(maps.Keys(n.Events))))
				return nil
			})
			text, _ := json.Marshal(n.state) // as between two rounds
			n.state = state{}
			_ = json.Unmarshal(text, &n.state)
		}
	}
}

// expect lets time pass, and then empties the inbox.
func (w *world) expect(t *testing.T, d time.Duration, want ...string) {
	t.Helper()
	if w.run(d); !slices.Equal(w.inbox, want) {
		t.Errorf("got %q, want %q", w.inbox, want)
	}
	w.inbox = nil
}

func (w *world) powerCut() {
	w.nodes[0].dead, w.busy = true, true
	w.run(deadTime)
	w.problems, w.web = []string{"down: web"}, fact{}
	w.run(2 * pollTime) // too short for an alarm
	w.problems, w.web, w.busy = nil, fact{Value: "1 0", Text: "moved"}, false
}

func TestPowerCut(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*world)
		senders []string
	}{
		"usual":                           {func(*world) {}, []string{"1"}},
		"only the last has the setting":   {func(w *world) { w.nodes[0].unset, w.nodes[1].unset = true, true }, []string{"2"}},
		"the next node cannot send":       {func(w *world) { w.nodes[1].cannotSend = true }, []string{"2"}},
		"the lock manager gives no value": {func(w *world) { w.noLocks = true }, []string{"1", "2"}},
	} {
		t.Run(name, func(t *testing.T) {
			from := func(text string) (all []string) {
				for _, sender := range c.senders {
					all = append(all, sender+": "+text)
				}
				return all
			}
			w := newWorld(3)
			c.prepare(w)
			w.expect(t, time.Minute)
			w.powerCut()
			w.expect(t, 40*time.Second, from("degraded [group web node 0]")...)
			w.expect(t, time.Hour)
			w.boot(0)
			w.problems, w.nodes[0].own = []string{"degraded: web"}, []string{"degraded: check groups"}
			w.expect(t, 90*time.Second)
			w.problems, w.nodes[0].own = nil, nil
			w.expect(t, time.Minute, from("healthy []")...)
			w.expect(t, time.Hour)
		})
	}
}

func TestNoFalseAlarm(t *testing.T) {
	w := newWorld(2)
	w.problems, w.nodes[1].dead = []string{"down: web"}, true
	w.expect(t, 3*time.Minute) // the nodes boot one after the other
	w.boot(1)
	w.problems = nil
	w.expect(t, time.Minute)
	w.problems, w.busy = []string{"degraded: web"}, true
	w.expect(t, 2*time.Minute) // a typed move
	w.problems, w.busy, w.web = nil, false, fact{Value: "1"}
	w.expect(t, time.Hour)
	w.problems = []string{"down: web"}
	w.expect(t, time.Minute, "0: down []")
	w.boot(0) // an upgrade
	w.boot(1)
	w.expect(t, time.Hour)
	w.boot(0)
	w.boot(1)
	w.problems = nil
	w.expect(t, time.Minute, "0: healthy []")
}

func TestOwnTroubleAndRetry(t *testing.T) {
	w := newWorld(2)
	w.run(time.Minute)
	w.nodes[1].own, w.nodes[1].cannotSend = []string{"in danger: check volumes"}, true
	w.expect(t, time.Hour)
	w.nodes[1].cannotSend = false
	w.expect(t, maxRetry+pollTime, "1: in danger []")
	w.problems = []string{"down: web"}
	w.expect(t, time.Hour, "0: down []")
}

func TestUnsettledCluster(t *testing.T) {
	w := newWorld(1)
	w.run(time.Minute)
	w.problems, w.busy = []string{"degraded: web"}, true
	w.expect(t, deadTime+maxUnsettled+2*pollTime, "0: degraded []")
}

// TestFlapping: a service that fails for an hour gives a few messages, a power cut meanwhile is reported at once, and so is the end.
func TestFlapping(t *testing.T) {
	for seed := range uint64(seeds.Count(4, 40)) {
		random, w := rand.New(rand.NewPCG(seed, 0)), newWorld(3)
		longest := time.Duration(5+random.IntN(200)) * time.Second
		flap := func(d time.Duration) {
			for end := w.now + d; w.now < end; {
				for _, w.problems = range [][]string{{"down: web"}, nil} {
					w.run(time.Duration(1 + random.Int64N(int64(longest))))
				}
			}
		}
		w.run(time.Minute)
		if flap(time.Hour); len(w.inbox) == 0 || len(w.inbox) > 9 {
			t.Errorf("seed %d: %d messages: %q", seed, len(w.inbox), w.inbox)
		}
		w.inbox = nil
		w.powerCut()
		w.run(time.Minute)
		if !slices.ContainsFunc(w.inbox, func(m string) bool { return strings.Contains(m, "node 0") }) {
			t.Errorf("seed %d: the power cut gives %q", seed, w.inbox)
		}
		w.boot(0)
		flap(time.Hour)
		if w.run(throttleResetTime + time.Minute); !strings.Contains(w.inbox[len(w.inbox)-1], "healthy") {
			t.Errorf("seed %d: the last messages are %q", seed, w.inbox)
		}
	}
}

// TestRandomFaults: every death is reported while a node survives, and the last message has the last state.
func TestRandomFaults(t *testing.T) {
	for seed := range uint64(seeds.Count(10, 100)) {
		random, w := rand.New(rand.NewPCG(seed, 1)), newWorld(4)
		w.run(time.Minute)
		untold := map[int]int{} // by node, how many messages there were when it died
		for range 30 {
			switch i := random.IntN(3); random.IntN(6) { // the last node survives
			case 0:
				if !w.nodes[i].dead {
					w.nodes[i].dead, w.receipt, untold[i] = true, nil, len(w.inbox)
				}
			case 1:
				w.boot(i)
			case 2:
				w.problems = [][]string{nil, {"down: web"}, {"degraded: web"}}[i]
			case 3:
				w.nodes[random.IntN(4)].cannotSend = i == 0
			case 4:
				w.noLocks = i == 0
			case 5:
				w.busy = i == 0
			}
			w.run(time.Duration(1+random.IntN(120)) * time.Second)
		}
		w.busy = false
		for _, n := range w.nodes {
			n.cannotSend = false
		}
		w.run(throttleResetTime + maxRetry)
		for i, from := range untold {
			if !slices.ContainsFunc(w.inbox[from:], func(m string) bool { return strings.Contains(m, fmt.Sprint("node ", i)) }) {
				t.Errorf("seed %d: the death of node %d is not in %q", seed, i, w.inbox[from:])
			}
		}
		if want := w.observation(3).Word; len(w.inbox) > 0 && !strings.Contains(w.inbox[len(w.inbox)-1], string(want)) || len(w.inbox) == 0 && want != verdict.Healthy {
			t.Errorf("seed %d: the cluster is %s, and the messages are %q", seed, want, w.inbox)
		}
	}
}

// TestNoAllClearOverOwnTrouble: the last message does not say healthy while a node is in danger.
func TestNoAllClearOverOwnTrouble(t *testing.T) {
	w := newWorld(2)
	w.expect(t, time.Minute)
	w.nodes[1].own = []string{"in danger: check volumes"}
	w.expect(t, time.Minute, "1: in danger []")
	w.problems = []string{"degraded: web"}
	w.run(10 * time.Minute)
	w.problems, w.inbox = nil, nil
	w.expect(t, 10*time.Minute, "0: healthy []", "1: in danger []")
}

// TestEventSurvivesRestart: a move that could not be reported is still reported after a restart of the service.
func TestEventSurvivesRestart(t *testing.T) {
	w := newWorld(1)
	w.expect(t, time.Minute)
	w.nodes[0].cannotSend, w.web = true, fact{Value: "1 0", Text: "moved"}
	w.expect(t, time.Minute)
	w.nodes[0].cannotSend = false
	w.boot(0)
	w.expect(t, time.Minute, "0: healthy [group web]")
}

// TestOldEvent: a node whose turn is delayed by further changes does not repeat a move that another node has reported.
func TestOldEvent(t *testing.T) {
	w := newWorld(2)
	w.expect(t, time.Minute)
	w.web = fact{Value: "1 0", Text: "moved"}
	w.expect(t, 20*time.Second, "0: healthy [group web]")
	w.problems = []string{"degraded: web"}
	w.expect(t, 10*time.Minute, "0: degraded []")
}

// TestEvents: which changes of a verdict are events, as beta sees them.
func TestEvents(t *testing.T) {
	group := func(c *verdict.Cluster) *clinit.ClusterReport { return c.Clinit.Groups[0].Cluster }
	for name, test := range map[string]struct {
		change func(*verdict.Cluster)
		busy   bool
		want   []string // the beginnings of the events
	}{
		"a typed move": {func(c *verdict.Cluster) { group(c).Node = "beta" }, false, nil},
		"this node has unmounted its volume": {func(c *verdict.Cluster) {
			c.Cluster.Nodes[0].Live, c.Cluster.Nodes[1].Live = new(false), new(false)
		}, true, nil},
		"alpha is not yet dead": {func(c *verdict.Cluster) { c.Fencing.Overdue = []int{0} }, true, []string{"node alpha has stopped"}},
		"alpha was fenced": {func(c *verdict.Cluster) {
			c.Cluster.Nodes[0].Live, c.Fencing.Fenced = new(false), []fence.Event{{Node: "alpha", By: "beta", Cause: "silence"}}
			group(c).Node, group(c).Failover = "beta", &clinit.Failover{From: "alpha"}
		}, false, []string{"node alpha has stopped", "fenced node alpha", "group web has moved from alpha to beta"}},
	} {
		c := verdict.Cluster{Clinit: &clinit.Report{Groups: []clinit.GroupReport{{GroupStatus: clinit.GroupStatus{Name: "web", State: clinit.Configured},
			Cluster: &clinit.ClusterReport{Node: "alpha"}}}}}
		c.Cluster = &libo2cb.ClusterStatus{Regions: []libo2cb.RegionStatus{{}},
			Nodes: []libo2cb.NodeStatus{{Name: "alpha", Live: new(true)}, {Name: "beta", Number: 1, Local: true, Live: new(true)}}}
		var running, booted state
		running.observe(observationOf(c), time.Second)
		test.change(&c)
		o := observationOf(c)
		running.observe(o, time.Minute)
		booted.observe(o, time.Minute)
		if got := compose(c, &running, time.Now()).Events; !slices.EqualFunc(got, test.want, strings.HasPrefix) || o.busy != test.busy || len(booted.Events) > 0 {
			t.Errorf("%s: got %q, busy %v, and %q after a boot", name, got, o.busy, booted.Events)
		}
	}
}

// TestKeys: a second problem of a group needs a message, and a change of the files has the same key on all nodes.
func TestKeys(t *testing.T) {
	problem := func(check, found, fix string, own bool, groups ...string) verdict.Problem {
		return verdict.Problem{Result: doctor.Result{Check: check, State: doctor.Warning, Code: problemcode.Unclassified, Found: found, Fix: fix}, Own: own, Groups: groups}
	}
	of := func(all ...verdict.Problem) condition { return conditionOf(verdict.Cluster{Problems: all}) }
	drained := problem("groups", "web has no standby", "clinit undrain beta", false, "web")
	once, often := problem("groups", "the check has failed", "", false, "web"), problem("groups", "the check has failed 9 times", "", false, "web")
	if of(drained).equal(of(drained, once)) || !of(drained, once).equal(of(drained, often)) {
		t.Errorf("%v, %v, %v", of(drained), of(drained, once), of(drained, often))
	}
	if c := of(problem("nodes", "beta runs a different configuration", "clbuild", true)); len(c.Own) > 0 {
		t.Errorf("each node would report the difference: %v", c)
	}
}
