// SPDX-License-Identifier: Apache-2.0

package witness

import (
	"strings"
	"testing"
	"time"
)

// The kernel's own timing.
var usual = Timing{IdleTimeout: 30 * time.Second, KeepaliveDelay: 2 * time.Second}

// hears plays one round a second, each of which takes as long, and returns when the judge wants a
// reset, in seconds from the beginning; -1: never. The last verdict comes with it.
func hears(j *Judge, seconds int, round func(second int) Round) (int, Verdict) {
	var v Verdict
	began := time.Unix(1e9, 0)
	for second := range seconds {
		r := round(second)
		if r.Began.IsZero() {
			r.Began = began.Add(time.Duration(second) * time.Second)
		}
		r.Ended = r.Began.Add(time.Second)
		if v = j.Hear(r); v.Reset {
			return second, v
		}
	}
	return -1, v
}

// The network is fine for ten seconds, and then it is not.
func TestJudge(t *testing.T) {
	both := []int{0, 1}
	for _, test := range []struct {
		name   string
		self   int
		known  bool // the known connections have answered before
		after  Round
		resets bool
		why    string
	}{
		{"cut off, and the kernel would keep it", 0, true, Round{Beating: both}, true, "of the nodes [0 1]"},
		{"cut off, and the kernel resets it", 1, true, Round{Beating: both}, false, "the kernel resets this node by itself"},
		{"one of three", 0, true, Round{Beating: []int{0, 1, 2}}, false, "the kernel resets this node by itself"},
		{"the other node answers", 0, true, Round{Beating: both, Peer: true}, false, "answers"},
		{"a known connection answers", 0, true, Round{Beating: both, Known: true}, false, "answers"},
		{"the other node is dead", 0, true, Round{Beating: []int{0}}, false, "no other node is alive"},
		{"the disk says nothing", 0, true, Round{}, false, "cannot read from the disk"},
		{"this node does not beat", 0, true, Round{Beating: []int{1}}, false, "cannot read from the disk"},
		{"no known connection has ever answered", 0, false, Round{Beating: both}, false, "no known connection has answered yet"},
	} {
		t.Run(test.name, func(t *testing.T) {
			j := &Judge{Self: test.self, Timing: usual}
			at, v := hears(j, 30, func(second int) Round {
				if second < 10 {
					return Round{Known: test.known, Peer: true}
				}
				return test.after
			})
			if at >= 0 != test.resets || !strings.Contains(v.Why, test.why) {
				t.Errorf("after %d s: %+v", at, v)
			}
			if test.resets && at != 19 { // a third of the idle timeout
				t.Errorf("after %d s", at)
			}
		})
	}
}

// A reset that comes too late kills the second node of two: the kernel has reset the other one.
func TestJudgeIsNeverLate(t *testing.T) {
	j := &Judge{Timing: usual}
	at, _ := hears(j, 100, func(second int) Round {
		r := Round{Known: second < 10, Peer: second < 10}
		if second > 36 { // a disk that took its time
			r.Beating = []int{0, 1}
		}
		return r
	})
	if at >= 0 {
		t.Errorf("a reset %d s after the last answer", at-9)
	}
	// This program did not run for 20 s, and nobody knows what was said then.
	j = &Judge{Timing: usual}
	if at, _ := hears(j, 100, func(second int) Round {
		r := Round{Known: second < 10, Peer: second < 10, Beating: []int{0, 1}}
		if second >= 10 {
			r.Began = time.Unix(1e9, 0).Add(time.Duration(second+20) * time.Second)
		}
		return r
	}); at >= 0 {
		t.Errorf("a reset %d s after the last answer", at+20-9)
	}
}

// TestJudgeNeedsEvidence: only the silence of a node that was heard before is a reason for a reset.
func TestJudgeNeedsEvidence(t *testing.T) {
	const never, always = 0, 1000
	slow := Timing{IdleTimeout: 30 * time.Second, KeepaliveDelay: 14 * time.Second}
	for _, test := range []struct {
		name              string
		timing            Timing
		known, ping, link int // until which second each works
		want              int
	}{
		{"no ping, and the router fails", usual, 10, never, always, -1},
		{"no ping, rare keepalive messages, and the router fails", slow, 15, never, always, -1},
		{"ping is blocked later, and the router fails", usual, 10, 8, always, -1},
		{"no ping and no connection", usual, 10, never, never, -1},
		{"no ping, and the network breaks", usual, 10, never, 10, 19},
		{"no ping, the router fails, and later the network", usual, 10, never, 50, 62},
		{"ping, and the network breaks", usual, 10, 10, 10, 19},
		{"the router fails long before the network", usual, 10, 80, 80, -1},
		{"no ping, and the router fails long before the network", usual, 10, never, 80, -1},
		{"the router fails too long after the connection", usual, 35, 10, 10, -1},
		{"the router fails too long after ping", usual, 35, 10, never, -1},
	} {
		at, v := hears(&Judge{Timing: test.timing}, 100, func(second int) Round {
			r := Round{Known: second < test.known, Peer: second < test.ping, Beating: []int{0, 1}}
			if test.link != never {
				r.Link = time.Unix(1e9, 0).Add((time.Duration(min(second, test.link)) * time.Second).Truncate(test.timing.KeepaliveDelay))
			}
			return r
		})
		if at != test.want {
			t.Errorf("%s: a reset after %d s, want %d: %s", test.name, at, test.want, v.Why)
		}
	}
}

func TestTiming(t *testing.T) {
	for _, test := range []struct {
		idle time.Duration
		ok   bool
	}{{30 * time.Second, true}, {10 * time.Second, true}, {5 * time.Second, false}} {
		if err := (Timing{test.idle, 2 * time.Second}).Check(); err == nil != test.ok {
			t.Errorf("%v: %v", test.idle, err)
		}
	}
}

func TestKeeps(t *testing.T) {
	for _, test := range []struct {
		beating, reached []int
		want             bool
	}{
		{[]int{0}, []int{0}, true},
		{[]int{0, 1}, []int{0}, true},
		{[]int{0, 1}, []int{1}, false},
		{[]int{3, 7}, []int{3}, true},
		{[]int{0, 1, 2}, []int{0}, false},
		{[]int{0, 1, 2}, []int{1, 2}, true},
		{[]int{0, 1, 2, 3}, []int{0, 3}, true},
		{[]int{0, 1, 2, 3}, []int{1, 2}, false},
	} {
		if got := hasQuorum(test.beating, test.reached); got != test.want {
			t.Errorf("%v of %v: %t", test.reached, test.beating, got)
		}
	}
}

// A starved witness may have missed the answers of its round, so the next round decides.
func TestJudgeIsStarved(t *testing.T) {
	j, at := &Judge{Timing: usual}, func(second int64) time.Time { return time.Unix(1e9+second, 0) }
	j.Hear(Round{Began: at(0), Ended: at(1), Known: true, Peer: true})
	if v := j.Hear(Round{Began: at(1), Ended: at(13), Beating: []int{0, 1}}); v.Reset {
		t.Errorf("after one slow round: %+v", v)
	}
	if v := j.Hear(Round{Began: at(13), Ended: at(14), Beating: []int{0, 1}}); !v.Reset {
		t.Errorf("after the next round: %+v", v)
	}
}
