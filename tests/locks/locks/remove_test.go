// SPDX-License-Identifier: Apache-2.0

package locks

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// No increment is lost while other processes keep removing the lock.
func testRemoveBesideHolders(t *testing.T, c *lab.Cluster) {
	var removers []*lab.Process
	for _, n := range c.Nodes() {
		p := n.StartSelf("remove", "removed")
		p.WaitLine("removing")
		removers = append(removers, p)
	}
	addUp(t, c, 100, "removed")
	for _, p := range removers {
		p.Kill(syscall.SIGTERM)
		good(t, p)
	}
}

// remove RESOURCE keeps removing a lock until SIGTERM.
func remove(d *libo2dlm.Domain, args []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	fmt.Println("removing")
	for ctx.Err() == nil {
		if err := d.Remove(args[0]); err != nil && !errors.Is(err, libo2dlm.ErrInUse) {
			return err
		}
		time.Sleep(20 * time.Millisecond)
	}
	return nil
}

// One program removes a lock and tries it at the same time, while another node holds it. If an
// unlink meets a refused request in the kernel, it never returns (docs/kernel-faults.md, fault 18).
func testRemoveBesideTries(t *testing.T, c *lab.Cluster) {
	const r = "tried"
	holder := c.Node(1).StartSelf("hold", r)
	holder.WaitLine("held")
	mustSelf(t, c.Node(0), "removetry", r)
	holder.Kill(syscall.SIGTERM)
	good(t, holder)
	mustSelf(t, c.Node(0), "try", r, "patiently")
}

// removeAndTry is the role removetry RESOURCE. Two goroutines remove the lock, and a third tries it.
func removeAndTry(args []string) int {
	err := joined(domain, &libo2dlm.JoinOptions{TryGrace: -1}, args, func(d *libo2dlm.Domain, args []string) error {
		var all sync.WaitGroup
		var errs [3]error
		repeat := func(i int, expected error, call func() error) {
			all.Go(func() {
				for n := 0; n < 500 && errs[i] == nil; n++ {
					if err := call(); !errors.Is(err, expected) {
						errs[i] = err
					}
					time.Sleep(rand.N(2 * time.Millisecond))
				}
			})
		}
		var removed atomic.Bool
		for i := range 2 {
			repeat(i, libo2dlm.ErrInUse, func() error {
				err := d.Remove(args[0])
				removed.CompareAndSwap(false, err == nil)
				return err
			})
		}
		repeat(2, libo2dlm.ErrBusy, func() error {
			if _, err := d.TryLock(args[0], libo2dlm.Exclusive); err != nil {
				return err
			}
			return errors.New("two holders")
		})
		if all.Wait(); !removed.Load() {
			return errors.New("no Remove has succeeded")
		}
		return errors.Join(errs[:]...)
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// An rm(1) cannot remove a held lock. It can remove one that a process waits for, and that process asks again.
func testRmUnderWaiter(t *testing.T, c *lab.Cluster) {
	const r, file = "rm", libo2dlm.DefaultMount + "/" + domain + "/rm"
	const untilIn = "until grep -qs %s /proc/[0-9]*/task/*/stack; do sleep 0.05; done"
	holder, waiter := holderAndWaiter(t, c.Node(0), c.Node(1), r)
	if got := c.Node(0).Run("rm", file); got.Status == 0 || !strings.Contains(got.Stderr, "busy") {
		t.Errorf("rm of a held lock: status %d, %s", got.Status, got.Stderr)
	}
	// The waiter opens the gate after its nonblocking request, which the rm must not meet.
	c.Node(1).MustShell("until ls -l /proc/[0-9]*/task/*/fd/ 2>&- | grep -qF " + libo2dlm.Gate(r) + "; do sleep 0.05; done")
	c.Node(1).MustShell(fmt.Sprintf(untilIn, "dlmfs_file_open"))
	rm := c.Node(1).Start(lab.Command{Args: []string{"rm", file}})
	c.Node(1).MustShell(fmt.Sprintf(untilIn, "dlmfs_unlink"))
	killed(t, holder, waiter)
	good(t, rm)
}

// A refused upgrade stays in the kernel. An unlink would wait for it, and keep the domain's directory locked meanwhile.
func testDropAfterRefusedUpgrade(t *testing.T, c *lab.Cluster) {
	const r = "upgrade-drop"
	reader := c.Node(1).StartSelf("act", r, "rlock", "pause", "release")
	reader.WaitLine("pause")
	dropper := c.Node(0).StartSelf("act", r, "rlock", "upgrade-busy", "drop", "pause")
	dropper.WaitLine("pause")
	mustSelf(t, c.Node(0), "act", r+"-new", "lock", "release")
	for _, p := range []*lab.Process{reader, dropper} {
		p.Kill(syscall.SIGTERM)
		good(t, p)
	}
}
