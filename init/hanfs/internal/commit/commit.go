// SPDX-License-Identifier: Apache-2.0

// Package commit holds the replies of the kernel's NFS server until the changes that they report are on the disk.
//
// OCFS2 ignores the server's requests to commit: see fault 9 in docs/kernel-faults.md. But the server queues a
// fanotify event for a change before it sends the reply. So each reply waits in a queue of netfilter. If there are
// events when it arrives, the volumes are synced first.
//
// No time limit and no failure releases a reply. A node whose disk hangs is about to reset itself, so a reply that
// passed then would report a change that is lost.
//
// The committer is the process that reads the queue. While there is none, the kernel drops the replies, and TCP sends
// them again later. The syncer is its child, and only the syncer touches the volumes. So the committer keeps working
// while a disk hangs, and can always be killed.
package commit

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/reexec"
)

// Name is the name of the committer's process.
const Name = "hanfs-commit"

// Command returns the command of a committer. It records its State in the file state, and ends when that file is removed.
func Command(state *os.File, config Config) *exec.Cmd {
	cmd := reexec.Command(Name, config.Args()...)
	cmd.Stdout = state
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // it outlives a monitor that has started it
	return cmd
}

func init() {
	reexec.Register(Name, func(args []string) error {
		config, err := parseConfig(args)
		if err != nil {
			return err
		}
		reexec.CloseInherited()
		state := stateFile{os.Stdout}
		switch err := run(state, config); {
		case errors.Is(err, ErrUnsupported):
			return state.set(Unsupported)
		case errors.Is(err, errStopped):
			return Remove()
		default:
			return err
		}
	})
}

// errStopped means that the state file was removed, as by the stop of a version that has no committer.
var errStopped = errors.New("the package was stopped")

// idleInterval is the longest time between two looks at the state file.
const idleInterval = time.Second

// committer is the state of the process that reads the queue.
type committer struct {
	config  Config
	queue   *queue
	rule    *rule
	changes *changes
	syncer  *syncer
	state   stateFile
}

func run(state stateFile, config Config) (err error) {
	if err := Probe(); err != nil {
		return err
	}
	c := committer{config: config, state: state}
	if c.queue, err = openQueue(); err != nil {
		return err
	}
	// The rule comes before the volumes, which may hang already.
	if c.rule, err = addRule(c.queue.number, config.Addresses); err != nil {
		return err
	}
	if err := state.set(Waiting); err != nil {
		return err
	}
	if c.changes, err = openChanges(len(config.Crossmnt) > 0); err != nil {
		return err
	}
	if c.syncer, err = startSyncer(c.changes.group, config); err != nil {
		return err
	}
	// The changes since the end of the previous committer have left no events.
	if err := c.sync(); err != nil {
		return err
	}
	if err := state.set(Holding); err != nil {
		return err
	}
	for {
		if err := c.releaseBatch(); err != nil {
			return err
		}
	}
}

// releaseBatch waits for replies, and releases them when their changes are on the disk.
func (c *committer) releaseBatch() error {
	if err := c.wait(c.queue.fd); err != nil {
		return err
	}
	if _, err := c.syncer.finished(); err != nil { // it has ended
		return err
	}
	// Read the queue before the events. Otherwise a reply could be released whose event has not been read.
	last, err := c.queue.receive()
	if err != nil || last == nil {
		return err
	}
	if c.changes.byServer() || !c.syncer.watchesAll {
		if err := c.sync(); err != nil {
			return err
		}
	}
	return c.queue.releaseUpTo(last)
}

// wait waits until a descriptor has input, for idleInterval at most. It restores the rule as soon as the firewall changes.
func (c *committer) wait(fd int) error {
	readable(idleInterval, fd, c.rule.notices)
	if c.state.removed() {
		return errStopped
	}
	return c.rule.restore()
}

// sync returns when the volumes are synced, however long that takes.
func (c *committer) sync() error {
	if err := c.syncer.request(); err != nil {
		return fmt.Errorf("ask %s for a sync: %w", syncerName, err)
	}
	// A client can need half a lease to connect again, so this leaves a quarter in reserve.
	abortInterval := time.Duration(c.config.Lease) * time.Second / 4
	nextAbort := time.Now().Add(abortInterval)
	slow := false
	for {
		if err := c.wait(c.syncer.fd); err != nil {
			return err
		}
		switch finished, err := c.syncer.finished(); {
		case err != nil:
			return err
		case finished && slow:
			return c.state.set(Holding)
		case finished:
			return nil
		case time.Now().After(nextAbort):
			slow = true
			if err := c.state.set(Waiting); err != nil {
				return err
			}
			renewLeases(c.config.NFSv3)
			nextAbort = time.Now().Add(abortInterval)
		}
	}
}

// Remove removes the rule, after the server and its committer have stopped. The closed connections of the server still
// try to send their replies, which no sync has covered. So Remove aborts them first, and leaves the rule if it cannot.
func Remove() error {
	held, err := heldConnections()
	if err != nil {
		return err
	}
	if err := abort(held); err != nil {
		return err
	}
	return removeRule()
}
