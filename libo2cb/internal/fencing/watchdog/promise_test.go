// SPDX-License-Identifier: Apache-2.0

package watchdog

import (
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
)

// This simulation has only the rule. Unlike that of package fence, it has clocks of different speeds, and messages that are
// late or out of order.

const (
	tick    = 25 * time.Millisecond
	timeout = 5 * time.Second
)

// machine is a node whose softdog is as late as it may be.
type machine struct {
	*promises
	speed float64
	born  time.Duration

	off, noDisk, declines      bool
	nextBeat, nextRound, hangs time.Duration // by the world's clock
	beats                      int
	fires                      time.Time
	seen                       []int       // the heartbeats of each node
	changed                    []time.Time // when each was first read
	lastRead                   time.Time
}

func (m *machine) clock(now time.Duration) time.Time {
	return time.Unix(0, int64(m.born)+int64(float64(now)*m.speed))
}

type packet struct {
	to  int
	due time.Duration
	Message
}

type attempt struct {
	beats int
	due   time.Duration
}

type world struct {
	*rand.Rand
	now      time.Duration
	machines []*machine
	cut      map[[2]int]bool
	delay    time.Duration // the longest, of a message or a fence
	packets  []packet
	attempts map[[2]int]attempt
	fenced   map[int]bool
	early    bool // a node was declared dead while it ran
}

func newWorld(seed uint64, nodes int) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 1)), cut: map[[2]int]bool{}, attempts: map[[2]int]attempt{}, fenced: map[int]bool{}, delay: tick}
	for i := range nodes {
		m := &machine{speed: 0.955 + 0.09*float64(w.IntN(2)), born: time.Second + w.upTo(time.Hour), nextBeat: w.upTo(2 * time.Second), nextRound: tick + w.upTo(roundPause),
			seen: make([]int, nodes), changed: make([]time.Time, nodes)}
		m.promises = &promises{boot: uint64(i + 1), started: m.clock(0), peers: map[int]*peer{}}
		w.machines = append(w.machines, m)
	}
	w.run(6*time.Second + w.upTo(2*time.Second))
	return w
}

func (w *world) upTo(d time.Duration) time.Duration { return time.Duration(w.Int64N(int64(d))) }

func (w *world) run(d time.Duration) {
	for end := w.now + d; w.now < end; w.now += tick {
		later := w.packets[:0]
		for _, p := range w.packets {
			if m := w.machines[p.to]; p.due > w.now || m.hangs > w.now {
				later = append(later, p)
			} else {
				m.receive(p.Message, m.clock(w.now))
			}
		}
		w.packets = later
		for i, m := range w.machines {
			now := m.clock(w.now)
			if m.off = m.off || !m.fires.IsZero() && !now.Before(m.fires); m.off {
				continue
			}
			if w.now >= m.nextBeat && !m.noDisk {
				m.beats, m.nextBeat = m.beats+1, w.now+2*time.Second
			}
			if w.now >= m.nextRound && w.now >= m.hangs {
				m.nextRound = w.now + roundPause
				w.round(i, m, now)
			}
		}
	}
}

func (w *world) round(i int, m *machine, now time.Time) {
	if !m.noDisk {
		for j, other := range w.machines {
			if m.seen[j] != other.beats {
				if m.seen[j], m.changed[j] = other.beats, now; j == i {
					m.ownBeat = m.lastRead
				}
			}
		}
		m.lastRead = now
	}
	for j, other := range w.machines {
		if j == i {
			continue
		}
		// A fence takes its time, and reads the block again at its end.
		switch a, begun := w.attempts[[2]int{i, j}]; {
		case w.fenced[j]:
		case !begun:
			if m.peer(j).resumeMessages(m.changed[j]); !m.noDisk && m.peer(j).beginFence(m.changed[j], 0, now) {
				w.attempts[[2]int{i, j}] = attempt{m.seen[j], w.now + w.upTo(w.delay)}
				w.early = w.early || !other.off && m.seen[j] == other.beats
			}
		case w.now >= a.due:
			delete(w.attempts, [2]int{i, j})
			w.fenced[j] = !m.noDisk && a.beats == other.beats
		}
		if message, ok := m.nextMessage(j, timeout, !m.declines, now); ok && !w.cut[[2]int{i, j}] {
			message.From = i
			w.packets = append(w.packets, packet{j, w.now + w.upTo(w.delay), message})
		}
	}
	if m.fires, _ = m.deadline(); !m.fires.IsZero() {
		m.fires = m.fires.Add(grace - 2*tick)
	}
}

// TestNeverEarly has random faults of disks, links and services. No fence may begin while its node runs.
func TestNeverEarly(t *testing.T) {
	fences, worlds := 0, seeds.Count(200, 2000)
	for seed := range uint64(worlds) {
		nodes := 2 + int(seed%2)
		w := newWorld(seed, nodes)
		for range 12 {
			a, b := w.IntN(nodes), w.IntN(nodes)
			switch m := w.machines[a]; w.IntN(8) {
			case 0:
				m.noDisk = !m.noDisk
			case 1:
				w.cut[[2]int{a, b}] = !w.cut[[2]int{a, b}]
			case 2:
				m.hangs = w.now + w.upTo(7*time.Second)
			case 3:
				w.delay = tick + w.upTo(time.Second<<w.IntN(4))
			case 4:
				m.declines = true
				w.run(w.upTo(time.Second))
				m.declines = false
			default:
				for b := range nodes {
					w.cut[[2]int{a, b}], w.cut[[2]int{b, a}] = !m.noDisk, !m.noDisk
				}
				w.run(w.upTo(4*time.Second) * time.Duration(w.IntN(2)))
				m.noDisk = !m.noDisk
			}
			w.run(w.upTo(time.Second << w.IntN(4)))
		}
		for _, fenced := range w.fenced {
			if fenced {
				fences++
			}
		}
		if w.early {
			t.Fatalf("seed %d: the fence of a running node has begun", seed)
		}
	}
	if t.Logf("%d fences", fences); fences < worlds*15/100 {
		t.Error("too few fences to prove anything")
	}
}

// TestStaleMessages: messages that are late or from another boot neither extend, end nor revive a promise.
func TestStaleMessages(t *testing.T) {
	at := func(ms int64) time.Time { return time.UnixMilli(ms) }
	from := func(boot uint64, sent, heard int64, wanted bool) Message {
		return Message{From: 2, Sent: Stamp{boot, at(sent)}, Heard: Stamp{1, at(heard)}, Wanted: wanted, Timeout: timeout}
	}
	own := &promises{boot: 1, started: at(500), ownBeat: at(900), peers: map[int]*peer{}}
	p := own.peer(2)
	if own.receive(from(2, 10, 400, true), at(600)); p.holds(at(0), at(600)) {
		t.Error("a promise to the last process counts")
	}
	own.receive(from(2, 20, 1000, true), at(1100))
	own.nextMessage(2, timeout, true, at(1200))
	own.receive(from(3, 30, 1200, false), at(1300))
	own.receive(from(2, 15, 1200, false), at(1300))
	if deadline, _ := own.deadline(); !deadline.Equal(at(6000)) {
		t.Errorf("the deadline is %v", deadline)
	}
	own.nextMessage(2, timeout, false, at(1400))
	if own.receive(from(2, 40, 1200, true), at(1500)); p.holds(at(0), at(1500)) {
		t.Error("a promise counts that this node has declined")
	}
	own.receive(from(2, 50, 1600, true), at(1700))
	if p.beginFence(at(0), 0, at(8200)) || !p.beginFence(at(0), 0, at(8300)) || p.beginFence(at(0), 0, at(18100)) {
		t.Error("the proof does not last from 6.6 s after the message to 16.5 s after the promise")
	}
	if _, said := own.nextMessage(2, timeout, true, at(9000)); said || own.receive(from(2, 60, 1600, true), at(9000)) {
		t.Error("it talks to a node that it fences")
	}
}

func FuzzParse(f *testing.F) {
	m := Message{3, Stamp{1, time.Unix(0, 2)}, Stamp{3, time.Unix(0, 4)}, true, timeout, []uint64{5, 6}, []uint64{7}}
	// Other versions read this layout.
	const packet = "o2cb-watchdog\x01\x03\x01\x00\x05" + "\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x03" +
		"\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x04\x02\x01" +
		"\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x00\x06\x00\x00\x00\x00\x00\x00\x00\x07"
	if got, ok := Parse([]byte(packet + "a later field")); !ok || !reflect.DeepEqual(got, m) || string(m.encode()) != packet {
		f.Errorf("got %+v, %t", got, ok)
	}
	for size := range len(packet) {
		if _, ok := Parse([]byte(packet[:size])); ok {
			f.Errorf("accepts the first %d bytes", size)
		}
	}
	for _, foreign := range [][]byte{[]byte(packet[len(magic):]), Message{From: 3}.encode()} {
		if _, ok := Parse(foreign); ok {
			f.Errorf("accepts %q, which lacks the magic or the boot", foreign)
		}
	}
	f.Add([]byte(packet))
	f.Fuzz(func(t *testing.T, packet []byte) {
		m, ok := Parse(packet)
		if again, same := Parse(m.encode()); ok && (!same || m.Heard.Boot != 0 && !reflect.DeepEqual(again, m)) {
			t.Errorf("%+v became %+v", m, again)
		}
	})
}
