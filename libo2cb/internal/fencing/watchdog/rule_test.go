// SPDX-License-Identifier: Apache-2.0

package watchdog

import (
	"testing"
	"time"
)

// at returns a time in seconds since the boot.
func at(second float64) time.Time { return time.UnixMilli(int64(second * 1000)) }

// answer is a message of node 2 that confirms one of this node.
func answer(sent, heard float64) Message {
	return Message{From: 2, Sent: Stamp{2, at(sent)}, Heard: Stamp{1, at(heard)}, Wanted: true}
}

// ready returns a node whose heartbeat and last message have arrived in second 100.
func ready() *promises {
	own := &promises{boot: 1, started: at(1), timeout: timeout, peers: map[int]*peer{}}
	own.noteOwnBeat(at(100), at(100))
	own.receive(answer(100, 100), at(100))
	return own
}

// A promise under doubtful conditions would reset a healthy node.
func TestWhenToPromise(t *testing.T) {
	hears := func(change func(*Message)) func(*promises) {
		return func(own *promises) {
			m := answer(101, 100.5)
			change(&m)
			own.receive(m, at(101))
		}
	}
	slowBeat := func(second float64) func(*promises) {
		return func(own *promises) {
			own.ownBeat = time.Time{}
			own.noteOwnBeat(at(second-4), at(second))
			own.noteOwnBeat(at(100), at(100))
		}
	}
	for name, tt := range map[string]struct {
		change func(*promises)
		now    float64
		want   time.Duration
	}{
		"all is on time":            {func(*promises) {}, 101, timeout},
		"the answer is late":        {func(*promises) {}, 102, 0},
		"the heartbeat is late":     {func(own *promises) { own.receive(answer(104, 104), at(104)) }, 104, 0},
		"the disk was just slow":    {slowBeat(98), 101, 0},
		"the disk was slow earlier": {slowBeat(90), 101, timeout},
		"no promise is wanted":      {hears(func(m *Message) { m.Wanted = false }), 101, 0},
		"an answer to another boot": {hears(func(m *Message) { m.Heard.Boot = 3 }), 101, 0},
		"an answer from the future": {hears(func(m *Message) { m.Heard.Time = at(200) }), 101, 0},
		"the other node has booted": {hears(func(m *Message) { m.Sent = Stamp{3, at(5)} }), 101.75, timeout},
		"another timeout binds":     {func(own *promises) { own.nextMessage(2, 2*timeout, true, at(100.5)) }, 101, 0},
	} {
		own := ready()
		tt.change(own)
		if m, _ := own.nextMessage(2, timeout, true, at(tt.now)); m.Timeout != tt.want {
			t.Errorf("%s: it promises %v, want %v", name, m.Timeout, tt.want)
		}
	}
}

// The promise is made in second 100.5.
func TestWhenPromiseEnds(t *testing.T) {
	declines := answer(101, 100)
	declines.Wanted = false
	for name, tt := range map[string]struct {
		change   func(*promises)
		deadline time.Time
	}{
		"nothing happens":              {func(*promises) {}, at(105)},
		"the promise is confirmed":     {func(own *promises) { own.receive(answer(101, 100.5), at(101)) }, at(105.5)},
		"a later message is confirmed": {func(own *promises) { own.receive(answer(101, 100.75), at(101)) }, time.Time{}},
		"a heartbeat soon after":       {func(own *promises) { own.noteOwnBeat(at(102), at(102)) }, at(107)},
		"a heartbeat well after":       {func(own *promises) { own.noteOwnBeat(at(103), at(103)) }, time.Time{}},
		"it is no longer wanted":       {func(own *promises) { own.receive(declines, at(101)) }, time.Time{}},
		"all heartbeats have stopped":  {(*promises).release, time.Time{}},
		"a third node answers later": {func(own *promises) {
			m := answer(101, 101)
			m.From = 3
			own.receive(m, at(101))
			own.nextMessage(3, timeout, true, at(101))
		}, at(105)},
	} {
		own := ready()
		own.nextMessage(2, timeout, true, at(100.5))
		tt.change(own)
		for range 50 { // the nodes have no fixed order
			if got, _ := own.deadline(); !got.Equal(tt.deadline) {
				t.Fatalf("%s: the deadline is %v, want %v", name, got, tt.deadline)
			}
		}
	}
}

// A message could postpone the reset of a node that is being fenced. Only a later heartbeat shows that the fence is over.
func TestMessagesResume(t *testing.T) {
	for beat, want := range map[float64]bool{100: false, 109: true} {
		own, m := ready(), answer(101, 100.5)
		m.Timeout = timeout
		own.receive(m, at(101))
		p := own.peer(2)
		if !p.beginFence(at(100), 0, at(108)) {
			t.Fatal("the fence does not begin")
		}
		p.resumeMessages(at(beat))
		if _, said := own.nextMessage(2, timeout, true, at(110)); said != want {
			t.Errorf("after a heartbeat in second %v, a message is sent: %t", beat, said)
		}
	}
}

// A new process does not know the other node's boot. If it ignored that node's messages, a stalled disk would reset it.
func TestInheritedPromiseCanEnd(t *testing.T) {
	own := &promises{boot: 1, started: at(100), peers: map[int]*peer{}}
	own.inherit([]int{2, 3}, timeout, at(104))
	own.receive(answer(101, 100.5), at(101))
	if got := own.promisedNodes(); len(got) != 1 || got[0] != 3 {
		t.Errorf("the nodes %v rely on a promise, want only 3", got)
	}
}
