// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// keepers are those of several programs that want one group.
func keepers(t *testing.T, names ...string) []*Keeper {
	t.Helper()
	return keepersAt(t, t.TempDir(), names...)
}

func keepersAt(t *testing.T, mount string, names ...string) []*Keeper {
	t.Helper()
	t.Cleanup(func() { // a request that was given up may still make its file
		for os.RemoveAll(mount) != nil {
			time.Sleep(time.Millisecond)
		}
	})
	var all []*Keeper
	for _, name := range names {
		d, err := libo2dlm.Join(t.Context(), DomainName, &libo2dlm.JoinOptions{Mount: mount, SingleNode: true})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = d.Close() }) // a lease that stays is in use
		all = append(all, &Keeper{Domain: d, Group: "web", Node: name, Poll: 5 * time.Millisecond, Pause: 500 * time.Millisecond})
	}
	return all
}

// mountEnv makes the test binary a process that owns the group web and waits to be killed.
const mountEnv = "KEEPER_TEST_MOUNT"

func TestMain(m *testing.M) {
	if mount, ok := os.LookupEnv(mountEnv); ok {
		d, err := libo2dlm.Join(context.Background(), DomainName, &libo2dlm.JoinOptions{Mount: mount, SingleNode: true})
		if err == nil {
			err = (&Keeper{Domain: d, Group: "web", Node: "a"}).lease().Campaign(context.Background(), []byte("a"))
		}
		fmt.Println(err)
		select {}
	}
	os.Exit(m.Run())
}

// TestUnwanted: a node that does not want a group gives up what a process that was killed there has
// left, because no other node can have it. While something may still run there, it does not.
func TestUnwanted(t *testing.T) {
	mount := t.TempDir()
	owner := exec.CommandContext(t.Context(), "/proc/self/exe")
	owner.Env = append(os.Environ(), mountEnv+"="+mount)
	out, err := owner.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := owner.Start(); err != nil {
		t.Fatal(err)
	}
	if said, err := bufio.NewReader(out).ReadString('\n'); said != "<nil>\n" {
		t.Fatalf("the owner says %q, %v", said, err)
	}
	_ = owner.Process.Kill()
	_ = owner.Wait()
	for _, test := range []struct {
		node string
		turn time.Duration
		want bool
	}{{"b", -1, false}, {"a", Never, false}, {"a", -1, true}} {
		k := keepersAt(t, mount, test.node)[0]
		k.Turn = func() time.Duration { return test.turn }
		limit := time.Minute
		if !test.want {
			limit = 3 * ownerCheckPolls * k.Poll
		}
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		got := false
		if err := k.Keep(ctx, func(context.Context) error { got = true; cancel(); return nil }); err != nil {
			t.Error(err)
		}
		if cancel(); got != test.want {
			t.Errorf("%s, turn %d: it takes over what is left: %t", test.node, test.turn, got)
		}
	}
}

func limited(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// TestKeep: two want a group, one at a time has it, and it moves when it is asked to.
func TestKeep(t *testing.T) {
	ctx, cancel := context.WithCancel(limited(t))
	both := keepers(t, "a", "b")
	var here atomic.Int32
	starts, ended := make(chan string), make(chan error)
	for _, k := range both {
		go func() {
			ended <- k.Keep(ctx, func(ctx context.Context) error {
				if here.Add(1) != 1 {
					t.Error("the group runs twice")
				}
				starts <- k.Node
				<-ctx.Done()
				if cause := context.Cause(ctx); !errors.Is(cause, ErrAsked) && !errors.Is(cause, context.Canceled) {
					t.Errorf("%s: the group has to leave since %v", k.Node, cause)
				}
				here.Add(-1)
				return nil
			})
		}()
	}
	last := <-starts
	for range 3 {
		if name, err := both[0].Owner(ctx); name != last || err != nil {
			t.Errorf("the owner is %q, %v; want %s", name, err, last)
		}
		if there, err := both[0].Move(ctx, last); !there || err != nil {
			t.Errorf("asked to move to its node: it is there: %t, %v", there, err)
		}
		time.Sleep(both[0].Pause) // the other one leaves the group alone for so long
		if there, err := both[0].Move(ctx, ""); there || err != nil {
			t.Fatalf("asked to move: it is there: %t, %v", there, err)
		}
		next := <-starts
		if next == last {
			t.Errorf("asked to move, the group is on %s again", next)
		}
		last = next
	}
	cancel()
	for range both {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
}

// TestNotEmptied: a group of which something is left stays where it is.
func TestNotEmptied(t *testing.T) {
	both := keepers(t, "a", "b")
	stuck := errors.New("a process waits for a device")
	if err := both[0].Keep(limited(t), func(context.Context) error { return stuck }); !errors.Is(err, stuck) {
		t.Errorf("Keep returned %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := both[1].Keep(ctx, func(context.Context) error { t.Error("started elsewhere"); return nil }); err != nil {
		t.Error(err)
	}
	if name, err := both[1].Owner(limited(t)); name != "a" || err != nil {
		t.Errorf("the owner is %q, %v", name, err)
	}
}

// TestTurn: of two nodes that want a group the one that is to have it rather gets it, and the
// other one when that does not want it. A third never may.
func TestTurn(t *testing.T) {
	all := keepers(t, "first", "second", "never")
	var second atomic.Int64
	second.Store(int64(time.Hour))
	all[0].Turn = func() time.Duration { return 0 }
	all[1].Turn = func() time.Duration { return time.Duration(second.Load()) }
	all[2].Turn = func() time.Duration { return Never }
	starts := make(chan string)
	var stops []func()
	for _, k := range []*Keeper{all[2], all[1], all[0]} {
		ctx, cancel := context.WithCancel(limited(t))
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			if err := k.Keep(ctx, func(ctx context.Context) error {
				starts <- k.Node
				<-ctx.Done()
				return nil
			}); err != nil {
				t.Error(err)
			}
		}()
		stops = append(stops, func() { cancel(); <-ended })
	}
	for i, want := range []string{"first", "second"} {
		if got := <-starts; got != want {
			t.Errorf("%s has the group, want %s", got, want)
		}
		stops[2-i]()
		second.Store(int64(time.Millisecond))
	}
	stops[0]()
}

// TestRelease: a process that is still ending keeps its group for a moment. Release waits for that,
// and leaves alone what another node has.
func TestRelease(t *testing.T) {
	all := keepers(t, "a", "a", "b")
	ctx := limited(t)
	ending := all[0].lease()
	if err := ending.Campaign(ctx, []byte("a")); err != nil {
		t.Fatal(err)
	}
	if err := all[2].Release(ctx); err != nil || !ending.Owned() {
		t.Errorf("another node's group: %v", err)
	}
	var ended atomic.Bool
	resigned := make(chan struct{})
	defer func() { <-resigned }() // the lease is free before Resign returns
	time.AfterFunc(200*time.Millisecond, func() {
		defer close(resigned)
		ended.Store(true)
		if err := ending.Resign(ctx); err != nil {
			t.Error(err)
		}
	})
	if err := all[1].Release(ctx); err != nil || !ended.Load() {
		t.Errorf("Release returned %v, and the process had ended: %t", err, ended.Load())
	}
	if name, err := all[2].Owner(ctx); !errors.Is(err, libo2dlm.ErrNoOwner) {
		t.Errorf("the owner is %q, %v", name, err)
	}
}

// TestFree: the keeper says that its group is free when another node can have it.
func TestFree(t *testing.T) {
	both := keepers(t, "a", "b")
	ctx, cancel := context.WithCancel(limited(t))
	defer cancel()
	both[0].Free = func() {
		if owned, err := both[1].lease().Try(nil); !owned || err != nil {
			t.Errorf("another node gets it: %t, %v", owned, err)
		}
		cancel()
	}
	if err := both[0].Keep(ctx, func(context.Context) error { return nil }); err != nil {
		t.Error(err)
	}
	if ctx.Err() == nil {
		t.Error("nothing was said")
	}
}
