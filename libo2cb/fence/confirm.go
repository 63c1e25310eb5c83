// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/internal/reexec"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
)

// failureLimit is how long Confirm retries a fence that fails.
const failureLimit = 30 * time.Second

// Confirm waits until no node that the kernel considers dead can write to the reserved disks below
// a block device. An empty device selects the disks of all mounted volumes. Call it before taking
// over a dead node's work: before a mount, which replays journals, and before starting that node's
// services. A heartbeat must be running.
//
// It returns at once if all nodes are alive or fenced. Otherwise it waits until a silent node writes again,
// or fences it when the dead time is over. That does not need the service. tell receives progress messages,
// and may be nil.
//
// It fails if a disk has failed or hung for 30 seconds. A child process reads the disks.
func Confirm(ctx context.Context, device string, tell func(string)) error {
	if !anyRecord() {
		return nil
	}
	c, configFS, err := onlineCluster()
	if err != nil {
		return err
	}
	if name, err := deviceName(device); err == nil && c.Mode() == cluster.GlobalHeartbeat {
		if err := announceMount(name); err != nil {
			return err
		}
	}
	connected := connections(c)
	if !slices.ContainsFunc(c.Nodes, func(n cluster.Node) bool { return !n.Local && !connected(n.Number) }) {
		return nil
	}
	timing, err := configfs.New(configFS).Timing(c.Name)
	if err != nil {
		return err
	}
	child := reexec.Command(confirmJob, device)
	child.Dir, child.SysProcAttr = "/", &syscall.SysProcAttr{Setsid: true}
	out, err := child.StdoutPipe()
	if err == nil {
		err = child.Start()
	}
	if err != nil {
		return fmt.Errorf("start a process that reads the disks: %w", err)
	}
	defer func() {
		_ = child.Process.Kill() // it may have ended
		go child.Wait()
	}()
	ctx, cancel := context.WithTimeout(ctx, timing.DeadTime()+failureLimit)
	defer cancel()
	return follow(ctx, out, failureLimit, tell)
}

// follow reads the child's progress until it is done, or has failed or been silent for the limit.
func follow(ctx context.Context, out io.ReadCloser, limit time.Duration, tell func(string)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	failing := time.AfterFunc(limit, cancel)
	defer failing.Stop()
	defer context.AfterFunc(ctx, func() { _ = out.Close() })()
	problem, told := "", map[string]bool{"": true}
	for lines := json.NewDecoder(out); ; {
		var p progress
		err := lines.Decode(&p)
		switch {
		case ctx.Err() != nil:
			// The errno tells a late mount that it may try again.
			return reexec.Failure{Errno: syscall.ETIMEDOUT,
				Message: fmt.Sprintf("a silent node is not fenced: %s; check the disk, and type: o2cb_ctl fence", cmp.Or(problem, "a disk does not answer"))}.Err()
		case err != nil:
			return fmt.Errorf("the process that reads the disks gave no answer: %w", err)
		case p.Done:
			return p.Err(ErrFenced)
		}
		if problem = p.Problem; problem == "" {
			failing.Reset(limit)
		}
		if !told[p.News] && tell != nil {
			tell(p.News)
		}
		told[p.News] = true
	}
}

// progress is a line of the child's output.
type progress struct {
	News    string `json:",omitempty"`
	Problem string `json:",omitempty"`
	Done    bool   `json:",omitempty"`
	reexec.Failure
}

const confirmJob = "o2cb_ctl confirm-fence"

func init() {
	reexec.Register(confirmJob, func(args []string) error {
		if len(args) != 1 {
			return errors.New("only o2cb_ctl calls this program")
		}
		out := json.NewEncoder(os.Stdout) // SIGPIPE ends this process when its parent is gone
		err := confirm(context.Background(), args[0], func(p progress) { _ = out.Encode(p) })
		return out.Encode(progress{Done: true, Failure: reexec.Describe(err, ErrFenced)})
	})
}
