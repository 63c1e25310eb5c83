// SPDX-License-Identifier: Apache-2.0

// Caller makes all calls of libo2dlm in a random order, with new names and removals:
//
//	caller storm DISK PAUSE STOPFILE   until STOPFILE exists; PAUSE is the longest time between two calls
//	caller verify                      acquires each lock, the lease and a permit
//
// It prints "used NAME" at the first success of each call and option, "holds N" as it proceeds, and
// "wrong: TEXT" for each violation. It is also built against the last release.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

const gatedDomain, exclusiveDomain = "gated", "exclusive"

func main() {
	switch args := os.Args[1:]; {
	case len(args) == 4 && args[0] == "storm":
		storm(args[1], must(time.ParseDuration(args[2])), args[3])
	case len(args) == 1 && args[0] == "verify":
		verify()
	default:
		log.Fatal("usage: caller storm DISK PAUSE STOPFILE | caller verify")
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func storm(diskPath string, pause time.Duration, stopFile string) {
	disk := must(os.OpenFile(diskPath, os.O_RDWR|unix.O_DIRECT, 0))
	localDir := fmt.Sprint("/tmp/single-", os.Getuid())
	check(os.MkdirAll(localDir, 0o700))
	localDisk := must(os.OpenFile(filepath.Join(localDir, "disk"), os.O_RDWR|os.O_CREATE, 0o600))
	check(localDisk.Truncate(registers * sectorSize))

	r := &report{}
	gated := newMember(r, gatedDomain, libo2dlm.JoinOptions{}, disk, 0)
	exclusive := newMember(r, exclusiveDomain, libo2dlm.JoinOptions{ExclusiveOnly: true}, disk, registers)
	local := newMember(r, "local", libo2dlm.JoinOptions{SingleNode: true, Mount: localDir}, localDisk, 0)

	ctx, stop := context.WithCancel(context.Background())
	var all sync.WaitGroup
	repeat := func(m *member, pause time.Duration, step func(*user, context.Context)) {
		u := newUser(m)
		all.Go(func() {
			for ctx.Err() == nil {
				u.session = m.current.Load()
				step(u, ctx)
				time.Sleep(untilNext(pause))
			}
		})
	}
	repeat(gated, pause, (*user).useLocks)
	repeat(gated, pause, (*user).useLocks)
	repeat(exclusive, 2*pause, (*user).useLocks)
	repeat(gated, pause+time.Second, (*user).useLease)
	repeat(local, pause+time.Second, (*user).useLocks)
	for unix.Access(stopFile, unix.F_OK) != nil {
		time.Sleep(time.Second)
		fmt.Println("holds", r.holds.Swap(0))
	}
	stop()
	all.Wait()
	for _, m := range []*member{gated, exclusive, local} {
		r.note("Domain.Close", m.current.Load().Close())
	}
}

// untilNext returns the time to the next multiple of an interval. The callers of a node wake together, so that
// they meet in the kernel even if they are idle most of the time.
func untilNext(interval time.Duration) time.Duration {
	return time.Until(time.Now().Truncate(interval).Add(interval))
}

// verify has no time limit, because the test has one.
func verify() {
	ctx := context.Background()
	for _, domain := range []string{gatedDomain, exclusiveDomain} {
		d := must(libo2dlm.Join(ctx, domain, nil))
		names := []string{"unused"}
		for i := range fixedNames {
			names = append(names, fixedName(i).name)
		}
		for _, file := range must(os.ReadDir(filepath.Join(libo2dlm.DefaultMount, domain))) {
			if strings.HasPrefix(file.Name(), newPrefix) || file.Name() == onceName || file.Name() == rawName {
				names = append(names, file.Name())
			}
		}
		for _, name := range names {
			check(must(d.Lock(ctx, name, libo2dlm.Exclusive)).Release())
		}
		if domain == gatedDomain {
			verifyLeases(ctx, d)
		}
		check(d.Close())
	}
}

// verifyLeases tolerates a release that a busy host has delayed. If it never ends, another node's verify hangs.
func verifyLeases(ctx context.Context, d *libo2dlm.Domain) {
	released := func(err error) {
		if !errors.Is(err, context.DeadlineExceeded) {
			check(err)
		}
	}
	l := d.Lease(leader.name, nil)
	check(l.Campaign(ctx, nil))
	released(l.Resign(ctx))
	released(must(d.Semaphore(pool.name, 1).Acquire(ctx)).Release())
}
