// SPDX-License-Identifier: Apache-2.0

package operation

// This file talks to the jobs that start regions and find volumes. A job is a child process that runs this program again.
// The program can be any importer of libo2cb, and the init functions of its other packages may run before the job.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
)

// reply is one line of a job's output. The first line is empty, and shows that the job has begun. The last one has Done.
type reply struct {
	Progress []heartbeat.Progress `json:",omitempty"`
	Notice   string               `json:",omitempty"` // see heartbeat.Keeper.Notify
	Warning  string               `json:",omitempty"` // see heartbeat.Keeper.Warn
	HandOver string               `json:",omitempty"` // see usage.View.Warn

	Done    bool               `json:",omitempty"`
	Results []heartbeat.Result `json:",omitempty"`
	Labels  [][]byte           `json:",omitempty"` // of the results, because a JSON string cannot carry invalid UTF-8
	Failure *failure           `json:",omitempty"`
	Hangs   bool               `json:",omitempty"` // the process may wait for a disk, and then cannot exit
}

// lastReply returns the reply with the outcome of a job.
func lastReply(results []heartbeat.Result, err error) reply {
	r := reply{Done: true, Results: results, Failure: describe(err)}
	for _, result := range results {
		r.Labels = append(r.Labels, []byte(result.Volume.Label))
	}
	return r
}

// outcome is the inverse of lastReply. ctx is the context of the job's caller.
func (r reply) outcome(ctx context.Context) ([]heartbeat.Result, error) {
	for i, label := range r.Labels {
		r.Results[i].Volume.Label = string(label)
	}
	return r.Results, r.Failure.restore(ctx)
}

// serve is the child's side of a job. It reads the request, and sends the reply that work returns. Several goroutines
// may call send at once. pipe leads to the caller.
func serve[Request any](work func(r Request, pipe *os.File, send func(reply)) reply) error {
	var request Request
	if err := json.NewDecoder(os.Stdin).Decode(&request); err != nil {
		return fmt.Errorf("only libo2cb calls this program: %w", err)
	}
	pipe := reexec.AnswerPipe()
	out := json.NewEncoder(pipe)
	var mu sync.Mutex
	send := func(r reply) {
		mu.Lock()
		defer mu.Unlock()
		_ = out.Encode(r) // the caller may have ended
	}
	send(reply{})
	send(work(request, pipe, send))
	return nil
}

// beginLimit is far more than a job needs to begin on an overloaded machine.
const beginLimit = time.Minute

var errNoBegin = errors.New("it runs this program again, so the program's init functions must neither block nor exit in a second process")

// begin starts a job, and waits for its first reply. After an error, the job has ended or will end by itself.
func begin(ctx context.Context, cmd *exec.Cmd, request any) (*reexec.Stream, error) {
	stream, err := reexec.StartPrivateStream(cmd, request)
	if err != nil {
		return nil, fmt.Errorf("start the process %s: %w", cmd.Args[1], err)
	}
	limited, cancel := context.WithTimeoutCause(ctx, beginLimit, os.ErrDeadlineExceeded)
	defer cancel()
	if err = stream.Next(limited, new(reply)); err == nil && limited.Err() == nil {
		return stream, nil
	}
	_ = cmd.Process.Signal(unix.SIGTERM) // SIGKILL could interrupt a start that has just begun
	stream.Abandon()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return nil, fmt.Errorf("the process %s has not begun (%w); %w", cmd.Args[1], cmp.Or(context.Cause(limited), err), errNoBegin)
}
