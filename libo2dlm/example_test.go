// SPDX-License-Identifier: Apache-2.0

package libo2dlm_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// A program that runs on several nodes does its work on one at a time. Without
// a cluster, as here, SingleNode names a plain directory.
func Example() {
	dir, err := os.MkdirTemp("", "locks")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	ctx := context.Background()
	d, err := libo2dlm.Join(ctx, "myapp", &libo2dlm.JoinOptions{Mount: dir, SingleNode: true})
	if err != nil {
		log.Fatal(err)
	}
	defer d.Close()

	h, err := d.Lock(ctx, "reindex", libo2dlm.Exclusive)
	if err != nil {
		log.Fatal(err)
	}
	defer h.Release()
	fmt.Println("this is the only holder")
	// Output: this is the only holder
}

// Lock gives up when its context ends.
func ExampleDomain_Lock() {
	dir, err := os.MkdirTemp("", "locks")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	d, err := libo2dlm.Join(context.Background(), "myapp", &libo2dlm.JoinOptions{Mount: dir, SingleNode: true})
	if err != nil {
		log.Fatal(err)
	}
	defer d.Close()

	h, err := d.Lock(context.Background(), "report", libo2dlm.Exclusive)
	if err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
	defer cancel()
	if _, err := d.Lock(ctx, "report", libo2dlm.Exclusive); errors.Is(err, context.DeadlineExceeded) {
		fmt.Println("the lock is held")
	}
	h.Release()
	// Output: the lock is held
}

// TryLock does not wait.
func ExampleDomain_TryLock() {
	dir, err := os.MkdirTemp("", "locks")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	d, err := libo2dlm.Join(context.Background(), "myapp", &libo2dlm.JoinOptions{Mount: dir, SingleNode: true})
	if err != nil {
		log.Fatal(err)
	}
	defer d.Close()

	for range 2 {
		_, err := d.TryLock("cleanup", libo2dlm.Exclusive)
		switch {
		case errors.Is(err, libo2dlm.ErrBusy):
			fmt.Println("busy")
		case err != nil:
			log.Fatal(err)
		default:
			fmt.Println("locked")
		}
	}
	fmt.Println(errors.Is(d.Close(), libo2dlm.ErrInUse))
	// Output:
	// locked
	// busy
	// true
}

// A Mutex suits a lock that is taken often. While no other process wants it, it stays cached here.
func ExampleMutex() {
	dir, err := os.MkdirTemp("", "locks")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	d, err := libo2dlm.Join(context.Background(), "myapp", &libo2dlm.JoinOptions{Mount: dir, SingleNode: true})
	if err != nil {
		log.Fatal(err)
	}
	defer d.Close()

	stock := d.Mutex("stock", nil)
	for order := range 2 {
		if err := stock.Lock(context.Background()); err != nil {
			log.Fatal(err)
		}
		fmt.Println("shipping order", order)
		stock.Unlock()
	}
	// Output:
	// shipping order 0
	// shipping order 1
}

// Every node calls Run, and one at a time does the work.
func ExampleLease_Run() {
	dir, err := os.MkdirTemp("", "locks")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	d, err := libo2dlm.Join(context.Background(), "myapp", &libo2dlm.JoinOptions{Mount: dir, SingleNode: true})
	if err != nil {
		log.Fatal(err)
	}
	defer d.Close()

	ctx, stop := context.WithCancel(context.Background()) // a service uses signal.NotifyContext
	defer stop()
	err = d.Lease("mailer", nil).Run(ctx, []byte("alpha"), func(ctx context.Context) error {
		fmt.Println("sending mail")
		stop()       // simulates SIGTERM
		<-ctx.Done() // work until then
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("resigned")
	// Output:
	// sending mail
	// resigned
}
