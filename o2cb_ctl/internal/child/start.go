// SPDX-License-Identifier: Apache-2.0

package child

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/internal/reexec"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// startRegions is the job that starts regions. A
// process that is killed while the kernel starts one leaves a region that only a
// reboot removes: so it is another one, in a session of its own, which comes to its
// end when the command that wants the regions is killed.
const startRegions = "o2cb_ctl start-regions"

// startRequest is what that process reads.
type startRequest struct {
	Root    string                          `json:"root"`
	Cluster string                          `json:"cluster"`
	All     bool                            `json:"all"` // StartAll, not Start
	Trust   bool                            `json:"trust"`
	Targets []struct{ Device, UUID string } `json:"targets"`
}

// startReply is what it writes, any number of them with progress before the last.
type startReply struct {
	Progress []heartbeat.Progress `json:"progress,omitempty"`
	Results  []heartbeat.Result   `json:"results,omitempty"`
	Done     bool                 `json:"done"`
	reexec.Failure
}

func init() {
	reexec.Register(startRegions, func([]string) error {
		signal.Ignore(syscall.SIGPIPE) // the reader may have ended
		ctx, stop := cli.CatchSignals(context.Background())
		defer stop()
		var r startRequest
		if err := json.NewDecoder(os.Stdin).Decode(&r); err != nil {
			return fmt.Errorf("read what is to be started: %w", err)
		}
		out := json.NewEncoder(os.Stdout)
		results, err := startHere(ctx, r, func(p []heartbeat.Progress) { _ = out.Encode(startReply{Progress: p}) })
		return out.Encode(startReply{Results: results, Done: true, Failure: reexec.Describe(err, Reasons()...)})
	})
}

// startHere starts regions in this process.
func startHere(ctx context.Context, r startRequest, progress func([]heartbeat.Progress)) ([]heartbeat.Result, error) {
	keeper, err := libo2cb.New(libo2cb.Options{Root: r.Root}).Keeper()
	if err != nil {
		return nil, err
	}
	requests := make([]heartbeat.Request, len(r.Targets))
	for i, t := range r.Targets {
		requests[i] = heartbeat.Request{Cluster: r.Cluster, Device: t.Device, UUID: t.UUID, Trust: r.Trust}
	}
	if r.All {
		return keeper.StartAll(ctx, r.Cluster, requests, progress)
	}
	requests[0].Progress = func(elapsed, expected time.Duration) {
		progress([]heartbeat.Progress{{Phase: heartbeat.Starting, Elapsed: elapsed, Expected: expected}})
	}
	result, err := keeper.Start(ctx, requests[0])
	if err != nil {
		return nil, err
	}
	return []heartbeat.Result{*result}, nil
}

// Starter starts regions in child processes. It is a [libo2cb.Starter].
type Starter struct{ Root string }

// Start is that of [heartbeat.Keeper].
func (s Starter) Start(ctx context.Context, r heartbeat.Request) (*heartbeat.Result, error) {
	progress := func(p []heartbeat.Progress) {
		if r.Progress != nil && len(p) > 0 {
			r.Progress(p[0].Elapsed, p[0].Expected)
		}
	}
	if err := Answers(ctx, r.Device); err != nil {
		return nil, &heartbeat.Error{Op: "start", Cluster: r.Cluster, Device: r.Device, Err: err}
	}
	results, err := s.start(ctx, newStartRequest(r.Cluster, false, r), progress)
	if err != nil {
		return nil, err
	}
	return &results[0], nil
}

// StartAll is that of [heartbeat.Keeper].
func (s Starter) StartAll(ctx context.Context, clusterName string, requests []heartbeat.Request, progress func([]heartbeat.Progress)) ([]heartbeat.Result, error) {
	return s.start(ctx, newStartRequest(clusterName, true, requests...), progress)
}

func newStartRequest(clusterName string, all bool, requests ...heartbeat.Request) startRequest {
	r := startRequest{Cluster: clusterName, All: all}
	for _, one := range requests {
		r.Trust = r.Trust || one.Trust
		r.Targets = append(r.Targets, struct{ Device, UUID string }{one.Device, one.UUID})
	}
	return r
}

// start has a child process start regions and waits for it. When ctx ends the
// child is asked to end, which takes it as long as the kernel takes.
func (s Starter) start(ctx context.Context, r startRequest, progress func([]heartbeat.Progress)) ([]heartbeat.Result, error) {
	r.Root = s.Root
	cmd := reexec.Command(startRegions)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if lock := libo2cb.LockOf(ctx); lock != nil {
		cmd.ExtraFiles = []*os.File{lock}
	}
	in, out, err := reexec.StartPiped(cmd)
	if err != nil {
		return nil, fmt.Errorf("start a process that starts regions: %w", err)
	}
	// A child that died reads nothing; its answer, or that there is none, tells.
	_ = json.NewEncoder(in).Encode(r)
	_ = in.Close()
	stop := context.AfterFunc(ctx, func() { _ = cmd.Process.Signal(syscall.SIGTERM) })
	defer stop()
	reply, err := listen(out, progress)
	if waitErr := cmd.Wait(); err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return nil, fmt.Errorf("the process that starts regions gave no answer: %w (%v)", err, waitErr)
	}
	if err = reply.Err(Reasons()...); err == nil {
		_ = StartFence(ctx, s.Root) // status and doctor report a service that does not run
	}
	return reply.Results, err
}

// listen hands on what a child says of its progress and returns its last word.
func listen(out io.Reader, progress func([]heartbeat.Progress)) (startReply, error) {
	replies := json.NewDecoder(out)
	for {
		var reply startReply
		if err := replies.Decode(&reply); err != nil {
			return reply, err
		}
		if reply.Done {
			return reply, nil
		}
		if progress != nil {
			progress(reply.Progress)
		}
	}
}

const checkHeartbeat = "o2cb_ctl check-heartbeat"

func init() {
	register(checkHeartbeat, func(ctx context.Context, root string, devices []string) (struct{}, error) {
		return struct{}{}, libo2cb.NewDryRun(libo2cb.Options{Root: root}).CheckHeartbeat(ctx, devices[0])
	})
}

// CheckHeartbeat is [libo2cb.DryRun.CheckHeartbeat] in a child process.
func CheckHeartbeat(ctx context.Context, root, device string) error {
	_, err := ask[struct{}](ctx, "check "+device, checkHeartbeat, root, []string{device})
	return err
}
