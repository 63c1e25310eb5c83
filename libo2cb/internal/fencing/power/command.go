// SPDX-License-Identifier: Apache-2.0

package power

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/lockfile"
	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fenceagent"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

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
		return &Command{m, cluster.Node{Name: name}, nil, tell}, nil
	} else if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(c.Nodes, func(n cluster.Node) bool { return n.Name == name })
	if i < 0 {
		return nil, fmt.Errorf("cluster %s has no node %q; its nodes are %s",
			c.Name, name, strings.Join(host.Names(c, host.Numbers(c)), ", "))
	}
	return &Command{m, c.Nodes[i], c, tell}, nil
}

// noFile is the error for a node without a fence device.
type noFile string

func (node noFile) Error() string {
	return fmt.Sprintf("%s has no fence device: %s does not exist; see o2cb-fence(5)",
		string(node), filepath.Join(fenceagent.Dir, string(node)))
}

func (noFile) Is(target error) bool { return target == fs.ErrNotExist }

// device returns the node's device, which has passed its check. If other users can change its agent, a test
// fails before it runs anything, and a fence only warns.
func (c *Command) device(ctx context.Context, test bool) (host.FenceFile, error) {
	f, found := c.FenceFiles(cmp.Or(c.cluster, &cluster.Cluster{Nodes: []cluster.Node{c.node}}))[c.node.Number]
	switch {
	case !found:
		return f, noFile(c.node.Name)
	case f.Err != nil:
		return f, f.Err
	}
	if err := f.Untrusted(); err != nil && test {
		return f, err
	} else if err != nil {
		c.tell("warning: " + err.Error())
	}
	return f, f.Check(ctx)
}

// Test asks the device whether the machine is on.
func (c *Command) Test(ctx context.Context) (agent string, on bool, took time.Duration, err error) {
	d, err := c.device(ctx, true)
	if err != nil {
		return "", false, 0, err
	}
	began := c.Now()
	on, err = d.Status(ctx)
	took = c.Since(began)
	if err != nil || on || c.cluster == nil {
		return d.Agent, on, took, err
	}
	if !c.node.Local {
		w, stop := c.watch(ctx)
		defer stop()
		_, err = c.awaitSilence(ctx, w, c.Now(), After)
	}
	if c.node.Local || errors.Is(err, ErrRunning) {
		err = errSaysOff(d, c.node.Name)
	}
	return d.Agent, on, took, err
}

// checkOther fails unless this node can declare the node dead.
func (c *Command) checkOther() error {
	switch {
	case c.cluster == nil:
		return host.ErrOffline
	case c.node.Local:
		return fmt.Errorf("%s is this node; type the command on another one", c.node.Name)
	}
	return nil
}

// Off switches the node off and declares it dead. If the node was running, that is a drill.
func (c *Command) Off(ctx context.Context) error {
	if err := c.checkOther(); err != nil {
		return err
	}
	w, stop := c.watch(ctx)
	defer stop()
	d, err := c.device(ctx, false)
	if err != nil {
		return err
	}
	defer announceCommand(c.Machine, c.node.Number)()
	if readRecord(c.Machine, c.node.Name, drillRecord) != d.Target {
		if err := c.awaitSignOfLife(ctx, w); err != nil {
			return err
		}
	}
	drill := watch.Ask(w, c.seenRunning)
	if err := d.Off(ctx); err != nil {
		return err
	}
	c.tell(d.Agent + " reports that " + c.node.Name + " is off")
	p, err := c.awaitSilence(ctx, w, c.Now(), After)
	if errors.Is(err, ErrRunning) {
		return fmt.Errorf("%w; %s may have switched another machine off, so check the plug or the address in %s",
			err, d.Agent, d.Path)
	} else if err != nil {
		return err
	}
	if drill {
		p.note.Drill = d.Target
	}
	if err := c.declare(ctx, p, volume.Command); err != nil || p.note.Drill == 0 {
		return err
	}
	if err := writeRecord(c.Machine, c.node.Name, drillRecord, d.Target); err != nil {
		c.tell("cannot record the drill: " + err.Error())
	}
	return nil
}

// seenRunning reports whether the node has answered a ping or written a heartbeat during the watch.
func (c *Command) seenRunning(v *watch.View) bool {
	return !v.Answered[c.node.Number].IsZero() || !v.LastBeat(c.node.Number).IsZero()
}

// awaitSignOfLife waits briefly until a connected node is seen running. If it drops pings, that takes a heartbeat.
func (c *Command) awaitSignOfLife(ctx context.Context, w *watch.Watcher) error {
	began := c.Now()
	for !watch.Ask(w, c.seenRunning) && c.Since(began) < After {
		if slices.Contains(keys.Unconnected(c.Machine, c.cluster), c.node.Number) {
			break
		}
		if err := c.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
	return nil
}

// ConfirmOff declares the node dead without a device.
func (c *Command) ConfirmOff(ctx context.Context) error {
	if err := c.checkOther(); err != nil {
		return err
	}
	if len(host.Regions(c.cluster)) == 0 && !isAwaited(c.Machine, c.node.Number) {
		return fmt.Errorf("this node runs no heartbeat, so it cannot declare %s dead; use a node that has the volumes mounted", c.node.Name)
	}
	w, stop := c.watch(ctx)
	defer stop()
	p, err := c.awaitSilence(ctx, w, time.Time{}, confirmTime)
	if err != nil {
		return err
	}
	return c.declare(ctx, p, volume.Confirmed)
}

// On switches the node on. rest returns the service's result of [RestUntil].
func (c *Command) On(ctx context.Context, rest func() (until time.Time, known bool)) (changed bool, err error) {
	d, err := c.device(ctx, false)
	if err != nil {
		return false, err
	}
	if on, err := d.Status(ctx); on || err != nil {
		return false, err
	}
	timing := cluster.DefaultTiming()
	if c.cluster != nil {
		timing = c.cluster.Timing
	} else if set, err := c.Settings(); err == nil {
		timing = set.Timing().Or(timing)
	}
	// Another node may just be writing a fence that this one cannot see. A fence during the wait extends it once.
	until, limit := c.Now().Add(timing.DeadTime()), c.Now().Add(2*timing.DeadTime())
	for first := true; c.Now().Before(limit); first = false {
		later, known := rest()
		if known {
			until = later
		}
		wait := until.Sub(c.Now())
		if wait <= 0 {
			break
		}
		if first && known {
			c.tell(fmt.Sprintf("waiting %.0f s, until the dead time has passed since %s went off",
				wait.Seconds(), c.node.Name))
		} else if first {
			c.tell(fmt.Sprintf("waiting the dead time of %.0f s, because no disk of this node shows when %s went off",
				wait.Seconds(), c.node.Name))
		}
		if err := c.Sleep(ctx, min(wait, watch.CalmPause)); err != nil {
			return false, err
		}
	}
	return true, d.On(ctx)
}

// watch reads the regions and pings the nodes, until stop is called.
func (c *Command) watch(ctx context.Context) (w *watch.Watcher, stop func()) {
	ctx, stop = context.WithCancel(ctx)
	w = watch.New(ctx, c.Machine, c.cluster)
	go w.Ping(ctx)
	return w, stop
}

// awaitSilence waits until the node has been silent for some time. off is when it was switched off, or zero if
// that was long ago.
func (c *Command) awaitSilence(ctx context.Context, w *watch.Watcher, off time.Time, length time.Duration) (p proof, err error) {
	began, node := c.Now(), c.node.Number
	for p.blocks == nil && err == nil {
		if err := c.Sleep(ctx, pollInterval); err != nil {
			return p, err
		}
		now := c.Now()
		w.Look(func(v *watch.View) {
			switch {
			case v.LastBeat(node).After(off.Add(settleTime)):
				err = fmt.Errorf("%w: %s writes heartbeats", ErrRunning, c.node.Name)
			case v.Answered[node].After(off.Add(watch.ReplyTime)):
				err = fmt.Errorf("%w: %s answers pings at %s", ErrRunning, c.node.Name, c.node.Address)
			case now.Sub(began) >= length && silentOnDisks(v, node, off, now, length):
				note := volume.Fence{By: v.Me, Time: c.Wall().Unix()}
				p = proof{Machine: c.Machine, node: node, at: now, blocks: v.Blocks(node), note: note}
			case now.Sub(began) > watchLimit:
				err = fmt.Errorf("this node's own heartbeats are late, so the silence of %s proves nothing; check the disks, or use another node", c.node.Name)
			}
		})
	}
	return p, err
}

func (c *Command) declare(ctx context.Context, p proof, cause volume.Cause) error {
	p.note.Cause = cause
	awaited := isAwaited(c.Machine, p.node)
	errTimeout := errors.New("a disk does not answer; leave the node off until it does")
	ended, err := patience.Do(ctx, watchLimit, errTimeout, func() (int, error) {
		return p.declare(ctx, c.cluster, c.tell)
	})
	if err == nil && awaited {
		err = p.publish()
	}
	switch {
	case err != nil:
		return fmt.Errorf("declare %s dead: %w", c.node.Name, err)
	case ended > 0:
		p.logToKernel(c.cluster)
		c.tell(fenceMessage(c.cluster, p.node, p.note))
		_ = c.Sleep(ctx, 2*watch.QuickPause) // the service would suspect the node until it has read the note
	case awaited:
		c.tell("this node has stopped waiting for " + c.node.Name)
	case len(host.Regions(c.cluster)) > 0:
		c.tell("the heartbeats of " + c.node.Name + " have already stopped on the disks of this node")
	default:
		c.tell("this node runs no heartbeat, so it has not declared " + c.node.Name + " dead; another node may fence it as silent, and switch it on again")
	}
	return nil
}

// A node that a command has switched off falls silent, and the service would fence it first, with the wrong cause.
// So the command locks a file with the node's number. Unlike a process ID, a lock cannot outlive a killed command.

func commandFile(m host.Machine, node int) string {
	return m.Path(host.RunDir, strconv.Itoa(node)+".command")
}

// announceCommand keeps the service on this machine from fencing a node, until done is called or this process ends.
func announceCommand(m host.Machine, node int) (done func()) {
	f, err := os.OpenFile(commandFile(m, node), os.O_RDONLY|os.O_CREATE, 0o600)
	if err != nil {
		return func() {} // without the folder no service runs
	}
	_ = lockfile.LockSole(f) // if another command has the lock, that one keeps the service away
	return func() { _ = f.Close() }
}

func commandRuns(m host.Machine, node int) bool { return isLocked(commandFile(m, node), unix.LOCK_SH) }
