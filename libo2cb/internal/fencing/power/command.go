// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fenceagent"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file has an administrator's commands for a fence device: test it, switch its node off or on, and confirm that a
// node is off. They run in their own process, with or without the service.
//
// A command does not rely on the report of a device or an administrator alone. It watches the node first, and fails
// at any sign of life. Otherwise a wrong plug or a mistyped name would declare a running node dead.

// ErrRunning means that a node that should be off writes heartbeats or answers pings.
var ErrRunning = errors.New("the node is running")

const (
	// watchLimit is how long a command waits for this node's disks.
	watchLimit = 20 * time.Second
	// confirmTime is how long ConfirmOff watches a node. Unlike Off, it has no report of a device.
	confirmTime = 5 * time.Second
)

// Command is an administrator's command about a node. Package fence describes the methods.
type Command struct {
	host.Machine
	node    cluster.Node     // only its name if no cluster is online
	cluster *cluster.Cluster // nil if none is online
	tell    func(string)
}

// Find returns the commands for a node. tell receives progress messages, and may be nil.
func Find(m host.Machine, name string, tell func(string)) (*Command, error) {
	if tell == nil {
		tell = func(string) {}
	}
	c, err := m.Cluster()
	if errors.Is(err, host.ErrOffline) {
		return &Command{Machine: m, node: cluster.Node{Name: name}, tell: tell}, nil
	}
	if err != nil {
		return nil, err
	}
	for _, node := range c.Nodes {
		if node.Name == name {
			return &Command{Machine: m, node: node, cluster: c, tell: tell}, nil
		}
	}
	return nil, fmt.Errorf("cluster %s has no node %q; its nodes are %s",
		c.Name, name, strings.Join(host.Names(c, host.Numbers(c)), ", "))
}

// Test asks the device whether the machine is on. It fails if the device reports that a running node is off.
func (c *Command) Test(ctx context.Context) (agent string, on bool, took time.Duration, err error) {
	device, err := c.fenceFile()
	if err != nil {
		return "", false, 0, err
	}
	// The agent runs as root and gets the device's password. A test does not run one that other users can change.
	if err := device.Untrusted(); err != nil {
		return "", false, 0, err
	}
	if err := device.Check(ctx); err != nil {
		return "", false, 0, err
	}

	began := c.Now()
	on, err = device.Status(ctx)
	took = c.Since(began)
	if err != nil || on || c.cluster == nil {
		return device.Agent, on, took, err
	}

	// The device reports that the machine is off. If the node runs, the device controls another machine.
	if c.node.Local {
		return device.Agent, on, took, errSaysOff(device, c.node.Name)
	}
	w, stop := c.watch(ctx)
	defer stop()
	_, err = c.awaitSilence(ctx, w, c.Now(), After)
	if errors.Is(err, ErrRunning) {
		err = errSaysOff(device, c.node.Name)
	}
	return device.Agent, on, took, err
}

// Off switches the node off and declares it dead. If the node was running, that shows that the device controls the
// right machine. This is called a drill, and is recorded.
func (c *Command) Off(ctx context.Context) error {
	if err := c.checkCanDeclare(); err != nil {
		return err
	}
	w, stop := c.watch(ctx)
	defer stop()
	device, err := c.usableDevice(ctx)
	if err != nil {
		return err
	}
	done := announceCommand(c.Machine, c.node.Number)
	defer done()

	drillPending := readRecord(c.Machine, c.node.Name, drillRecord) != device.Target
	if drillPending {
		if err := c.awaitSignOfLife(ctx, w); err != nil {
			return err
		}
	}
	wasRunning := w.Ask(c.seenRunning)

	if err := device.Off(ctx); err != nil {
		return err
	}
	c.tell(device.Agent + " reports that " + c.node.Name + " is off")
	off, err := c.awaitSilence(ctx, w, c.Now(), After)
	if errors.Is(err, ErrRunning) {
		return fmt.Errorf("%w; %s may have switched another machine off, so check the plug or the address in %s",
			err, device.Agent, device.Path)
	}
	if err != nil {
		return err
	}

	// A node that was dead already is silent whichever machine the device has switched off, so that is no drill.
	if wasRunning {
		off.note.Drill = device.Target
	}
	if err := c.declare(ctx, off, volume.Command); err != nil {
		return err
	}
	if off.note.Drill != 0 {
		if err := writeRecord(c.Machine, c.node.Name, drillRecord, device.Target); err != nil {
			c.tell("cannot record the drill: " + err.Error())
		}
	}
	return nil
}

// ConfirmOff declares the node dead without a device, because an administrator has seen that it is off.
func (c *Command) ConfirmOff(ctx context.Context) error {
	if err := c.checkCanDeclare(); err != nil {
		return err
	}
	if len(host.Regions(c.cluster)) == 0 && !isAwaited(c.Machine, c.node.Number) {
		// There is neither a heartbeat to end, nor a start that waits for the node.
		return fmt.Errorf("this node runs no heartbeat, so it cannot declare %s dead; use a node that has the volumes mounted",
			c.node.Name)
	}
	w, stop := c.watch(ctx)
	defer stop()
	off, err := c.awaitSilence(ctx, w, time.Time{}, confirmTime)
	if err != nil {
		return err
	}
	err = c.declare(ctx, off, volume.Confirmed)
	// Services wait while the key is there, and only this command can end that wait. But if this node is fenced itself,
	// it must recover no other one.
	refusal, keyStays := errors.AsType[keyError](err)
	if !keyStays || errors.Is(err, keys.ErrFenced) {
		return err
	}
	c.tell(fmt.Sprintf("warning: %s keeps its key, so it can damage the volumes if it is only paused: %v", c.node.Name, refusal))
	// The disk may have taken so long that the first proof has expired.
	off, err = c.awaitSilence(ctx, w, time.Time{}, confirmTime)
	if err != nil {
		return err
	}
	off.leavesKeys = true
	return c.declare(ctx, off, volume.Confirmed)
}

// On switches the node on. rest returns the service's result of [RestUntil].
func (c *Command) On(ctx context.Context, rest func() (until time.Time, known bool)) (changed bool, err error) {
	device, err := c.usableDevice(ctx)
	if err != nil {
		return false, err
	}
	if on, err := device.Status(ctx); on || err != nil {
		return false, err
	}
	if err := c.awaitDeadTime(ctx, rest); err != nil {
		return false, err
	}
	return true, device.On(ctx)
}

// awaitDeadTime waits until the dead time has passed since the node went off. Without this wait, a write of its fence that
// is still in flight could end the heartbeat of the next boot.
func (c *Command) awaitDeadTime(ctx context.Context, rest func() (until time.Time, known bool)) error {
	timing := cluster.DefaultTiming()
	if c.cluster != nil {
		timing = c.cluster.Timing
	} else if set, err := c.Settings(); err == nil {
		timing = set.Timing().Or(timing)
	}

	// Unless the service knows better, the wait is the whole dead time: another node may just be writing a fence
	// that this one cannot see. A fence during the wait extends it, at most to twice the dead time.
	until := c.Now().Add(timing.DeadTime())
	limit := c.Now().Add(2 * timing.DeadTime())
	told := false
	for c.Now().Before(limit) {
		reported, known := rest()
		if known {
			until = reported
		}
		wait := until.Sub(c.Now())
		if wait <= 0 {
			break
		}
		if !told {
			told = true
			format := "waiting the dead time of %.0f s, because no disk of this node shows when %s went off"
			if known {
				format = "waiting %.0f s, until the dead time has passed since %s went off"
			}
			c.tell(fmt.Sprintf(format, wait.Seconds(), c.node.Name))
		}
		if err := c.Sleep(ctx, min(wait, watch.IdleInterval)); err != nil {
			return err
		}
	}
	return nil
}

// checkCanDeclare fails unless this node can declare the node dead.
func (c *Command) checkCanDeclare() error {
	switch {
	case c.cluster == nil:
		return host.ErrOffline
	case c.node.Local:
		return fmt.Errorf("%s is this node; type the command on another one", c.node.Name)
	}
	return nil
}

// noFile is the error for a node without a fence device.
type noFile string

func (node noFile) Error() string {
	return fmt.Sprintf("%s has no fence device: %s does not exist; see o2cb-fence(5)",
		string(node), filepath.Join(fenceagent.Dir, string(node)))
}

func (noFile) Is(target error) bool { return target == fs.ErrNotExist }

// fenceFile reads the file that describes the node's fence device.
func (c *Command) fenceFile() (host.FenceFile, error) {
	nodes := c.cluster
	if nodes == nil {
		nodes = &cluster.Cluster{Nodes: []cluster.Node{c.node}}
	}
	file, found := c.FenceFiles(nodes)[c.node.Number]
	if !found {
		return file, noFile(c.node.Name)
	}
	return file, file.Err
}

// usableDevice returns the node's fence device, if that passes its check. It only warns if other users can change the
// agent, because a node that cannot be fenced blocks the cluster.
func (c *Command) usableDevice(ctx context.Context) (host.FenceFile, error) {
	device, err := c.fenceFile()
	if err != nil {
		return device, err
	}
	if err := device.Untrusted(); err != nil {
		c.tell("warning: " + err.Error())
	}
	return device, device.Check(ctx)
}
