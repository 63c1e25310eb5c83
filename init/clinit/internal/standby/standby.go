// SPDX-License-Identifier: Apache-2.0

// Package standby checks whether this node could run the cluster groups. Its checks start no service.
// They can block on a volume, so [Watcher] runs them in a child process.
//
// A standby is a node that could take a group over from its current node. An obstacle is the reason why a node could
// not, such as a missing volume or program. The table is the file cltab(5), in which each group has lines with
// commands, and a level selects the lines that run.
package standby

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
)

const job = "clinit-standby"

const (
	checkTimeout    = time.Minute
	readyInterval   = 3 * time.Minute  // between two checks that find nothing
	unreadyInterval = 15 * time.Second // after a check that has found something, so that a repair shows soon
	mountInterval   = 5 * time.Second  // between two readings of the mount table
)

func init() {
	reexec.Serve(job, nil, func([]string) (Result, error) {
		var r Request // the table can have passwords, so it is no argument
		if err := json.NewDecoder(os.Stdin).Decode(&r); err != nil {
			return Result{}, err
		}
		ctx, cancel := context.WithTimeout(context.Background(), checkTimeout)
		defer cancel()
		return Check(ctx, r), nil
	})
}

// Watcher runs the checks periodically. The goroutine that calls Watch also calls Next and OnResult.
type Watcher struct {
	Program string          // the executable of the child process, which must import this package
	Trigger <-chan struct{} // requests a check at once

	// Next returns what to check, or false while the cluster stalls or has no groups.
	Next func() (Request, bool)
	// OnResult gets each result. If the checks themselves have failed, it has an obstacle for the group "".
	OnResult func(Request, Result)
}

// Watch checks when it is asked to, when a volume is mounted or unmounted, and every few minutes, until ctx ends.
func (w Watcher) Watch(ctx context.Context) {
	var due time.Time // of the next check; zero: at once
	var mounted []string
	var child *exec.Cmd // the child of the last check, if that check has failed
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.Trigger:
			due = time.Time{}
		case <-time.After(mountInterval):
		}
		if now := mountedVolumes(); !slices.Equal(now, mounted) {
			mounted, due = now, time.Time{}
		}
		if time.Now().Before(due) {
			continue
		}
		// A child that hangs in the kernel outlives its kill, and the next one would hang too.
		if child != nil && child.Process != nil && child.Process.Signal(syscall.Signal(0)) == nil {
			continue
		}
		r, ok := w.Next()
		if !ok {
			continue
		}
		start, cmd := time.Now(), w.command(r)
		result, err := ask(ctx, cmd)
		child = nil
		if err != nil {
			child = cmd
			if _, ok := w.Next(); !ok {
				continue // the cause is the cluster, not this node
			}
			result.Obstacles = map[string]member.Obstacle{"": {Code: problemcode.StandbyCheckFailed,
				Found: fmt.Sprintf("the checks on %s have failed: %v", r.Node, err),
				Fix:   "on " + r.Node + ", type clinit check"}}
		}
		w.OnResult(r, result)
		due = time.Now().Add(readyInterval)
		if len(result.Obstacles)+len(result.Warnings) > 0 || len(r.Starting) > 0 {
			// Slow checks get a longer interval, so that they run about a twentieth of the time.
			due = time.Now().Add(min(max(unreadyInterval, 20*time.Since(start)), readyInterval))
		}
	}
}

func (w Watcher) command(r Request) *exec.Cmd {
	text, _ := json.Marshal(r) // it has only plain types
	cmd := reexec.Command(job)
	cmd.Path, cmd.Stdin = w.Program, bytes.NewReader(text)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "NOTIFY_SOCKET=") })
	return cmd
}

// ask runs the child, and waits at most checkTimeout for its result.
func ask(ctx context.Context, cmd *exec.Cmd) (Result, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, checkTimeout, fmt.Errorf("no result within %v", checkTimeout))
	defer cancel()
	return reexec.Ask[Result](ctx, cmd, nil)
}

// mountedVolumes returns a text for each OCFS2 mount. The texts serve only to detect a change.
func mountedVolumes() (volumes []string) {
	mounts, _ := procfs.New("/").Here("ocfs2") // the checks would fail too
	for _, m := range mounts {
		volumes = append(volumes, fmt.Sprint(m.Target, m.Device, m.Root, m.ReadOnly, slices.Contains(m.Options, "ro")))
	}
	return volumes
}
