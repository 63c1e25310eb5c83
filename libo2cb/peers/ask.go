// SPDX-License-Identifier: Apache-2.0

// Package peers finds the nodes of a running cluster whose configuration differs. It uses the lock
// manager (DLM) that the nodes share, and needs no network connection and no daemon.
//
// This package exists for the product itself. Other programs should start at package libo2cb.
//
// A lock domain is a named set of cluster locks, and dlmfs shows it as a
// directory with one file for each lock. Each lock has a value block of 64
// bytes that all nodes can read. A node publishes data by writing it to a value
// block.
//
// Every node joins the lock domain [DomainName] and keeps four locks in it. For
// node N:
//   - "node-N" holds its [Record].
//   - "fencing-N" holds its fencing settings.
//   - "mounts-N" holds its mounts.
//   - "here-N" is its presence lock. Node N caches this lock as long as it is
//     in the domain: its kernel keeps the lock although no process has it open.
//     A non-blocking request detects that, and the record of a node that has
//     left is ignored.
//
// All requests are exclusive, because nodes that mix shared and exclusive requests can deadlock in
// the kernel (seen on Linux 6.1).
//
// A request to the DLM can hang while a node is dead but not yet declared so, and a process with a
// hung thread cannot exit. A program therefore calls [Asker.Ask], which runs [Serve] in a child
// process and returns the answers that arrive within a time limit. While a hung child exists, no
// other is started.
//
// Do not use this package
//   - on a node whose heartbeat can end while it is in the domain: the other nodes then evict
//     it, and it can neither use nor leave the domain before its next reboot (see
//     docs/kernel-faults.md). Package libo2cb decides that;
//   - to learn which nodes are alive: a node that never published looks like a dead one;
//   - to compare configurations that do not run: the files are enough for that.
//
// It needs dlmfs over the o2cb stack and a value block of 64 bytes (Linux 2.6.30).
package peers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/lockfile"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
)

// ErrHanging means that an earlier child process is still waiting for the kernel. No second child is started.
var ErrHanging = errors.New("an earlier request to the lock manager has no answer yet")

// ErrNoAnswer means that the kernel did not answer in time. The usual cause is a node that has died
// and is not yet declared dead.
var ErrNoAnswer = errors.New("the lock manager does not answer")

// Asker queries other nodes through child processes.
type Asker struct {
	// Path is the program to run, and Args holds its name and arguments. The program must call
	// Serve with its standard input and output. It gets LockFile as file descriptor 3, followed by
	// the files in Keep.
	Path string
	Args []string
	// LockFile is locked while a child exists, so that there is only one at a time. It is created
	// if necessary, but its directory must exist.
	LockFile string
	// Keep lists files that the child keeps open until it exits, and with them their flock(2) locks.
	Keep []*os.File
}

// Reply holds the results that a child obtained before the deadline.
type Reply struct {
	// Publish is the error that kept this node from joining the domain and publishing, or
	// ErrNoAnswer after a timeout. If it is set, no node was queried.
	Publish error
	// Records holds the value blocks of the nodes that answered. Absent lists the nodes that are
	// not in the domain, and Errors those whose lock could not be read. A node in none of the three
	// did not answer.
	Records map[int][]byte
	Absent  map[int]bool
	Errors  map[int]error
	// Fencing holds Request.Fencing of the nodes in Records. It is all zeros for a node that has published none.
	Fencing map[int][]byte
	// Mounts holds Request.Mounts in the same way.
	Mounts map[int][]byte
}

const (
	// defaultTimeout is how long Ask waits if its context has no deadline.
	defaultTimeout = 5 * time.Second
	// margin is how much shorter the child's time limit is than its parent's, so that its last answers arrive in time.
	margin = 500 * time.Millisecond
)

// Ask runs the request in a child process. It returns the answers that arrive before ctx ends, or
// within five seconds if ctx has no deadline. A late child is killed and not waited for. It exits
// as soon as the kernel allows.
//
// An error means that no child could be started: it is ErrHanging, or the failure to start the
// process. All other failures are in the reply.
func (a *Asker) Ask(ctx context.Context, r Request) (Reply, error) {
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, defaultTimeout)
		defer cancel()
	}
	lock, err := a.lock(ctx)
	if err != nil {
		return Reply{}, err
	}
	defer lock.Close() // the child's copy keeps the lock
	deadline, _ := ctx.Deadline()
	r.Patience = max(time.Until(deadline)-margin, 0).Milliseconds()
	// The child may outlive this process, so it inherits nothing but the locks: no terminal and no working directory.
	child := &exec.Cmd{Path: a.Path, Args: a.Args, Dir: "/", ExtraFiles: append([]*os.File{lock}, a.Keep...)}
	stream, err := reexec.StartStream(child, r)
	if err != nil {
		return Reply{}, fmt.Errorf("start %s: %w", a.Path, err)
	}
	reply := collect(ctx, stream)
	if ctx.Err() != nil {
		stream.Kill()
	} else {
		stream.Abandon()
	}
	return reply, nil
}

// lock acquires the lock file. It waits for an earlier child to exit until ctx ends.
func (a *Asker) lock(ctx context.Context) (*os.File, error) {
	open := func() (*os.File, error) { return lockfile.Open(a.LockFile) }
	return lockfile.Take(open, func(f *os.File) error {
		err := lockfile.Wait(ctx, f, unix.LOCK_EX)
		if err != nil && ctx.Err() != nil {
			err = fmt.Errorf("%w (process %s)", ErrHanging, lockfile.Holder(f))
		}
		return err
	})
}

// collect reads answers until stepEnd, the end of the stream or the end of ctx.
func collect(ctx context.Context, stream *reexec.Stream) Reply {
	reply := Reply{
		Publish: ErrNoAnswer,
		Records: map[int][]byte{},
		Absent:  map[int]bool{},
		Errors:  map[int]error{},
		Fencing: map[int][]byte{},
		Mounts:  map[int][]byte{},
	}
	for {
		var a answer
		if stream.Next(ctx, &a) != nil || a.Step == stepEnd {
			return reply
		}
		switch {
		case a.Step == stepPublish || a.Step == stepLeave:
			reply.Publish = a.Err()
		case a.Absent:
			reply.Absent[a.Node] = true
		case a.Message != "":
			reply.Errors[a.Node] = a.Err()
		default:
			reply.Records[a.Node] = a.Block
			reply.Fencing[a.Node] = a.Fencing
			reply.Mounts[a.Node] = a.Mounts
		}
	}
}

// Request describes the work of a child process.
type Request struct {
	Mount  string `json:"mount"`            // the mount point of dlmfs
	Node   int    `json:"node"`             // the number of this node
	Record []byte `json:"record,omitempty"` // what to publish
	// Fencing is published in a second lock, because a Record fills its value block.
	Fencing []byte `json:"fencing,omitempty"`
	Mounts  []byte `json:"mounts,omitempty"` // for a third lock
	Ask     []int  `json:"ask,omitempty"`    // the numbers of the nodes whose records are wanted
	// Leave makes the child leave the domain and do nothing else.
	Leave bool `json:"leave,omitempty"`
	// Patience is the time limit in milliseconds. Ask sets it.
	Patience int64 `json:"patience_ms"`
}

// step is a part of a child's work.
type step string

const (
	stepPublish step = "publish" // join and publish
	stepRead    step = "read"
	stepLeave   step = "leave"
	stepEnd     step = "end" // no answer comes after it
)

// answer is the result of one step. The child sends it as a line of JSON.
type answer struct {
	Step    step   `json:"step"`
	Node    int    `json:"node,omitempty"`
	Block   []byte `json:"block,omitempty"`
	Fencing []byte `json:"fencing,omitempty"`
	Mounts  []byte `json:"mounts,omitempty"`
	Absent  bool   `json:"absent,omitempty"`
	reexec.Failure
}
