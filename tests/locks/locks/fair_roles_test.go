// SPDX-License-Identifier: Apache-2.0

package locks

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// withOptions runs a role with the JoinOptions that the arguments name: "fair", "exclusive-only" and
// "no-grace". With "own-domain" the domain has the name of the lock, which is the first argument.
func withOptions(args []string, play func(d *libo2dlm.Domain, args []string) error) int {
	name, opts := domain, &libo2dlm.JoinOptions{Fair: slices.Contains(args, "fair"), ExclusiveOnly: slices.Contains(args, "exclusive-only")}
	if slices.Contains(args, "no-grace") {
		opts.TryGrace = -1
	}
	if slices.Contains(args, "own-domain") {
		name = args[0]
	}
	if err := joined(name, opts, args, play); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// fairClient LOCK OPTION... obeys one command on each line of its input:
//
//	lock, rlock, mutex  request the lock; may print "waiting", then prints "granted" or "cancelled"
//	retry               like lock, but calls Lock again and again with a short timeout
//	try, other          like lock, but with TryLock, or for another lock
//	release, cancel     end the hold or the wait
//	ticket              prints "no ticket" and the process ID as soon as the process has none
//	remove              calls Remove and prints "removed" with the result
//
// With the last option "no-configfs" it runs in a mount namespace without configfs, as in a container.
func fairClient(args []string) int {
	if last := len(args) - 1; args[last] == "no-configfs" {
		const script = `exec unshare -m sh -c 'mount -t tmpfs none /sys/kernel/config && exec "$@"' sh "$@"`
		// The guest has no path to the test binary. If the open fails, the shell reports it.
		fd, _ := syscall.Open("/proc/self/exe", syscall.O_RDONLY, 0)
		program := fmt.Sprint("/proc/self/fd/", fd)
		fmt.Fprintln(os.Stderr, syscall.Exec("/bin/sh", append([]string{"sh", "-c", script, "sh", program}, args[:last]...), os.Environ()))
		return 1
	}
	return withOptions(args, func(d *libo2dlm.Domain, args []string) error {
		var r *asyncRequest
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			switch command := in.Text(); command {
			case "release", "cancel":
				if err := r.end(); err != nil {
					return err
				}
			case "ticket":
				for hasTicket(args[0]) {
					time.Sleep(10 * time.Millisecond)
				}
				fmt.Println("no ticket in process", os.Getpid())
			case "remove":
				fmt.Println("removed", d.Remove(args[0]))
			default:
				if err := stayContended(args); err != nil {
					return err
				}
				r = startRequest(d, args[0], command)
			}
		}
		return nil
	})
}

// stayContended repeats setContended, because each request that sees no contention shortens its effect.
func stayContended(args []string) error {
	path := "/run/o2cb/dlm/" + domain
	if slices.Contains(args, "own-domain") {
		path = "/run/o2cb/dlm/" + args[0]
	}
	hints, _ := os.ReadFile(path)
	if !strings.HasPrefix(string(hints), "y\ny\n") { // no hint overwrites the first bytes
		return nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(strings.Repeat("y\n", len(hints)/2))
	return errors.Join(err, f.Close())
}

// asyncRequest is a call that acquires a lock on another goroutine.
type asyncRequest struct {
	cancel  context.CancelFunc
	done    chan struct{} // closed when the call has returned
	release func() error  // nil unless the lock was granted
}

// startRequest returns when the request is granted or waits.
func startRequest(d *libo2dlm.Domain, lock, how string) *asyncRequest {
	ctx, cancel := context.WithCancel(context.Background())
	r := &asyncRequest{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(r.done)
		began := time.Now()
		var err error
		if r.release, err = acquire(ctx, d, lock, how); err == nil {
			fmt.Println("granted after", time.Since(began))
		} else {
			fmt.Println("cancelled:", err)
		}
	}()
	// A request outside the queue shows only as a thread that stays in the kernel.
	for since := time.Now(); time.Since(since) < 200*time.Millisecond; {
		select {
		case <-r.done:
			return r
		case <-time.After(5 * time.Millisecond):
		}
		if hasTicket(lock) {
			fmt.Println("waiting in the queue")
			return r
		}
		if !anyThreadInD() {
			since = time.Now()
		}
	}
	fmt.Println("waiting")
	return r
}

func (r *asyncRequest) end() error {
	r.cancel()
	if <-r.done; r.release == nil {
		return nil
	}
	return r.release()
}

func acquire(ctx context.Context, d *libo2dlm.Domain, lock, how string) (release func() error, err error) {
	if how == "mutex" {
		m := d.Mutex(lock, nil)
		if err := m.Lock(ctx); err != nil {
			return nil, err
		}
		return func() error { m.Unlock(); return nil }, nil
	}
	level := libo2dlm.Exclusive
	if how == "rlock" {
		level = libo2dlm.Shared
	}
	var h *libo2dlm.Hold
	switch how {
	case "try":
		h, err = d.TryLock(lock, level)
	case "other":
		h, err = d.Lock(ctx, "other", level)
	case "retry":
		for err = context.DeadlineExceeded; errors.Is(err, context.DeadlineExceeded); {
			short, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
			h, err = d.Lock(short, lock, level)
			cancel()
		}
	default:
		h, err = d.Lock(ctx, lock, level)
	}
	if err != nil {
		return nil, err
	}
	return h.Release, nil
}

// hasTicket reports whether this process has its place in the lock's queue: it holds a slot, and not the tail.
func hasTicket(lock string) (found bool) {
	fds, _ := filepath.Glob("/proc/self/task/*/fd/*") // the pattern is valid
	for _, fd := range fds {
		target, _ := os.Readlink(fd)
		_, suffix, isHelper := strings.Cut(target, dlmfs.Queue(lock))
		if isHelper && suffix == "" {
			return false
		}
		found = found || len(suffix) == 3
	}
	return found
}

// fairLoop LOCK ID HANDOVERS OPTION... starts when its input ends. It takes the lock again and again, and holds it
// until another node wants it. The lock's value counts the handovers. At the limit it prints
// its turns, its longest wait in handovers, and the microseconds that it ran.
func fairLoop(args []string) int {
	return withOptions(args, func(d *libo2dlm.Domain, args []string) error {
		id := args[1][0]
		limit, err := strconv.Atoi(args[2])
		if err != nil {
			return err
		}
		fmt.Println("ready")
		if _, err := io.Copy(io.Discard, os.Stdin); err != nil {
			return err
		}
		turns, longest, began := 0, 0, time.Now()
		for seen := 0; seen < limit; {
			h, err := d.Lock(context.Background(), args[0], libo2dlm.Exclusive)
			if err != nil {
				return err
			}
			value, _ := h.Value() // a new lock has none
			value = append(value, make([]byte, 5)...)
			n := int(binary.LittleEndian.Uint32(value))
			longest = max(longest, n-seen)
			if value[4] != id && n < limit {
				n, turns = n+1, turns+1
				if err := h.SetValue(append(binary.LittleEndian.AppendUint32(nil, uint32(n)), id)); err != nil {
					return err
				}
			}
			if seen = n; n < limit {
				select {
				case <-h.Contended():
				case <-time.After(time.Second):
				}
			}
			if err := h.Release(); err != nil {
				return err
			}
		}
		fmt.Println("turns", turns, longest, time.Since(began).Microseconds())
		return nil
	})
}
