// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/blockdev"
	"github.com/o2cb-go/o2cb/internal/reexec"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/join"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
)

// ErrFenced means that a disk is reserved and this node cannot get a key.
var ErrFenced = keys.ErrFenced

// Join registers this node's key on the disks below a block device, if storage fencing is on or the cluster
// has reserved them. It also removes the keys of this node's earlier boots. So call it only when no other
// machine runs with this node's number: see package admission.
//
// After a crash with watchdog fencing, Join can wait until the dead time and about 20 seconds have passed since the boot.
//
// Join also empties the device's page cache, so that a mount replays the journals of dead nodes from the disk.
//
// Join fails only if this cluster has reserved a disk, and it would refuse this node's writes. The service
// reports all other problems.
func Join(ctx context.Context, device string) error {
	// A mount empties the cache only if it changes the device's block size. If the open fails, the mount reports that.
	if f, err := os.OpenFile(device, os.O_RDONLY|unix.O_NONBLOCK, 0); err == nil {
		_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
		_ = f.Close()
	}
	m, name, err := findDevice(device)
	if err != nil {
		return nil // it cannot be reserved
	}
	return keys.Join(ctx, m, name)
}

// findDevice returns this machine, and the kernel's name of the block device at a path.
func findDevice(path string) (m host.Machine, name string, err error) {
	info, err := os.Stat(path)
	if err == nil && info.Mode().Type() != fs.ModeDevice {
		err = fmt.Errorf("%s: %w", path, unix.ENOTBLK)
	} else if err == nil {
		name, err = blockdev.ByPath(path).LinkedName()
	}
	return host.Linux("/"), name, err
}

// Inspect reads the keys of the disks below a block device. It changes nothing, and needs neither a cluster
// nor a volume. Without a cluster, nodes have numbers instead of names. A disk that could be reserved, and
// has no keys, is [Off].
func Inspect(device string) ([]Disk, error) {
	m, name, err := findDevice(device)
	if err != nil {
		return nil, err
	}
	reports, err := keys.Inspect(m, name)
	return disksOf(reports), err
}

// AddKey lets this machine write to the reserved disks below a block device, as fsck.ocfs2 and mkfs.ocfs2
// must. It needs no cluster. The key lasts until [RemoveKey], or until this machine mounts a volume there.
// added is false if the machine could write already.
func AddKey(ctx context.Context, device string) (added bool, err error) {
	m, name, err := findDevice(device)
	if err != nil {
		return false, err
	}
	return keys.AddKey(ctx, m, name)
}

// RemoveKey undoes [AddKey] on this machine. removed is false if it had no such key.
func RemoveKey(ctx context.Context, device string) (removed bool, err error) {
	m, name, err := findDevice(device)
	if err != nil {
		return false, err
	}
	return keys.RemoveKey(ctx, m, name)
}

// Reserve reserves the disks below a block device now, although some nodes have no key. It refuses if such
// a node uses a volume there. This node must have registered its key.
func Reserve(ctx context.Context, device string) error {
	m, name, err := findDevice(device)
	if err != nil {
		return err
	}
	return keys.Reserve(ctx, m, name)
}

// Clear removes the reservation and all keys from the disks below a block device. Nodes with storage
// fencing on register again. Without force it refuses if a fenced node has not come back, because that
// node may only be paused. It also refuses to remove the keys of another program, or of a running
// cluster that this machine is not a part of.
func Clear(ctx context.Context, device string, force bool) error {
	m, name, err := findDevice(device)
	if err != nil {
		return err
	}
	return keys.Clear(ctx, m, name, force)
}

// failureLimit is how long Confirm retries a fence that fails.
const failureLimit = 30 * time.Second

// Confirm waits until no node that the kernel considers dead can write to the reserved disks below
// a block device. An empty device selects the disks of all mounted volumes. Call it before taking
// over a dead node's work: before a mount, which replays journals, and before starting that node's
// services. A heartbeat must be running.
//
// It returns at once if all nodes are alive or fenced. Otherwise it waits until a silent node writes again,
// or fences it when the dead time is over. That does not need the service. With a device, it waits as long
// on a disk that is not reserved. tell receives progress messages, and may be nil.
//
// It fails if a disk has failed or hung for 30 seconds. A child process reads the disks.
func Confirm(ctx context.Context, device string, tell func(string)) error {
	m, name := host.Linux("/"), ""
	if device != "" {
		var err error
		if _, name, err = findDevice(device); err != nil {
			return nil // no heartbeat can run on it
		}
	}
	return confirm(ctx, m, name, func(ctx context.Context) error { return confirmInChild(ctx, name, tell) })
}

// confirm is Confirm on any machine. If a node may be silent, it calls wait, which runs awaitSilentNodes.
func confirm(ctx context.Context, m host.Machine, device string, wait func(context.Context) error) error {
	hasKeys, mounts := keys.Registered(m), device != ""
	if !hasKeys && !mounts {
		return nil
	}
	c, err := m.Cluster()
	switch {
	case err != nil && !hasKeys:
		return nil // the volume needs no cluster, or the mount will say that it does
	case err != nil:
		return err
	case hasKeys && mounts && c.Mode() == cluster.GlobalHeartbeat:
		err = keys.AnnounceMount(m, device)
	}
	if err != nil || len(keys.Unconnected(m, c)) == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*c.Timing.DeadTime()+failureLimit) // a node can die during the wait
	defer cancel()
	return wait(ctx)
}

// awaitSilentNodes does the work of Confirm that can block on a disk. It calls say as [keys.Confirm] does.
func awaitSilentNodes(ctx context.Context, m host.Machine, device string, say func(news, problem string)) error {
	for device != "" {
		err := join.BeforeMount(ctx, m, device, func(news string) { say(news, "") })
		if err == nil {
			break
		}
		say("", err.Error()) // the caller limits the retries
		if err := m.Sleep(ctx, watch.CalmPause); err != nil {
			return err
		}
	}
	if !keys.Registered(m) {
		return nil
	}
	return keys.Confirm(ctx, m, device, say)
}

func confirmInChild(ctx context.Context, name string, tell func(string)) error {
	child := reexec.Command(confirmJob, name)
	child.Dir = "/"
	stream, err := reexec.StartStream(child, nil)
	if err != nil {
		return fmt.Errorf("start a process that reads the disks: %w", err)
	}
	defer stream.Kill()
	return follow(ctx, stream.Next, failureLimit, tell)
}

// follow reads the child's progress until it is done, or has failed or been silent for the limit.
func follow(ctx context.Context, next func(context.Context, any) error, limit time.Duration, tell func(string)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	failing := time.AfterFunc(limit, cancel)
	defer failing.Stop()
	problem, told := "", map[string]bool{"": true}
	for {
		var p progress
		err := next(ctx, &p)
		switch {
		case ctx.Err() != nil:
			message := fmt.Sprintf("a silent node is not fenced: %s; check the disk, and type: o2cb_ctl fence",
				cmp.Or(problem, "a disk does not answer"))
			// The errno tells a late mount that it may try again.
			return reexec.Failure{Errno: syscall.ETIMEDOUT, Message: message}.Err()
		case err != nil:
			return fmt.Errorf("the process that reads the disks gave no answer: %w", err)
		case p.Done:
			return p.Err(keys.ErrFenced)
		}
		problem = p.Problem
		if problem == "" {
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
		var mu sync.Mutex
		send := func(p progress) error {
			mu.Lock()
			defer mu.Unlock()
			return out.Encode(p)
		}
		say := func(news, problem string) { _ = send(progress{News: news, Problem: problem}) }
		err := awaitSilentNodes(context.Background(), host.Linux("/"), args[0], say)
		return send(progress{Done: true, Failure: reexec.Describe(err, keys.ErrFenced)})
	})
}
