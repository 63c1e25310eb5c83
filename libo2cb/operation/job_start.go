// SPDX-License-Identifier: Apache-2.0

package operation

// This file starts regions in a child process. A process that is killed while the kernel starts a region leaves one that
// only a reboot removes, and lets programs join a lock domain before the other nodes are known. So the job has its own
// session, and outlives a caller that is killed.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/internal/sys/silent"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

const startJob = "o2cb_ctl start-regions"

// RetryStopJob names the process that repeats the stop of a region which locks still needed when its last user left.
// Package libo2cb registers it.
const RetryStopJob = "o2cb-kept"

// startRequest is the input of startJob.
type startRequest struct {
	Root    string
	Wait    time.Duration
	Cluster string
	All     bool // StartAll, not Start
	Targets []startTarget
}

// startTarget has the fields of a heartbeat.Request. A reference of the job is always persistent.
type startTarget struct {
	Device, UUID string
	Trust        bool
}

func init() {
	reexec.Register(startJob, func([]string) error {
		signal.Ignore(unix.SIGTSTP) // a stop interrupts the kernel's wait as a kill does
		ctx, stop := signal.NotifyContext(context.Background(), unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGQUIT)
		defer stop()
		return serve(func(r startRequest, pipe *os.File, send func(reply)) reply {
			ctx := r.boundToCaller(ctx, int(pipe.Fd()))
			if err := r.checkResponds(ctx); err != nil {
				last := lastReply(nil, err)
				last.Hangs = true
				return last
			}
			return lastReply(r.start(ctx, send))
		})
	})
}

// boundToCaller returns the context for a start. The descriptor pipe leads to the caller.
//
// The start of a local region is cancelled when the caller exits, because no other process would drop the region's
// reference. The start of a global heartbeat continues, because that does not count its users.
func (r startRequest) boundToCaller(ctx context.Context, pipe int) context.Context {
	if r.All {
		return ctx
	}
	// A failed write would show the exit too, but the last waits of a start write nothing.
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		// Without any requested event, poll(2) waits for POLLERR.
		_, err := patience.Uninterrupted(func() (int, error) { return unix.Poll([]unix.PollFd{{Fd: int32(pipe)}}, -1) })
		if err == nil {
			cancel()
		}
	}()
	return ctx
}

// checkResponds fails if the disk of a local region does not respond. The start would hang there while it holds its
// locks. The disks of a global heartbeat have just answered the search for their volumes.
func (r startRequest) checkResponds(ctx context.Context) error {
	if r.All {
		return nil
	}
	device := r.Targets[0].Device
	noAnswer := &volume.Error{Op: "read", Path: device, Block: volume.NoBlock, Found: "the disk does not answer", Err: unix.ETIMEDOUT}
	_, err := patience.AbandonAfter(ctx, volume.Patience, noAnswer, func() (none struct{}, _ error) {
		_, _ = volume.Open(device) // the start reports such an error
		return none, nil
	})
	if err != nil {
		return &heartbeat.Error{Op: "start", Cluster: r.Cluster, Device: device, Err: cmp.Or(ctx.Err(), err)}
	}
	return nil
}

// start starts the regions in this process.
func (r startRequest) start(ctx context.Context, send func(reply)) ([]heartbeat.Result, error) {
	runner := &Runner{Root: r.Root, Wait: r.Wait, Log: silent.Or(nil)}
	runner.Stack = stack.New(r.Root, runner.Log)
	runner.Users = usage.New(r.Root, runner.Stack)
	runner.Users.Warn = func(message string) { send(reply{HandOver: message}) }
	kernel, err := runner.Kernel()
	if err != nil {
		return nil, &heartbeat.Error{Op: "start", Cluster: r.Cluster, Err: err}
	}
	keeper := runner.Keeper(kernel, r.Cluster)
	keeper.Warn = func(err error) { send(reply{Warning: err.Error()}) }
	keeper.Notify = func(message string) { send(reply{Notice: message}) }

	requests := make([]heartbeat.Request, len(r.Targets))
	for i, t := range r.Targets {
		requests[i] = heartbeat.Request{Cluster: r.Cluster, Device: t.Device, UUID: t.UUID, Trust: t.Trust}
	}
	if r.All {
		return keeper.StartAll(ctx, r.Cluster, requests, func(p []heartbeat.Progress) { send(reply{Progress: p}) })
	}
	requests[0].Progress = func(elapsed, expected time.Duration) {
		send(reply{Progress: []heartbeat.Progress{{Phase: heartbeat.Starting, Elapsed: elapsed, Expected: expected}}})
	}
	result, err := keeper.Start(ctx, requests[0])
	if failed, is := errors.AsType[*heartbeat.Error](err); is && failed.Region != "" && r.Root == "/" {
		// A failed start can leave the region running, because locks depend on it. Let a background process stop it later.
		if users, _, _ := keeper.References(failed.Region); users > 0 {
			_ = reexec.StartDetached(RetryStopJob, failed.Region) // status reports the region in any case
		}
	}
	if err != nil {
		return nil, err
	}
	return []heartbeat.Result{*result}, nil
}

// childStarter is the Starter that runs startJob.
type childStarter struct{ *Runner }

func (s childStarter) Start(ctx context.Context, r heartbeat.Request) (*heartbeat.Result, error) {
	progress := func(p []heartbeat.Progress) {
		if r.Progress != nil {
			r.Progress(p[0].Elapsed, p[0].Expected)
		}
	}
	results, err := s.run(ctx, startRequest{Cluster: r.Cluster, Targets: targetsOf(r)}, progress)
	if err != nil {
		return nil, err
	}
	return &results[0], nil
}

func (s childStarter) StartAll(
	ctx context.Context, clusterName string, requests []heartbeat.Request, progress func([]heartbeat.Progress),
) ([]heartbeat.Result, error) {
	return s.run(ctx, startRequest{Cluster: clusterName, All: true, Targets: targetsOf(requests...)}, progress)
}

func targetsOf(requests ...heartbeat.Request) (targets []startTarget) {
	for _, r := range requests {
		targets = append(targets, startTarget{Device: r.Device, UUID: r.UUID, Trust: r.Trust})
	}
	return targets
}

// run runs the job and waits for it. When ctx ends, it sends SIGTERM and still waits, because the job cannot undo
// its start before the kernel has finished.
func (s childStarter) run(ctx context.Context, r startRequest, progress func([]heartbeat.Progress)) ([]heartbeat.Result, error) {
	r.Root = s.Root
	r.Wait = s.Wait
	cmd := reexec.Command(startJob)
	// The child inherits the lock of the operation, so the lock stays held if this process is killed.
	if lock := LockOf(ctx); lock != nil {
		cmd.ExtraFiles = []*os.File{lock}
	}
	stream, err := begin(ctx, cmd, r)
	if err != nil {
		return nil, &heartbeat.Error{Op: "start", Cluster: r.Cluster, Err: err}
	}
	defer context.AfterFunc(ctx, func() { _ = cmd.Process.Signal(unix.SIGTERM) })()
	var last reply
	for err == nil && !last.Done {
		last = reply{}
		err = stream.Next(context.WithoutCancel(ctx), &last)
		s.passOn(last, progress)
	}
	if last.Hangs {
		stream.Kill()
	} else if waitErr := stream.Wait(); err != nil {
		err = fmt.Errorf("the process that starts regions gave no answer: %w (%v)", cmp.Or(ctx.Err(), err), waitErr)
		return nil, &heartbeat.Error{Op: "start", Cluster: r.Cluster, Err: err}
	}
	return last.outcome(ctx)
}

// passOn gives the message or the progress of a reply to the caller.
func (s childStarter) passOn(r reply, progress func([]heartbeat.Progress)) {
	switch {
	case r.Notice != "" && s.Notify != nil:
		s.Notify(r.Notice)
	case r.Notice != "":
		s.Log.Warn(r.Notice)
	case r.Warning != "":
		s.Log.Warn(r.Warning)
	case r.HandOver != "":
		s.Users.Warn(r.HandOver)
	case len(r.Progress) > 0 && progress != nil:
		progress(r.Progress)
	}
}
