// SPDX-License-Identifier: Apache-2.0

package lockfault

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb"
)

// stuckAfter returns how long a thread must have slept to be a suspect. The time outlasts a node's failure, also
// one that this node cannot see. The dead time is how long a node may write no heartbeat before it is declared
// dead.
//
// The longest failure is a network split. It takes the idle timeout, a dead time until the loser resets itself, and
// another dead time until it is declared dead.
func stuckAfter(t libo2cb.Timing) time.Duration {
	return 2 * (time.Duration(t.DeadTimeS)*time.Second + time.Duration(t.IdleTimeoutMS)*time.Millisecond)
}

// stuckRequests finds the sleepers whose wakeup the kernel has lost (docs/kernel-faults.md, faults 3 and 18).
//
// The length of a wait proves nothing, because a lock can be held for days. But a thread has only three
// reasons to sleep in fs/ocfs2/dlmfs/userdlm.c, and it is stuck if none applies:
//
//   - A request of this node is in the queue of the lock's master.
//   - A process of this node holds the lock, and another node has requested it.
//   - The lock manager waits for a message or a recovery.
func (m machine) stuckRequests(ctx context.Context, sleepers []sleeper) (faults []Fault, err error) {
	limit := stuckAfter(m.status.Cluster.Timing)
	suspects := slices.DeleteFunc(slices.Clone(sleepers), func(s sleeper) bool {
		return sleepTime(s.dir) < limit || !m.isOnDLMFS(s.lock)
	})
	if suspects, err = m.unexplained(ctx, suspects, sleepers); len(suspects) == 0 {
		return nil, err
	}
	// Confirm the result after a pause, and report only the threads that have not woken up in between.
	time.Sleep(confirmAfter)
	if sleepers, err = m.sleepers(ctx); err != nil {
		return nil, err
	}
	suspects, err = m.unexplained(ctx, suspects, sleepers)
	reported := map[target]bool{}
	for _, s := range suspects {
		if !reported[s.lock] && procfs.Sleeps(s.dir) == s.sleeps {
			reported[s.lock] = true
			faults = append(faults, newFault("lock-request-stuck", s.lock.domain, m.describe(s),
				"reboot this node; no signal ends that process. To prevent it, "+m.excludeAdvice()))
		}
	}
	return faults, err
}

// isOnDLMFS reports whether this node has such a lock. A link or a bind mount can give a sleeper's lock another name.
func (m machine) isOnDLMFS(t target) bool {
	_, err := os.Stat(filepath.Join(m.status.Stack.DLMFS, t.domain, t.name))
	return t.domain != "" && err == nil
}

// mayShareLock reports whether another sleeper may wait for the lock of a suspect. A sleeper whose domain is not
// recognized may wait for any lock.
func (m machine) mayShareLock(suspect, other sleeper) bool {
	return other.lock.mayBe(suspect.lock) || !m.isOnDLMFS(target{domain: other.lock.domain})
}

// unexplained returns the suspects that have none of the three reasons to sleep that stuckRequests lists. It
// returns none during a recovery.
func (m machine) unexplained(ctx context.Context, suspects, sleepers []sleeper) ([]sleeper, error) {
	suspects = slices.DeleteFunc(suspects, func(s sleeper) bool {
		return slices.ContainsFunc(sleepers, func(o sleeper) bool { return o.inDLM && m.mayShareLock(s, o) })
	})
	if len(suspects) == 0 {
		return nil, nil
	}
	if recovers, err := m.recovers(ctx); recovers || err != nil {
		return nil, err
	}
	mayBeHeld, err := m.mayBeHeld(ctx)
	if err != nil {
		return nil, err
	}
	suspects = slices.DeleteFunc(suspects, func(s sleeper) bool { return mayBeHeld(s.lock) })
	return m.withoutQueued(suspects, sleepers), nil
}

// recovers reports whether a kernel thread is recovering a domain, or is delayed in giving up a lock. Either can
// explain any wait.
func (m machine) recovers(ctx context.Context) (found bool, err error) {
	err = m.proc.Each(ctx, func(pid int) {
		dir := m.proc.Process(pid)
		if name := procfs.Command(dir); !strings.Contains(name, "dlm") {
			return
		}
		stack := readStack(dir)
		isDelayed := strings.Contains(stack, " user_dlm_unblock_lock+") && sleepTime(dir) > confirmAfter
		found = found || isDelayed || isRecovering(stack)
	})
	return found, err
}

// isRecovering reports whether a stack is that of a recovery thread at work. The compiler may have inlined
// any of its steps, but an idle thread calls neither msleep nor another function of its module.
func isRecovering(stack string) bool {
	isIdle := strings.Count(stack, "[ocfs2_dlm]") == 1 && !strings.Contains(stack, " msleep+")
	return strings.Contains(stack, " dlm_recovery_thread+") && !isIdle
}

// describe returns the text of the fault for a stuck sleeper.
func (m machine) describe(s sleeper) string {
	call, effect := "a request for", "that lock can hang on all nodes"
	if s.unlinks {
		call, effect = "the removal of", "this node can create no lock in that domain"
	}
	return fmt.Sprintf("%s %s is stuck in the kernel, in process %d (%s); %s",
		call, s.lock, s.pid, procfs.Command(m.proc.Process(s.pid)), effect)
}
