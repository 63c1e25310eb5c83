// SPDX-License-Identifier: Apache-2.0

// Package load runs in a guest. It makes requests without waiting for their answers, as the clients of a
// real server do. Each request needs a message to the other nodes.
package load

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// Main is a role of a test program. It prints "joined", then "sent" after the last request, and "answered" when none is pending.
func Main(args []string) int {
	if err := run(args); err != nil {
		fmt.Fprintln(os.Stderr, "load:", err)
		return 1
	}
	return 0
}

func run(args []string) error {
	flags := flag.NewFlagSet("load", flag.ExitOnError)
	rate := flags.Int("rate", 60, "requests a second")
	count := flags.Int("count", 0, "the number of requests")
	folder := flags.String("files", "", "each second request looks up a file in this folder: 0, 1, 2 and so on")
	after := flags.String("after", "/", "begin when this file exists")
	_ = flags.Parse(args) // ExitOnError
	// Under systemd, leave the unit of the lab's agent and its limit of tasks.
	_ = smallfile.Set("/sys/fs/cgroup/cgroup.procs", "0")
	domain, err := libo2dlm.Join(context.Background(), "load", nil)
	if err != nil {
		return err
	}
	fmt.Println("joined")
	for _, err := os.Stat(*after); err != nil; _, err = os.Stat(*after) {
		time.Sleep(100 * time.Millisecond)
	}
	var pending sync.WaitGroup
	var failure atomic.Pointer[error]
	began := time.Now()
	for i := range *count {
		time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / time.Duration(*rate))))
		pending.Go(func() {
			var err error
			if *folder != "" && i%2 == 0 {
				_, err = os.Stat(filepath.Join(*folder, strconv.Itoa(i/2)))
			} else {
				err = lockOnce(domain, fmt.Sprintf("%x-%d", began.UnixMicro(), i))
			}
			if err != nil {
				failure.Store(&err)
			}
		})
	}
	fmt.Println("sent")
	pending.Wait()
	if err := failure.Load(); err != nil {
		return *err
	}
	fmt.Println("answered")
	time.Sleep(time.Hour) // requests that have timed out can still be in the kernel, and the test decides when they are killed
	return nil
}

// lockOnce is a handler with one lock for each key. It gives up after two seconds.
func lockOnce(domain *libo2dlm.Domain, name string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	hold, err := domain.Lock(ctx, name, libo2dlm.Exclusive)
	switch {
	case err == nil:
		return hold.Release()
	case ctx.Err() != nil, errors.Is(err, libo2dlm.ErrTooManyWaiters):
		return nil
	}
	return err
}
