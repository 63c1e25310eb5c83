// SPDX-License-Identifier: Apache-2.0

package libo2dlm_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// eachJoiner runs a test in a plain directory, and as on a node.
func eachJoiner(t *testing.T, test func(t *testing.T, join joiner, mount string)) {
	eachOf(t, joiners, test)
}

func eachOf(t *testing.T, joiners map[string]joiner, test func(t *testing.T, join joiner, mount string)) {
	for name, join := range joiners {
		t.Run(name, func(t *testing.T) { test(t, join, newMount(t)) })
	}
}

// freezeCached uses the lock "r" until it is cached, and keeps it so until ExpireCache.
func freezeCached(t *testing.T, d *libo2dlm.Domain, level libo2dlm.Level) {
	t.Helper()
	eventually(t, "the lock is cached", func() bool {
		for range 100 {
			release(t, lockAt(t, d, "r", level))
		}
		return d.FreezeCache("r")
	})
}

// useAllTheTime takes the lock "r" in a loop until the test ends.
func useAllTheTime(t *testing.T, d *libo2dlm.Domain) {
	uses := start(func() error {
		for t.Context().Err() == nil {
			h, err := d.Lock(context.Background(), "r", exc)
			if err != nil {
				return err
			}
			if err := h.Release(); err != nil {
				return err
			}
		}
		return nil
	})
	t.Cleanup(func() { soon(t, "the loop", uses, nil) })
	eventually(t, "the loop uses the cache", func() bool { return d.Stats().CacheHits > 0 })
}

// Each hold of a cached lock has its own token and its own Contended.
func TestCachedHolds(t *testing.T) {
	eachJoiner(t, func(t *testing.T, join joiner, mount string) {
		d := join(t, mount, libo2dlm.JoinOptions{})
		for _, level := range []libo2dlm.Level{exc, shared} {
			freezeCached(t, d, level)
			before := d.Stats()
			var last libo2dlm.Token
			for range 100 {
				h := lockAt(t, d, "r", level)
				if token := h.Token(); level == exc && token <= last {
					t.Errorf("a hold has token %v after %v", token, last)
				} else {
					last = token
				}
				contended := h.Contended()
				release(t, h)
				<-contended
			}
			if after := d.Stats(); after.CacheHits != before.CacheHits+100 || after.Grants != before.Grants {
				t.Errorf("%v: %+v before 100 calls, and %+v after them", level, before, after)
			}
			d.ExpireCache()
		}
		freezeCached(t, d, exc)
		if err := d.Remove("r"); err != nil {
			t.Errorf("Remove of a cached lock: %v", err)
		}
	})
}

// A process that uses a lock all the time lets another process in, and also a program that keeps
// the file open and only calls flock.
func TestCacheYields(t *testing.T) {
	eachJoiner(t, func(t *testing.T, join joiner, mount string) {
		other := join(t, mount, libo2dlm.JoinOptions{})
		release(t, lock(t, other, "r"))
		file, err := os.Open(filepath.Join(mount, domain, "r"))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		useAllTheTime(t, join(t, mount, libo2dlm.JoinOptions{}))
		soon(t, "flock", start(func() error {
			return errors.Join(unix.Flock(int(file.Fd()), unix.LOCK_EX), unix.Flock(int(file.Fd()), unix.LOCK_UN))
		}), nil)
		for range 20 {
			time.Sleep(time.Millisecond)
			release(t, lock(t, other, "r"))
		}
	})
}

// In these cases Release closes the lock at once, so a process that is stopped next does not keep it.
func TestNotCached(t *testing.T) {
	for name, c := range map[string]struct {
		opts        libo2dlm.JoinOptions
		uses, names int
		gap         time.Duration
	}{
		"every 2 ms": {uses: 40, names: 1, gap: 2 * time.Millisecond},
		"many names": {uses: 6000, names: 1000},
		"NoCache":    {opts: libo2dlm.JoinOptions{NoCache: true}, uses: 500, names: 1},
	} {
		t.Run(name, func(t *testing.T) {
			eachJoiner(t, func(t *testing.T, join joiner, mount string) {
				d := join(t, mount, c.opts)
				for i := range c.uses {
					release(t, lock(t, d, strconv.Itoa(i%c.names)))
					if held := d.Stats().Held; held != 0 {
						t.Fatalf("after release %d the process has %d locks", i, held)
					}
					time.Sleep(c.gap)
				}
			})
		})
	}
}

// The cache leaves the descriptors to the program.
func TestCacheLimit(t *testing.T) {
	var files unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &files); err != nil {
		t.Fatal(err)
	}
	d := join(t, newMount(t), libo2dlm.JoinOptions{})
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 256, Max: files.Max}); err != nil {
		t.Fatal(err)
	}
	defer unix.Setrlimit(unix.RLIMIT_NOFILE, &files)
	freezeCached(t, d, exc)
	for i := range 20 * 50 {
		release(t, lock(t, d, strconv.Itoa(i/50)))
	}
	if held := d.Stats().Held; held > 8 {
		t.Errorf("%d locks are cached with a limit of 256 files", held)
	}
}

// A user has few inotify instances. The cache needs none, and Contended frees its own.
func TestInotifyIsFreed(t *testing.T) {
	instances := func() (n int) {
		paths, _ := filepath.Glob("/proc/self/fd/*")
		for _, path := range paths {
			if target, _ := os.Readlink(path); target == "anon_inode:inotify" {
				n++
			}
		}
		return n
	}
	d := join(t, newMount(t), libo2dlm.JoinOptions{})
	eventually(t, "earlier tests have none", func() bool { return instances() == 0 })
	freezeCached(t, d, exc)
	if n := instances(); n != 0 {
		t.Errorf("the cache has %d instances", n)
	}
	d.ExpireCache()
	h := lock(t, d, "r")
	h.Contended()
	eventually(t, "Contended has an instance", func() bool { return instances() == 1 })
	release(t, h)
	eventually(t, "the instance is closed", func() bool { return instances() == 0 })
}

// A lock that is just leaving the cache is free for the calls of its own process.
func TestCallsWaitForRelease(t *testing.T) {
	eachJoiner(t, func(t *testing.T, join joiner, mount string) {
		for _, grace := range []time.Duration{0, -1} {
			d := join(t, mount, libo2dlm.JoinOptions{TryGrace: grace})
			stallRelease := func() (resume func()) {
				freezeCached(t, d, exc)
				resume = d.HoldWatch()
				go d.ExpireCache()
				eventually(t, "the release begins", func() bool { return d.Leaving("r") })
				return resume
			}
			resume := stallRelease()
			tries := start(func() error { return tryOnce(d, exc) })
			eventually(t, "TryLock waits", func() bool { return d.Waiting("r") == 1 || len(tries) == 1 })
			resume()
			soon(t, "TryLock", tries, nil)

			resume = stallRelease()
			removes := start(func() error { return d.Remove("r") })
			time.Sleep(10 * time.Millisecond) // it waits by now, most of the time
			resume()
			soon(t, "Remove", removes, nil)
		}
	})
}

func BenchmarkUncontended(b *testing.B) {
	mount := b.TempDir()
	d := joinNode(b, mount, libo2dlm.JoinOptions{})
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	for _, way := range []struct {
		name  string
		ctx   context.Context
		level libo2dlm.Level
	}{{"exclusive", context.Background(), exc}, {"shared", context.Background(), shared}, {"exclusive-ctx", ctx, exc}, {"shared-ctx", ctx, shared}} {
		b.Run(way.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				h, err := d.Lock(way.ctx, "r", way.level)
				if err != nil {
					b.Fatal(err)
				}
				if err := h.Release(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	b.Run("open-flock-close", func(b *testing.B) {
		file := filepath.Join(mount, domain, "r")
		for b.Loop() {
			fd, err := unix.Open(file, unix.O_RDWR|unix.O_CLOEXEC, 0)
			if err != nil {
				b.Fatal(err)
			}
			if err := unix.Flock(fd, unix.LOCK_EX); err != nil {
				b.Fatal(err)
			}
			unix.Close(fd)
		}
	})
}
