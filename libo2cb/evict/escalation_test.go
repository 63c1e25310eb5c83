// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// actor is a process in a play.
type actor struct {
	user
	hears bool                          // gives its locks up when it is asked to
	deaf  int                           // how often it does not hear that first
	ends  map[unix.Signal]time.Duration // how long after the signal it ends
	heir  *actor                        // comes when it ends
	until time.Time                     // when it ends; zero for never
}

// play is a machine with processes that use the cluster.
type play struct {
	actors []*actor
	acts   []string
}

func (p *play) find(context.Context) ([]user, error) {
	var there []user
	for i := 0; i < len(p.actors); i++ {
		a := p.actors[i]
		if !a.until.IsZero() && !time.Now().Before(a.until) {
			if a.heir != nil {
				p.actors = append(p.actors, a.heir)
				a.heir = nil
			}
			continue
		}
		if len(a.uses) > 0 {
			there = append(there, a.user)
		}
	}
	return there, nil
}

func (p *play) send(_ context.Context, some []user, _ finder, sig unix.Signal, tell func(user)) error {
	for _, s := range some {
		tell(s)
		for _, a := range p.actors {
			if after, ok := a.ends[sig]; ok && a.same(s) {
				a.until = time.Now().Add(after)
			}
		}
	}
	return nil
}

func (p *play) touch(_ context.Context, files []string) {
	for _, a := range p.actors {
		if !a.hears || !slices.Equal(a.locks, files) {
			continue
		}
		if a.deaf--; a.deaf < 0 {
			a.uses, a.locks = nil, nil
		}
	}
}

func (p *play) escalation() *escalation {
	return &escalation{ladder: Ladder{Ask: 5 * time.Second, Terminate: 10 * time.Second, Kill: 5 * time.Second},
		find: p.find, signal: p.send, touch: p.touch, check: func([]user) error { return nil },
		announce: func(e Eviction) { p.acts = append(p.acts, fmt.Sprint(e.Act, " ", e.PID)) }}
}

func person(pid int, use string, ends map[unix.Signal]time.Duration) *actor {
	return &actor{user: user{pid: pid, start: "1", command: "prog", uses: []string{use}}, ends: ends}
}

func lockHolder(pid int, hears bool, ends map[unix.Signal]time.Duration) *actor {
	a := person(pid, "lock", ends)
	a.hears, a.locks = hears, []string{fmt.Sprint("/dlm/d/", pid)}
	return a
}

// listensLater is a process with a lock that misses the first few touches.
func listensLater(pid, deaf int) *actor {
	a := lockHolder(pid, true, immortal)
	a.deaf = deaf
	return a
}

var (
	polite   = map[unix.Signal]time.Duration{unix.SIGTERM: 3 * time.Second, unix.SIGKILL: 0}
	stubborn = map[unix.Signal]time.Duration{unix.SIGKILL: time.Second}
	immortal = map[unix.Signal]time.Duration{}
)

func TestLadder(t *testing.T) {
	reborn := func(pid, generations int) *actor {
		first := person(pid, "file", polite)
		for a := first; generations > 0; generations-- {
			pid++
			a.heir = person(pid, "file", polite)
			a = a.heir
		}
		return first
	}
	for name, c := range map[string]struct {
		actors []*actor
		acts   []string
		took   time.Duration
		says   string // of the error
	}{
		"nobody":                     {},
		"a volume's user goes":       {actors: []*actor{person(7, "file", polite)}, acts: []string{"terminate 7"}, took: 3 * time.Second},
		"only who stays is killed":   {actors: []*actor{person(7, "file", polite), person(8, "file", stubborn)}, acts: []string{"terminate 7", "terminate 8", "kill 8"}, took: 11 * time.Second},
		"who hears is not ended":     {actors: []*actor{lockHolder(7, true, immortal)}, acts: []string{"ask 7"}},
		"who listens later":          {actors: []*actor{listensLater(7, 3)}, acts: []string{"ask 7"}, took: 300 * time.Millisecond},
		"who does not hear":          {actors: []*actor{lockHolder(7, false, polite)}, acts: []string{"ask 7", "terminate 7"}, took: 8 * time.Second},
		"who is asked is not a file": {actors: []*actor{lockHolder(7, true, immortal), person(8, "file", polite)}, acts: []string{"ask 7", "terminate 8"}, took: 3 * time.Second},
		"an heir gets SIGTERM first": {actors: []*actor{reborn(7, 1)}, acts: []string{"terminate 7", "terminate 8"}, took: 6 * time.Second},
		"heirs without end": {actors: []*actor{reborn(7, 9)}, acts: []string{"terminate 7", "terminate 8", "terminate 9"}, took: 9 * time.Second,
			says: "new processes start as fast as they are stopped"},
		"who cannot be killed": {actors: []*actor{person(7, "file", immortal)}, acts: []string{"terminate 7", "kill 7"}, took: 15 * time.Second,
			says: "process 7 (prog) was killed but has not exited"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := &play{actors: c.actors}
				begin := time.Now()
				err := p.escalation().run(t.Context())
				if c.says == "" && err != nil {
					t.Errorf("run() = %v", err)
				} else if c.says != "" {
					says(t, err, c.says)
				}
				if !slices.Equal(p.acts, c.acts) {
					t.Errorf("it did %q, want %q", p.acts, c.acts)
				}
				if took := time.Since(begin); took != c.took {
					t.Errorf("it took %v, want %v", took, c.took)
				}
			})
		})
	}
}

// No signal ends a process that waits in the kernel. Then no other process is ended either.
func TestLadderBeforeAWaiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		waiter := person(7, "asked for a lock", immortal)
		waiter.waits = []usage.Waiter{{PID: 7, Command: "prog", Thread: 7, Sleeps: "3"}}
		p := &play{actors: []*actor{waiter, person(8, "file", polite)}}
		err := p.escalation().run(t.Context())
		var e *StuckError
		if !errors.As(err, &e) || len(e.Processes) != 1 || len(p.acts) != 0 {
			t.Errorf("run() = %v after %q", err, p.acts)
		}
		says(t, err, "process 7 (prog) waits in the kernel")
	})
}

// A process that wakes up from time to time makes progress, and is ended like any other.
func TestLadderBeforeABusyWaiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		waiter := person(7, "asked for a lock", polite)
		p := &play{actors: []*actor{waiter}}
		c := p.escalation()
		c.find = func(ctx context.Context) ([]user, error) {
			waiter.waits = []usage.Waiter{{PID: 7, Thread: 7, Sleeps: time.Now().String()}}
			time.Sleep(time.Millisecond)
			return p.find(ctx)
		}
		if err := c.run(t.Context()); err != nil || !slices.Equal(p.acts, []string{"terminate 7"}) {
			t.Errorf("run() = %v after %q", err, p.acts)
		}
	})
}

// A request that is granted within the grace period does not make the eviction fail.
func TestLadderAwaitsAWaiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		waiter := person(7, "asked for a lock", immortal)
		waiter.waits = []usage.Waiter{{PID: 7, Thread: 7, Sleeps: "3"}}
		waiter.until = time.Now().Add(2 * time.Second)
		p := &play{actors: []*actor{waiter}}
		if err := p.escalation().run(t.Context()); err != nil || len(p.acts) != 0 {
			t.Errorf("run() = %v after %q", err, p.acts)
		}
	})
}

// The error names the cause if a process has begun to wait for a lock after the first search.
func TestLadderWithALateWaiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		waiter := person(7, "file", immortal)
		s := (&play{actors: []*actor{waiter}}).escalation()
		s.announce = func(Eviction) { waiter.waits = []usage.Waiter{{PID: 7, Command: "prog", Thread: 7}} }
		says(t, s.run(t.Context()), "process 7 (prog) waits in the kernel")
	})
}

// If the context ends, the wait ends, and no further act follows.
func TestLadderInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		p := &play{actors: []*actor{person(7, "file", immortal)}}
		if err := p.escalation().run(ctx); !errors.Is(err, context.DeadlineExceeded) || !slices.Equal(p.acts, []string{"terminate 7"}) {
			t.Errorf("run() = %v after %q", err, p.acts)
		}
	})
}

// While a process leaves its domain, the list of domains cannot be read.
func TestLadderWhileOneLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &play{actors: []*actor{lockHolder(7, false, polite)}}
		c := p.escalation()
		looks := 0
		c.find = func(ctx context.Context) ([]user, error) {
			if looks++; looks > 1 && looks < 5 {
				return nil, usage.ErrDomainsChange
			}
			return p.find(ctx)
		}
		if err := c.run(t.Context()); err != nil || !slices.Equal(p.acts, []string{"ask 7", "terminate 7"}) {
			t.Errorf("run() = %v after %q", err, p.acts)
		}
	})
}

// A process that must not get a signal gets none, even if it appears while others end.
func TestLatecomerIsSpared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := person(10, "file", polite)
		first.heir = person(11, "file", polite)
		p := &play{actors: []*actor{first}}
		c := p.escalation()
		c.check = func(some []user) error {
			return refuseObstacles(some, map[int]string{11: "an ancestor of this process"}, nil)
		}
		err := c.run(t.Context())
		var e *ObstacleError
		if !errors.As(err, &e) || slices.Contains(p.acts, "terminate 11") || !slices.Contains(p.acts, "terminate 10") {
			t.Errorf("run() = %v after %q", err, p.acts)
		}
	})
}

// Process 20 supervises 21, and is itself part of the job of 10, whose lock is not the cluster's.
func TestOrphansOfAJob(t *testing.T) {
	system := func(carried int) procfs.FS {
		files, links := map[string]string{}, map[string]string{}
		for pid, p := range map[int]struct{ parent, sockets int }{10: {1, 1}, 11: {10, 1}, 20: {10, 2}, 21: {20, 2}} {
			files[fmt.Sprintf("proc/%d/stat", pid)] = fmt.Sprintf("%d (x) S %d%s", pid, p.parent, strings.Repeat(" 0", 30))
			files[fmt.Sprintf("proc/%d/comm", pid)] = "x\n"
			for i, count := range []int{2, carried}[:p.sockets] {
				links[fmt.Sprintf("proc/%d/fd/%d", pid, 100+i)] = fmt.Sprintf("socket:[%d]", 7+i)
				files[fmt.Sprintf("proc/%d/fdinfo/%d", pid, 100+i)] = fmt.Sprintf("mnt_id:\t9\nscm_fds: %d\n", count)
			}
		}
		return procfs.New(fixture.Lay(t, files, links))
	}
	var j jobs
	for _, step := range []struct {
		name        string
		supervisors map[int]string
		carried     int
		want        []int
	}{
		{"before the supervisor was seen", nil, 2, nil},
		{"while it holds the lock", map[int]string{20: "lock x"}, 2, nil},
		{"when it holds the lock no more", nil, 2, []int{20, 21}},
		{"when the socket is empty", nil, 0, nil},
	} {
		var got []int
		err := j.findOrphans(t.Context(), system(step.carried), step.supervisors, func(pid int, _ string) { got = append(got, pid) })
		if err != nil || !slices.Equal(got, step.want) {
			t.Errorf("%s: found %v, %v; want %v", step.name, got, err, step.want)
		}
	}
}

func TestAfterLockUsers(t *testing.T) {
	holder, slow := user{pid: 1, locks: []string{"a"}}, user{pid: 2}
	for name, test := range map[string]struct {
		found [][]user // by each search
		want  bool
	}{
		"the holder has ended":      {[][]user{{holder, slow}, {slow}}, true},
		"the holder still runs":     {[][]user{{holder, slow}, {holder}}, false},
		"it keeps its domain open":  {[][]user{{holder}, {{pid: 1, joined: true}}}, false},
		"it waits in the kernel":    {[][]user{{holder}, {{pid: 3, waits: []usage.Waiter{{PID: 3}}}}}, false},
		"no process has used locks": {[][]user{{slow}, {slow}}, false},
	} {
		searches, ended := test.found, false
		find := afterLockUsers(func(context.Context) ([]user, error) { return searches[0], nil }, func() { ended = true })
		for ; len(searches) > 0; searches = searches[1:] {
			if _, err := find(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if ended != test.want {
			t.Errorf("%s: %t", name, ended)
		}
	}
}
