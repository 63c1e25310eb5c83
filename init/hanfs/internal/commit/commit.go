// SPDX-License-Identifier: Apache-2.0

// Package commit holds the replies of the kernel's NFS server until the changes that they report are on the disk.
//
// OCFS2 ignores the server's requests to commit: see fault 9 in docs/kernel-faults.md. But the server queues a
// fanotify event for a change before it sends the reply. So each reply waits in a queue of netfilter. If there are
// events when it arrives, the volumes are synced first.
//
// No failure may hold a reply for long, because the server would then expire the client's lease, and with it the
// client's locks. So replies pass in each of these cases:
//
//   - The committer, which is the process that reads the queue, ends. The rule then lets all packets pass.
//   - The committer hangs or is stopped. A timer of the kernel then kills it.
//   - A sync takes too long. Only the syncer, a child of the committer, touches the volumes. So the committer can
//     always release the replies, and can always be killed.
package commit

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/reexec"
)

// Name is the name of the committer's process.
const Name = "hanfs-commit"

// Command returns the command of a committer for the volumes of dirs. lease is the lease time of the server's
// clients, in seconds. The committer records its State in the file state, and ends when that file is removed.
func Command(state *os.File, lease int, dirs []string) *exec.Cmd {
	cmd := reexec.Command(Name, append([]string{strconv.Itoa(lease)}, dirs...)...)
	cmd.Stdout = state
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // it outlives a monitor that has started it
	return cmd
}

func init() {
	reexec.Register(Name, func(args []string) error {
		if len(args) < 2 {
			return errors.New(Name + " needs a lease time and a directory")
		}
		lease, err := strconv.Atoi(args[0])
		if err != nil {
			return err
		}
		reexec.CloseInherited()
		state := stateFile{os.Stdout}
		err = run(state, time.Duration(lease)*time.Second, args[1:])
		if errors.Is(err, ErrUnsupported) {
			return state.set(Unsupported)
		}
		return err
	})
}

// idleInterval is the longest wait for a reply. After it, the committer resets its watchdog and looks at its file.
const idleInterval = time.Second

// committer is the state of the process that reads the queue.
type committer struct {
	queue   *queue
	rule    *rule
	changes *changes
	syncer  *syncer
	state   stateFile

	overdue bool // a sync has missed its deadline, and has not finished yet
}

func run(state stateFile, lease time.Duration, dirs []string) error {
	if err := Probe(); err != nil {
		return err
	}
	changes, err := openChanges()
	if err != nil {
		return err
	}
	// This can wait for a stalled volume, so it comes before the rule.
	syncer, err := startSyncer(changes.file, dirs)
	if err != nil {
		return err
	}
	queue, err := openQueue()
	if err != nil {
		return err
	}
	// A client has renewed its lease with its last request. Both limits leave it time for the next one.
	holdLimit := lease / 2
	watchdog, err := startWatchdog(lease * 3 / 4)
	if err != nil {
		return err
	}
	rule, err := addRule(queue.number)
	if err != nil {
		return err
	}
	defer func() { _ = RemoveRule() }() // a rule that stays is harmless
	if err := state.set(Holding); err != nil {
		return err
	}
	c := committer{queue: queue, rule: rule, changes: changes, syncer: syncer, state: state}
	return c.serve(holdLimit, watchdog)
}

// serve releases replies until the state file is removed, as by the stop of a version that has no committer.
func (c *committer) serve(holdLimit time.Duration, watchdog watchdog) error {
	oldest := time.Now() // no reply in the queue is older
	for !c.state.removed() {
		if err := watchdog.reset(); err != nil {
			return err
		}
		if err := c.rule.restore(); err != nil {
			return err
		}
		if !readable(c.queue.fd, 0) {
			readable(c.queue.fd, idleInterval)
			oldest = time.Now()
		}
		deadline := oldest.Add(holdLimit)
		oldest = time.Now()
		// Read the queue before the events. Otherwise a reply could be released whose event has not been read.
		last, err := c.queue.receive()
		if err != nil {
			return err
		}
		if err := c.pollSyncer(); err != nil {
			return err
		}
		if last == nil {
			continue
		}
		if err := c.commit(deadline); err != nil {
			return err
		}
		if err := c.queue.releaseUpTo(last); err != nil {
			return err
		}
	}
	return nil
}

// pollSyncer notices that an overdue sync has finished, or that the syncer has ended. It does not wait.
func (c *committer) pollSyncer() error {
	finished, err := c.syncer.await(0)
	if err != nil || !finished {
		return err
	}
	c.overdue = false
	return c.state.set(Holding)
}

// commit returns when the server's changes are on the disk, or at the deadline.
func (c *committer) commit(deadline time.Time) error {
	if c.overdue {
		return nil // the events stay unread, so the next sync covers them
	}
	if !c.changes.byServer() {
		return nil
	}
	if err := c.syncer.request(); err != nil {
		return fmt.Errorf("ask %s for a sync: %w", syncerName, err)
	}
	finished, err := c.syncer.await(time.Until(deadline))
	if err != nil || finished {
		return err
	}
	c.overdue = true
	return c.state.set(Overdue)
}
