// SPDX-License-Identifier: Apache-2.0

package mount

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
)

// machine has the operations of a mount that need a disk, the kernel or another process. Tests replace them.
type machine struct {
	root string

	typedArguments func(device string) []string
	kernelName     func(device string) string
	isMountedOn    func(device, folder string) bool
	runningCluster func() (*beat.Running, error)
	readVolume     func(ctx context.Context, device string) (*volume.Volume, error)
	checkNoCopy    func(ctx context.Context, device, folder string, typed []string, v *volume.Volume) error
	checkHeartbeat func(ctx context.Context, root, device string) error

	startAheadJob     func(mountPID int, folder string)
	newManager        func(notify func(message string)) heartbeatManager
	registerKey       func(ctx context.Context, device string) error
	startFenceService func(ctx context.Context, root string, stderr io.Writer)
	fenceDeadNodes    func(ctx context.Context, device string, tell func(news string)) error
	runOriginal       func(ctx context.Context, path string, args []string, std cli.Streams) int
}

// heartbeatManager is the part of libo2cb.Manager that a mount uses.
type heartbeatManager interface {
	StartHeartbeat(ctx context.Context, target string, progress func(elapsed, expected time.Duration)) (*heartbeat.Result, error)
	ReleaseHeartbeat(ctx context.Context, region string) error
}

func thisMachine() machine {
	return machine{
		root:              "/",
		typedArguments:    typedArguments,
		kernelName:        kernelName,
		isMountedOn:       isMountedOn,
		runningCluster:    libo2cb.Watched,
		readVolume:        readVolume,
		checkNoCopy:       checkNoCopy,
		checkHeartbeat:    child.CheckHeartbeat,
		startAheadJob:     startAheadJob,
		newManager:        newManager,
		registerKey:       fence.Join,
		startFenceService: child.EnsureFence,
		fenceDeadNodes:    fence.Confirm,
		runOriginal:       runOriginal,
	}
}

func newManager(notify func(message string)) heartbeatManager {
	return libo2cb.New(libo2cb.Options{NotifyOfWait: notify, Wait: daemon.MountTimeout("/")})
}

// readVolume reads the superblock in another process, because the disk may hang.
func readVolume(ctx context.Context, device string) (*volume.Volume, error) {
	volumes, problems, err := child.Survey(ctx, "/", []string{device})
	if err = errors.Join(append(problems, err)...); err != nil {
		return nil, err
	}
	return volumes[0], nil
}

// runOriginal runs the program of ocfs2-tools and returns its exit status. It is never killed: it
// blocks signals while the kernel mounts, and must stop its heartbeat if that fails.
func runOriginal(ctx context.Context, path string, args []string, std cli.Streams) int {
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Args[0] = Name
	cmd.Stdin = std.In
	cmd.Stdout = std.Out
	cmd.Stderr = std.Err
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	err := cmd.Run()
	if cmd.ProcessState != nil && cmd.ProcessState.Exited() {
		return cmd.ProcessState.ExitCode()
	}
	return cli.Refuse(std.Err, Name, fmt.Sprintf("run %s: %v", path, err), failed)
}
