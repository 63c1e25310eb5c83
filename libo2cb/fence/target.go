// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fenceagent"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbblock"
	"github.com/o2cb-go/o2cb/libo2cb/internal/suspect"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// watchLimit is how long a command waits for this node's disks.
const watchLimit = 20 * time.Second

// target is the node that an administrator's command is about.
type target struct {
	node       cluster.Node     // only its name if no cluster is online
	cluster    *cluster.Cluster // nil if none is online
	configFS   string
	heartbeats *heartbeats
	blocks     map[string]volume.Slot // as standStill has seen them
	stillAt    time.Time
}

func findTarget(name string) (*target, error) {
	c, configFS, err := onlineCluster()
	if errors.Is(err, errOffline) {
		return &target{node: cluster.Node{Name: name}}, nil
	}
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(c.Nodes, func(n cluster.Node) bool { return n.Name == name })
	if i < 0 {
		return nil, fmt.Errorf("cluster %s has no node %q; its nodes are %s", c.Name, name, strings.Join(nodeNames(c, numbers(c)), ", "))
	}
	return &target{node: c.Nodes[i], cluster: c, configFS: configFS}, nil
}

// findOther is findTarget for the commands that declare a node dead.
func findOther(name string) (*target, error) {
	t, err := findTarget(name)
	switch {
	case err != nil:
		return nil, err
	case t.cluster == nil:
		return nil, errOffline
	case t.node.Local:
		return nil, fmt.Errorf("%s is this node; type the command on another one", name)
	}
	return t, nil
}

// noFile is the error for a node without a fence device.
type noFile string

func (node noFile) Error() string {
	return fmt.Sprintf("%s has no fence device: %s does not exist; see o2cb-fence(5)", string(node), filepath.Join(fenceagent.Dir, string(node)))
}

func (noFile) Is(target error) bool { return target == fs.ErrNotExist }

// device returns the node's device, which has passed its check.
func (t *target) device(ctx context.Context) (*fenceagent.Device, error) {
	c := t.cluster
	if c == nil {
		c = &cluster.Cluster{Nodes: []cluster.Node{t.node}}
	}
	f, found := loadFiles(c)[t.node.Number]
	switch {
	case !found:
		return nil, noFile(t.node.Name)
	case f.err != nil:
		return nil, f.err
	}
	return f.device, f.device.Check(ctx)
}

func (t *target) hasRegions() bool {
	return t.cluster != nil && slices.ContainsFunc(t.cluster.Regions, func(r cluster.Region) bool { return r.Device != "" })
}

// watch reads the regions and pings the node, until stop is called.
func (t *target) watch(ctx context.Context) (stop func()) {
	ctx, stop = context.WithCancel(ctx)
	t.heartbeats = newHeartbeats()
	t.heartbeats.setQuick(true)
	t.heartbeats.follow(ctx, t.cluster, t.configFS)
	go t.heartbeats.ping(ctx, func() []cluster.Node { return []cluster.Node{t.node} }, func(error) {}) // the heartbeats decide
	return stop
}

// standStill waits until the node has been silent for some time. off is when it was switched off, or zero if it
// has been off for long.
func (t *target) standStill(ctx context.Context, off time.Time, length time.Duration) error {
	began := time.Now()
	for t.blocks == nil {
		if err := patience.Sleep(ctx, judgePause); err != nil {
			return err
		}
		err := judged(t.heartbeats, func(j *suspect.Judge) error {
			now, node := time.Now(), t.node.Number
			switch {
			case j.LastBeat(node).After(off.Add(settleTime)):
				return fmt.Errorf("%w: %s writes heartbeats", ErrRunning, t.node.Name)
			case j.LastAnswer(node).After(off.Add(replyTime)):
				return fmt.Errorf("%w: %s answers pings at %s", ErrRunning, t.node.Name, t.node.Address)
			case now.Sub(began) >= length && j.Still(node, off, now, length):
				t.blocks, t.stillAt = j.Blocks(node), now
			case now.Sub(began) > watchLimit:
				return fmt.Errorf("this node's own heartbeats are late, so the silence of %s proves nothing; check the disks, or use another node", t.node.Name)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// declare ends the heartbeats that standStill has watched.
func (t *target) declare(ctx context.Context, cause volume.Cause, tell func(string)) error {
	p := proof{t.node.Number, t.stillAt, t.blocks, hbblock.Note{By: t.cluster.Local().Number, Time: t.stillAt.Unix(), Cause: uint8(cause)}}
	ended, err := patience.Do(ctx, watchLimit, errors.New("a disk does not answer; leave the node off until it does"), func() (int, error) {
		return p.declare(ctx, t.cluster, tell)
	})
	switch {
	case err != nil:
		return fmt.Errorf("declare %s dead: %w", t.node.Name, err)
	case ended > 0:
		logToKernel(p.event(t.cluster))
		say(tell, p.event(t.cluster).String())
	case t.hasRegions():
		say(tell, "the heartbeats of "+t.node.Name+" have ended already on the disks of this node")
	default:
		say(tell, "this node runs no heartbeat, so it has not declared "+t.node.Name+" dead")
	}
	return nil
}

// readBlocks returns the node's heartbeat blocks on the disks of this node.
func (t *target) readBlocks(ctx context.Context) (map[string]volume.Slot, error) {
	if !t.hasRegions() {
		return nil, nil
	}
	defer t.watch(ctx)()
	for began := time.Now(); !judged(t.heartbeats, (*suspect.Judge).Informed); {
		if time.Since(began) > watchLimit {
			return nil, fmt.Errorf("a disk does not answer, so the fence of %s may not be complete; try again when it does", t.node.Name)
		}
		if err := patience.Sleep(ctx, judgePause); err != nil {
			return nil, err
		}
	}
	return judged(t.heartbeats, func(j *suspect.Judge) map[string]volume.Slot { return j.Blocks(t.node.Number) }), nil
}

// deadTime returns the dead time of the online cluster, or else that of the settings.
func (t *target) deadTime() time.Duration {
	timing := cluster.DefaultTiming()
	if set, err := readSettings("/"); err == nil {
		timing = set.Timing().Or(timing)
	}
	if t.cluster != nil {
		if running, err := configfs.New(t.configFS).Timing(t.cluster.Name); err == nil {
			timing = running.Or(timing)
		}
	}
	return timing.DeadTime()
}

// awaitRest calls wait until a node that is off may boot. known says that its blocks show when it went off.
func awaitRest(read func() (map[string]volume.Slot, error), deadTime time.Duration, wait func(length time.Duration, known bool) error) error {
	blocks, err := read()
	if err == nil && len(blocks) == 0 {
		return wait(deadTime, false) // another node may just be writing a fence
	}
	for err == nil {
		rest := restAfter(blocks, time.Now())
		if rest <= 0 {
			return nil
		}
		if err := wait(rest, true); err != nil {
			return err
		}
		was, _ := lastFence(blocks)
		blocks, err = read()
		if noted, found := lastFence(blocks); !found || noted.Fence.Time == was.Fence.Time {
			break // the node was not fenced during the wait
		}
	}
	return err
}

// restAfter returns what is left of the dead time since a node's fence or last heartbeat. Those times are from
// other clocks, so the result is never more than the dead time.
func restAfter(blocks map[string]volume.Slot, now time.Time) (rest time.Duration) {
	for _, b := range blocks {
		last := b.Fence.Time
		if b.Generation != 0 {
			last = int64(b.Sequence)
		}
		if b.Valid && last > 0 {
			rest = max(rest, b.DeadTime-max(now.Sub(time.Unix(min(last, 1<<37), 0)), 0))
		}
	}
	return rest
}
