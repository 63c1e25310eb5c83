// SPDX-License-Identifier: Apache-2.0

// Package joinwait keeps the programs of this node from joining a lock domain alone while another node may be in it.
//
// With a local heartbeat, two nodes see each other only if they write heartbeats to a common volume. Without one, each
// forms its own domain, and both can hold the same lock. The rule is that programs wait while a node that shares no running
// heartbeat with this one writes heartbeats to another listed volume. A listed volume is one in fstab or in the list of
// heartbeats.
//
// A node that starts later must follow the same rule, and can do so only if it lists a volume that runs here. So programs
// also wait for a stopped or dead node that has used another listed volume, and none of the running ones.
//
// Each start and each stop of a heartbeat begins a check. A start does so after its own first heartbeats. So if two
// nodes start on different volumes at once, at least one of them sees the other.
//
// A check is a child process and a record (dlmfs.JoinWaitFile), which has these states:
//
//   - undecided: the caller has created the record, and the child does not know yet.
//   - waiting: the record names the nodes and their volumes.
//   - finished: the record is empty. The child ends, unless a disk that has not answered may still lead back to waiting.
//
// A new check replaces the record with a new file. The older child then ends, and its last writes reach no reader. If a
// child is killed, programs keep waiting, and the service o2cb-fence begins a new check.
package joinwait

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/linux"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/o2net"
)

// job is the name of the child process. Its standard input is the record.
const job = "o2cb-join-wait"

func init() {
	reexec.Register(job, func([]string) error {
		if info, err := os.Stdin.Stat(); err != nil || !info.Mode().IsRegular() {
			return errors.New("only o2cb_ctl calls this program")
		}
		reexec.CloseInherited()
		reexec.SetName(job)
		watch(record{os.Stdin}, newChecker(thisMachine{}))
		return nil
	})
}

// AfterStart begins a check after the start of a local heartbeat, and does not wait for it. settled has the regions whose
// start has finished, including the new one.
func AfterStart(c *cluster.Cluster, settled []cluster.Region) error {
	// A record of an earlier check is always replaced, so that a program that follows the mount does not read an old result.
	if isPending("/") || hasIdleVolume("/", settled) && !allConnected(c) {
		return begin()
	}
	return nil
}

// AfterStop begins a check after the stop of a local heartbeat, and does not wait for it. c is the cluster before the stop,
// and settled has the remaining regions that are neither starting nor stopping.
//
// A connection proves nothing at this point, because the other node may just be stopping the remaining region.
func AfterStop(c *cluster.Cluster, settled []cluster.Region) error {
	// Without a heartbeat the kernel refuses each join, and the next start begins its own check.
	othersRemain := len(c.Regions) > 1
	if isPending("/") || othersRemain && len(c.Nodes) > 1 && hasIdleVolume("/", settled) {
		return begin()
	}
	return nil
}

// Supervise begins a new check whenever the child of an unfinished one has died, until ctx ends.
func Supervise(ctx context.Context) {
	for patience.Sleep(ctx, time.Second) == nil {
		if isAbandoned("/") {
			_ = begin() // the next round tries again
		}
	}
}

// allConnected reports whether the kernel has a connection to each other node. It connects only to nodes that it sees
// in one of its regions.
func allConnected(c *cluster.Cluster) bool {
	links, _ := o2net.Silences(c)
	return !slices.ContainsFunc(c.Nodes, func(n cluster.Node) bool {
		_, connected := links[n.Number]
		return !n.Local && !connected
	})
}

// begin makes programs wait, and starts the child that ends the wait.
func begin() error {
	if reexec.MoreRights() {
		return nil // A set-user-ID program runs no child jobs.
	}
	r, err := newRecord("/")
	if err != nil {
		return err
	}
	defer r.Close()
	child := reexec.Command(job)
	child.Dir = "/"
	child.Stdin = r.File
	child.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := child.Start(); err != nil {
		return err
	}
	go func() { _ = child.Wait() }() // reap it, or a daemon would collect zombies
	return nil
}

// watch repeats the check until programs may join, or a later check has taken over.
func watch(r record, c *checker) {
	for !r.isReplaced() {
		nodes, undecided := c.round()
		if len(nodes) > 0 || undecided {
			r.write(nodes)
		} else {
			_ = r.Truncate(0) // after a failure, o2cb-fence begins another check
			// A disk that seems to hang may only be slow. Later joins must wait if it then shows another node.
			if !c.lacksDisk {
				return
			}
		}
		time.Sleep(roundPause)
	}
}

// record is the open record of one check. It has a write lock for as long as the check runs.
type record struct{ *os.File }

// newRecord replaces the record with one that is undecided. It needs no free block in /run.
func newRecord(root string) (r record, err error) {
	path := rootpath.JoinNoFollow(root, dlmfs.JoinWaitFile)
	r.File, err = os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".")
	if err != nil {
		return record{}, err
	}
	// The lock comes first, because a user who can open the file could keep it from being locked.
	err = errors.Join(
		unix.FcntlFlock(r.Fd(), linux.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}),
		r.Truncate(1),
		r.Chmod(0o644),
	)
	if err == nil {
		err = os.Rename(r.Name(), path)
	}
	if err != nil {
		return record{}, errors.Join(err, os.Remove(r.Name()), r.Close())
	}
	return r, nil
}

// write stores the nodes for which programs wait. The file is never empty meanwhile, which would let them join. After
// a failure they wait without knowing the volume.
func (r record) write(nodes []dlmfs.Unshared) {
	text, _ := json.Marshal(nodes) // it has only plain types
	if _, err := r.WriteAt(text, 0); err == nil {
		_ = r.Truncate(int64(len(text)))
	}
}

// isReplaced reports whether the file has lost its name.
func (r record) isReplaced() bool {
	var st unix.Stat_t
	return unix.Fstat(int(r.Fd()), &st) != nil || st.Nlink == 0
}

// isPending reports whether the last check is unfinished.
func isPending(root string) bool {
	mustWait, _ := dlmfs.JoinWait(root)
	return mustWait
}

// isAbandoned reports whether the last check is unfinished, and has no process.
func isAbandoned(root string) bool {
	f, err := os.Open(rootpath.JoinNoFollow(root, dlmfs.JoinWaitFile))
	if err != nil {
		return false
	}
	defer f.Close()
	lock := unix.Flock_t{Type: unix.F_RDLCK}
	if unix.FcntlFlock(f.Fd(), linux.F_OFD_GETLK, &lock) != nil || lock.Type != unix.F_UNLCK {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Size() > 0
}
