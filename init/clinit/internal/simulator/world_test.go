// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/witness"
)

// The size of the largest world. Each group has a desired state, each node one that says whether it is
// drained, and the last desired state is whether the cluster is halted.
const (
	maxNodes  = 16
	maxGroups = 32
	numStates = maxGroups + maxNodes + 1
	haltState = numStates - 1
)

// The size of the largest random world.
const (
	randomNodes  = 5
	randomGroups = 4
)

// checked is the bit of the first fault. It needs a table with a check.
const checked = 1

const yes = "yes" // the level of a desired state that is not about a group

// epoch is the beginning of simulated time.
var epoch = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// node is a node of the cluster.
type node struct {
	machine
	i             int
	name          string
	up            bool
	upAt          time.Duration
	downAt        time.Duration
	bootAt        time.Duration
	heartbeatAt   time.Duration // since when its heartbeat may run
	heartbeatLost bool          // its heartbeat was stopped, and no daemon has joined since
	member        bool          // the others count on it
	present       bool          // its daemon is in the cluster, as far as the others know
	connections   string        // how many of its known connections answer, as the others read it
	cut           uint32        // nodes to which it has no network
	network       witness.Report
	partitionedAt time.Duration
	slow          time.Duration // since when its disk does not answer; 0: it does
	full          bool          // its disk is full
	clock         time.Duration // how wrong its clock is
	disk          [numStates]decide.Copies
	judge         witness.Judge
	noHook        bool                        // libvirt lacks the hook
	localData     map[string]member.LocalData // as saved on its disk

	blockedAt time.Duration // since when its volume blocks; 0: it does not
	freedAt   time.Duration // when the volume last blocked
	stalled   string        // what its stall detector reports

	entries    [maxGroups]entry
	editing    bool          // its entries differ from those of the other nodes
	restored   time.Duration // when its table last got a missing group back
	file       source        // its table
	state      []byte        // the state file; nil: none
	stateTable source        // the table in the state file

	daemon   *daemon       // nil: none runs
	stopped  *daemon       // the daemon while SIGSTOP holds it; daemon is nil then
	hung     bool          // the others have noticed that
	startsAt time.Duration // of the next one
}

// joined reports whether a daemon of the node is in the cluster.
func (n *node) joined() bool { return n.daemon != nil && n.daemon.member.joined() }

// service is a group of the cluster.
type service struct {
	spec
	libvirt
	volume bool // its processes use an OCFS2 volume
	lease  lease
	target note
	status member.GroupPlan // what its node tells the others

	unresigned  bool // the last node that acquired its lease has not resigned
	taken       int  // how often since the last event
	takenInVain int  // how often since then although it works nowhere
	moveTarget  int  // the node that it was told to go to since the last event; -1: none
	astray      bool // since it was last on its preferred node, it was moved or has failed, or its table was edited

	movedAt time.Duration           // when it was last told to move
	served  [maxNodes]time.Duration // when its server last ran on each node
	absent  [maxNodes]time.Duration // when each node last had nothing of it
}

// newService returns a group without settings, which no node has had yet.
func newService() service {
	unused := lockResource{master: -1}
	return service{spec: spec{first: -1, conflict: -1, with: -1}, lease: lease{lockResource: unused, node: -1}, target: note{lockResource: unused}, moveTarget: -1}
}

type delayedCall struct {
	at time.Duration
	do func()
}

// world is a cluster on a seed.
type world struct {
	fenceError string // why the fence fails for each lease that is acquired; "": it succeeds at once

	rng     *rand.Rand
	now     time.Duration
	nodes   []node
	groups  []service
	desired [numStates]sharedState
	daemons uint64
	witness bool
	replay  time.Duration // until when the journal of a dead node is replayed
	unquiet time.Duration // when the cluster was last not quiet

	confirmed [numStates]uint64 // the last desired state that two nodes have stored
	single    [numStates]uint64 // the last desired state that its own node could not store
	alone     [numStates]struct {
		serial uint64 // of a desired state that no other node had when it was typed
		node   int
	}

	comparesTables bool // a node learns that another one has a different table
	omitsAllowed   bool // the report of node1 does not say what its table allows yet

	faults  int
	gap     time.Duration // mean time between two faults
	fault   time.Duration // the next one
	event   time.Duration // the last one, or its end
	after   []delayedCall
	kinds   uint32  // of faults that this seed has
	focus   []fault // three of four faults are among these; nil: no preference
	jumped  bool    // a clock was wrong once
	changed bool
	calm    int // steps since the last change
	bug     bug
	story   func(string)
	sought  []string // the kinds of violations that count; nil: all
	found   *violation
	states  map[[2]decide.State]int
	counts  map[string]int // how often the situations arose that the invariants are about
}

// violation is what must not be.
type violation struct {
	kind, text string
	at         time.Duration
}

func (w *world) time() time.Time { return epoch.Add(w.now) }

func (w *world) tell(format string, args ...any) {
	if w.story != nil {
		w.story(fmt.Sprintf("%12v  ", w.now) + fmt.Sprintf(format, args...))
	}
}

// trace tells a detail of the story.
func (w *world) trace(format string, args ...any) { w.tell("    "+format, args...) }

// logger returns the log of a daemon, which is part of the story.
func (w *world) logger(n *node) logrus.FieldLogger {
	log := &logrus.Logger{Out: io.Discard, Formatter: storyFormatter{w, n}, Level: logrus.PanicLevel}
	if w.story != nil {
		log.Level = logrus.InfoLevel
	}
	return log
}

type storyFormatter struct {
	w *world
	n *node
}

func (s storyFormatter) Format(e *logrus.Entry) ([]byte, error) {
	s.w.trace("%s logs: %s", s.n.name, e.Message)
	return nil, nil
}

func (w *world) oneIn(n int) bool { return w.rng.IntN(n) == 0 }

// between returns a time in seconds.
func (w *world) between(least, most int) time.Duration {
	return time.Duration(least+w.rng.IntN(most-least+1)) * time.Second
}

func (w *world) violate(kind, format string, args ...any) {
	if w.found == nil && (w.sought == nil || slices.Contains(w.sought, kind)) {
		w.found = &violation{kind, fmt.Sprintf(format, args...), w.now}
		w.tell("VIOLATION: %s: %s", kind, w.found.text)
	}
}

// newWorld makes a cluster of two to five nodes and one to four groups.
func newWorld(seed uint64) *world {
	w := &world{rng: rand.New(rand.NewPCG(seed, 1)), now: 1000 * time.Second, states: make(map[[2]decide.State]int), counts: make(map[string]int)}
	w.nodes = make([]node, 2+w.rng.IntN(2)*(1+w.rng.IntN(randomNodes-2)))
	w.groups = make([]service, 1+w.rng.IntN(randomGroups))
	w.gap = []time.Duration{time.Minute, 3 * time.Minute, 6 * time.Minute, 15 * time.Minute}[w.rng.IntN(4)]
	w.witness = w.oneIn(2)
	w.fault, w.kinds = w.now+100*time.Second, w.rng.Uint32()|w.rng.Uint32() // a seed with fewer kinds goes deeper
	if w.kinds &^= checked; w.oneIn(2) {
		w.kinds |= checked
	}
	for k := range w.desired {
		w.desired[k].master = -1
	}
	for g := range w.groups {
		w.groups[g] = service{volume: !w.oneIn(3), lease: lease{lockResource: lockResource{master: -1}, node: -1}, target: note{lockResource: lockResource{master: -1}}, moveTarget: -1}
	}
	for i := range w.nodes {
		n := &w.nodes[i]
		*n = node{machine: machine{w: w, n: n}, i: i, name: nodeNames[i], bootAt: w.now + w.between(1, 40)}
		w.connect(n, true)
	}
	w.chooseTables()
	if w.oneIn(4) {
		w.focus = []fault{faults[w.rng.IntN(len(faults))].strike, faults[w.rng.IntN(len(faults))].strike, (*world).randomCommand}
	}
	return w
}

// connect sets whether the known connection of a node answers.
func (w *world) connect(n *node, answers bool) {
	if n.network.Known != nil && answers != n.network.CutOff() {
		return
	}
	n.network = witness.Report{Known: []witness.Heard{{Name: "router", Answers: answers, Since: w.time()}}, Armed: true}
	if d := n.daemon; d != nil {
		d.post(func() { d.placement.SetNetwork(n.network); d.change() })
	}
}

// powerOff ends a machine at once. What is in memory is gone.
func (w *world) powerOff(i int, why string, back time.Duration) {
	n := &w.nodes[i]
	if !n.up {
		return
	}
	w.tell("node%d is off: %s; back in %v", i, why, back)
	present := n.present // until it is declared dead
	w.killDaemon(n, 0)
	n.up, n.downAt, n.bootAt, n.present, n.slow, n.partitionedAt = false, w.now, w.now+back, present, 0, 0
	n.machine = machine{w: w, n: n, ailments: n.ailments}
	n.stopped, n.hung = nil, false
	n.state, n.heartbeatLost, n.blockedAt, n.stalled = nil, false, 0, ""
	w.noteEvent()
}

// noteEvent notes that something has come from outside: now everything needs time to settle.
func (w *world) noteEvent() {
	w.event, w.changed = w.now, true
	for g := range w.groups {
		s := &w.groups[g]
		if s.taken, s.takenInVain = 0, 0; s.movedAt != w.now {
			s.moveTarget = -1
		}
	}
}

func (w *world) schedule(in time.Duration, do func()) {
	w.after = append(w.after, delayedCall{w.now + in, do})
}

// step is one second.
func (w *world) step() {
	w.changed = false
	w.recordPresence()
	for x := 0; x < len(w.after); x++ {
		if l := w.after[x]; w.now >= l.at {
			w.after = append(w.after[:x], w.after[x+1:]...)
			x--
			l.do()
			w.noteEvent()
		}
	}
	w.stepHeartbeats()
	w.watchVolumes()
	first := w.rng.IntN(len(w.nodes))
	for x := range w.nodes {
		i := (first + x) % len(w.nodes)
		n := &w.nodes[i]
		if !n.up && w.now >= n.bootAt {
			if n.member {
				w.declareDead(i) // it writes heartbeats under a new number, and the old one is dead
			}
			w.tell("node%d starts", i)
			n.up, n.upAt, n.startsAt = true, w.now, w.now+w.between(5, 25)
			w.noteEvent()
		}
		if !n.up {
			continue
		}
		if n.daemon == nil && n.stopped == nil && w.now >= n.startsAt {
			w.startDaemon(n)
		}
		if d := n.daemon; d != nil {
			d.serve()
		} else {
			n.run()
		}
	}
	w.checkTimeLimits()
	if w.changed {
		w.checkSafety()
		w.calm = 0
	} else {
		w.calm++
	}
}

// next returns when something happens if nothing changes. Jumping there makes the simulator fast.
func (w *world) next() time.Duration {
	next := w.fault
	at := func(t time.Duration) {
		if t > w.now && t < next {
			next = t
		}
	}
	for _, l := range w.after {
		at(l.at)
	}
	for i := range w.nodes {
		n := &w.nodes[i]
		if !n.up {
			at(n.bootAt)
			if n.member {
				at(n.downAt + resetAfter/2)
				at(n.downAt + deadAfter)
			}
			continue
		}
		if n.daemon == nil {
			at(n.startsAt)
		}
		if !n.member {
			at(max(n.upAt, n.heartbeatAt) + onlineAfter)
		}
		if n.slow != 0 {
			at(n.slow + resetAfter/2)
			at(n.slow + resetAfter)
		}
		if n.partitionedAt != 0 {
			if w.witness && w.now < n.partitionedAt+idleTimeout {
				at(w.now + time.Second)
			}
			at(n.partitionedAt + splitAfter)
		}
		if n.blockedAt != 0 {
			at(n.blockedAt + stallAfter)
		}
		at(n.freedAt + stallLinger)
		n.timers(at)
		if d := n.daemon; d != nil {
			at(d.wake)
			for _, x := range d.waits {
				at(x.due)
			}
		}
	}
	at(w.replay)
	return next
}

// calmSteps is after how many steps without a change all nodes have heard the last news.
const calmSteps = 5

// play runs a seed until a time, or until something is wrong.
func (w *world) play(until time.Duration) {
	for w.now < until && w.found == nil {
		w.step()
		if w.calm > calmSteps {
			w.now = max(w.next().Truncate(time.Second), w.now+time.Second)
		} else {
			w.now += time.Second
		}
		if w.now >= w.fault && w.found == nil {
			if w.now > w.event+settled {
				w.checkLiveness()
			}
			w.recordPresence()
			w.injectFault()
			w.noteEvent()
			w.calm = 0
			w.fault = w.now + time.Second + time.Duration(w.rng.ExpFloat64()*float64(w.gap)).Truncate(time.Second)
			if w.rng.IntN(5) == 0 { // misfortunes seldom come singly
				w.fault = w.now + w.between(1, 70)
			}
		}
	}
}

// String describes the world for a report.
func (w *world) String() string {
	return fmt.Sprintf("%d nodes, %d groups, after %d faults, %v", len(w.nodes), len(w.groups), w.faults, w.now)
}
