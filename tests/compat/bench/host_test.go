// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// These benchmarks use a plain directory on the host. Whether a lock stays cached depends on how soon its name
// comes back, so an emulated processor would give another result than a real one.

// BenchmarkHostNames takes locks of several names in turn, and compares that with the calls of the C library.
func BenchmarkHostNames(b *testing.B) {
	for _, count := range []int{16, 1000} {
		b.Run(strconv.Itoa(count), func(b *testing.B) { benchmarkNames(b, count) })
	}
}

func benchmarkNames(b *testing.B, count int) {
	const rounds, laps = 21, 20
	ctx, dir := b.Context(), b.TempDir()
	d, err := libo2dlm.Join(ctx, domain, &libo2dlm.JoinOptions{Mount: dir, SingleNode: true})
	if err != nil {
		b.Fatal(err)
	}
	defer d.Close()
	names, paths, mutexes := make([]string, count), make([]*byte, count), make([]*libo2dlm.Mutex, count)
	for i := range count {
		names[i] = fmt.Sprint("lock", i)
		mutexes[i] = d.Mutex(fmt.Sprint("mutex", i), nil)
		paths[i], err = unix.BytePtrFromString(filepath.Join(dir, names[i]))
		if err != nil {
			b.Fatal(err)
		}
	}
	inLaps := func(name string, once func(i int) error) way {
		return way{name: name, do: func() error {
			for i := range laps * count {
				if err := once(i % count); err != nil {
					return err
				}
			}
			return nil
		}}
	}
	lock := inLaps("Lock", func(i int) error {
		hold, err := d.Lock(ctx, names[i], libo2dlm.Exclusive)
		if err != nil {
			return err
		}
		return hold.Release()
	})
	mutex := inLaps("Mutex", func(i int) error {
		if err := mutexes[i].Lock(ctx); err != nil {
			return err
		}
		mutexes[i].Unlock()
		return nil
	})
	calls := inLaps(inC, func(i int) error { return openClose(paths[i], nothing) })
	var all times
	for b.Loop() {
		more, err := compare(rounds, lock, mutex, calls)
		if err != nil {
			b.Fatal(err)
		}
		all = append(all, more...)
	}
	report(b, all.of(0, 2), laps*count, lock.name, inC)
	report(b, all.of(1, 2), laps*count, mutex.name, inC)
}

// BenchmarkHostLockCommand compares o2cb_ctl lock with flock(1), which both run true(1).
func BenchmarkHostLockCommand(b *testing.B) {
	flock, err := exec.LookPath("flock")
	if err != nil {
		b.Fatal(err)
	}
	dir := b.TempDir()
	if err := os.Chmod(dir, 0o700); err != nil {
		b.Fatal(err)
	}
	benchmarkPrograms(b,
		program{path: rig.Tool(b, "o2cb_ctl"), args: []string{"lock", "--single-node", dir, domain, resource, "true"}},
		program{path: flock, args: []string{filepath.Join(dir, resource), "true"}})
}
