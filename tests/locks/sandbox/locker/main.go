// SPDX-License-Identifier: Apache-2.0

// Locker is the program that the tests of package sandbox run in containers and units.
//
//	locker release DOMAIN TIME   takes and releases one lock, for at least that time
//	locker drop DOMAIN TIME      does the same with ReleaseAndDrop
//	locker pass-on DOMAIN LEASE  wins a lease with PassOn, and exits without Resign
//	locker stay DOMAIN LEASE     does the same without PassOn
//	locker lead DOMAIN LEASE     runs as a candidate, and prints when it leads
//	locker permit DOMAIN NAME    waits for the only permit of a semaphore, and keeps it
//	locker keys DOMAIN RATE      locks so many new keys a second, and prints each change of the result
//	locker try DOMAIN LEASE      prints whether the lease is free
//	locker once DOMAIN JOB       prints whether this is the job's first run
//	locker time-out DOMAIN LOCK  gives up waiting for a lock, and keeps running
//	locker hang CALL PATH        makes a call that the kernel never ends: try, wait, unlink or cancelled
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// limit is exceeded only by a lock that hangs.
const limit = 2 * time.Minute

func main() {
	verb, arg := os.Args[1], os.Args[3]
	if verb == "hang" && os.Args[2] == "cancelled" {
		hangCancelled(arg)
	}
	if verb == "hang" {
		hang(os.Args[2], arg)
	}
	ctx := context.Background()
	d, err := libo2dlm.Join(ctx, os.Args[2], nil)
	must(err)
	switch verb {
	case "release":
		loop(d, arg, (*libo2dlm.Hold).Release)
	case "drop":
		loop(d, arg, (*libo2dlm.Hold).ReleaseAndDrop)
	case "pass-on", "stay":
		must(d.Lease(arg, &libo2dlm.LeaseOptions{PassOn: verb == "pass-on"}).Campaign(ctx, nil))
		if os.Getpid() == 1 { // otherwise the agent sometimes releases the lease before the kernel kills it
			must(unix.Kill(-1, unix.SIGSTOP))
		}
	case "lead":
		must(d.Lease(arg, nil).Run(ctx, nil, func(ctx context.Context) error {
			fmt.Println("leads")
			<-ctx.Done()
			return nil
		}))
	case "permit":
		_, err := d.Semaphore(arg, 1).Acquire(ctx)
		must(err)
		fmt.Println("leads")
		time.Sleep(time.Hour)
	case "keys":
		lockKeys(d, arg)
	case "once":
		first, err := d.Once(ctx, arg, 1)
		must(err)
		fmt.Println(first)
	case "time-out":
		timeOut(d, arg)
		fmt.Println("timed out")
		time.Sleep(time.Hour)
	case "try":
		free, err := d.Lease(arg, &libo2dlm.LeaseOptions{PassOn: true}).Try(nil)
		must(err)
		fmt.Println(free)
	default:
		log.Fatal("unknown verb ", verb)
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func loop(d *libo2dlm.Domain, duration string, release func(*libo2dlm.Hold) error) {
	length, err := time.ParseDuration(duration)
	must(err)
	grants := 0
	for began := time.Now(); grants == 0 || time.Since(began) < length; grants++ {
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		h, err := d.Lock(ctx, "order", libo2dlm.Exclusive)
		cancel()
		must(err)
		time.Sleep(rand.N(5 * time.Millisecond))
		must(release(h))
		time.Sleep(rand.N(50 * time.Millisecond))
	}
	fmt.Println(grants, "grants")
}

// lockKeys is a server with one lock for each key. Its clients do not wait for each other.
func lockKeys(d *libo2dlm.Domain, rate string) {
	perSecond, err := strconv.Atoi(rate)
	must(err)
	var last atomic.Value
	for key, next := 0, time.Now(); ; key++ {
		next = next.Add(time.Second / time.Duration(perSecond))
		time.Sleep(time.Until(next))
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
			defer cancel()
			h, err := d.Lock(ctx, strconv.Itoa(key), libo2dlm.Exclusive)
			result := "granted"
			switch {
			case errors.Is(err, context.DeadlineExceeded):
				return
			case errors.Is(err, libo2dlm.ErrTooManyWaiters):
				result = "refused"
			default:
				must(err)
				must(h.ReleaseAndDrop())
			}
			if last.Swap(result) != result {
				fmt.Println(result, err)
			}
		}()
	}
}

// timeOut leaves a cancelled request in the kernel. Another node must hold the lock.
func timeOut(d *libo2dlm.Domain, lock string) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if _, err := d.Lock(ctx, lock, libo2dlm.Exclusive); ctx.Err() == nil {
		log.Fatal("the request has ended early: ", err)
	}
}

// hangCancelled is like hang for a request of libo2dlm, which then times out. The nonblocking
// requests follow each other at once, until the library's request has met one of them.
func hangCancelled(path string) {
	domain := filepath.Base(filepath.Dir(path))
	d, err := libo2dlm.Join(context.Background(), domain, nil)
	must(err)
	// The request must start on a wait thread. It does if another process has the claim for a moment.
	for _, part := range dlmfs.ClaimParts(domain) {
		claims, err := os.OpenFile(filepath.Join(dlmfs.ClaimDir, part), os.O_RDWR, 0)
		must(err)
		must(unix.FcntlFlock(claims.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
		time.AfterFunc(3*time.Second, func() { must(claims.Close()) })
	}
	done := make(chan bool, 1)
	go func() {
		timeOut(d, filepath.Base(path))
		done <- true
	}()
	for len(done) == 0 {
		if _, err := unix.Open(path, unix.O_RDWR|unix.O_CREAT|unix.O_NONBLOCK, 0o600); err != unix.ETXTBSY {
			log.Fatal("the request was not refused: ", err)
		}
	}
	fmt.Println("hangs")
	time.Sleep(time.Hour)
}

// hang makes a call while a nonblocking request for the same lock is on its way. The refusal of that request wakes
// no thread. Another node must hold and master the lock, and the network must be slow.
func hang(call, path string) {
	open := func(flags int) error {
		_, err := unix.Open(path, unix.O_RDWR|unix.O_CREAT|flags, 0o600)
		return err
	}
	calls := map[string]func() error{
		"try":    func() error { return open(unix.O_NONBLOCK) },
		"wait":   func() error { return open(0) },
		"unlink": func() error { return unix.Unlink(path) },
	}
	for {
		returned := make(chan error, 1)
		time.AfterFunc(100*time.Millisecond, func() { returned <- calls[call]() })
		if err := open(unix.O_NONBLOCK); err != unix.ETXTBSY {
			log.Print("the request was not refused: ", err)
		}
		select {
		case err := <-returned:
			log.Print("the call has missed the request: ", err)
		case <-time.After(5 * time.Second):
			fmt.Println("hangs")
			log.Fatal("the call has returned: ", <-returned)
		}
	}
}
