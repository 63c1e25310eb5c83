// SPDX-License-Identifier: Apache-2.0

package libo2dlm_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// joinAgentNode joins as a process on a node does, with an agent for its leases. Processes with the same
// run are of one node; a container has a run of its own.
func joinAgentNode(t *testing.T, mount, run string) *libo2dlm.Domain {
	t.Helper()
	libo2dlm.SetRun(t.Setenv, run)
	d, err := libo2dlm.JoinNode(t.Context(), domain, mount, run, libo2dlm.JoinOptions{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	// The first question starts the agent, which is to see this run.
	if _, err := d.Lease("r", nil).Owner(t.Context()); err != nil && !errors.Is(err, libo2dlm.ErrNoOwner) {
		t.Fatal(err)
	}
	return d
}

// A process owns a lease only if it got the files that hold it.
func TestLeaseWithoutDescriptors(t *testing.T) {
	for free := range 3 {
		mount, run := newMount(t), t.TempDir()
		l, other := joinAgentNode(t, mount, run).Lease("r", quickly), joinAgentNode(t, mount, run).Lease("r", quickly)
		full := fillDescriptors(t, free)
		owned, err := l.Try(nil)
		full()
		if want := free == 2; owned != want || l.Owned() != want || !want && !errors.Is(err, unix.EMFILE) {
			t.Errorf("with %d free numbers Try returned %v, %v; owned: %v", free, owned, err, l.Owned())
		}
		if owned {
			resign(t, l)
		}
		campaign(t, other, "the next one")
		if left := other.Left(); left != libo2dlm.LeftNothing {
			t.Errorf("with %d free numbers the next owner finds %d", free, left)
		}
		resign(t, other)
	}
}

// fillDescriptors leaves the process so many free numbers for descriptors, until the function that
// it returns is called.
func fillDescriptors(t *testing.T, free int) (empty func()) {
	t.Helper()
	var old unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &old); err != nil {
		t.Fatal(err)
	}
	var files []int
	for highest := 0; highest < 64 || len(files) <= free; {
		fd, err := unix.Open("/dev/null", unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		files, highest = append(files, fd), max(highest, fd)
	}
	last := files[len(files)-1]
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: uint64(last) + 1, Max: old.Max}); err != nil {
		t.Fatal(err)
	}
	for range free {
		unix.Close(files[len(files)-1])
		files = files[:len(files)-1]
	}
	return func() {
		if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &old); err != nil {
			t.Error(err)
		}
		for _, fd := range files {
			unix.Close(fd)
		}
	}
}

// A container has a directory /run of its own, and so has a unit that asks for one. Their node and
// they do not own a lease together all the same.
func TestLeaseInContainer(t *testing.T) {
	mount := newMount(t)
	node, container := joinAgentNode(t, mount, t.TempDir()).Lease("r", quickly), joinAgentNode(t, mount, t.TempDir()).Lease("r", quickly)
	campaign(t, node, "node")
	if owned, err := container.Try([]byte("container")); owned || err != nil {
		t.Errorf("beside the owner on the node Try returned %v, %v", owned, err)
	}
	resign(t, node)
	campaign(t, container, "container")
	if owned, err := node.Try([]byte("node")); owned || err != nil {
		t.Errorf("beside the owner in the container Try returned %v, %v", owned, err)
	}
	resign(t, container)
}

// setuid MOUNT asks for a lease as a setuid program of root does that another user has started.
func setuid(args []string) error {
	if libo2dlm.IsAgent() {
		return errors.New("the main function of a setuid program runs a second time")
	}
	const unprivileged, root = 65534, 0
	if err := unix.Setresuid(unprivileged, root, root); err != nil {
		return fmt.Errorf("setresuid: %w", err)
	}
	d, err := libo2dlm.JoinAsChild(context.Background(), domain, args[0])
	if err != nil {
		return err
	}
	if owned, err := d.Lease("r", nil).Try(nil); owned || !errors.Is(err, errors.ErrUnsupported) {
		return fmt.Errorf("Try returned %v, %w", owned, err)
	}
	return d.Close()
}

// A setuid program is not started again to make requests.
func TestLeaseOfSetuidProgram(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can have the rights of another user")
	}
	mount := newMount(t)
	libo2dlm.SetRun(t.Setenv, t.TempDir())
	if out, err := program(t, "setuid", mount).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

// A call with a cancelled context returns its error and changes nothing.
func TestLeaseAfterItsContext(t *testing.T) {
	d := joinAgentNode(t, newMount(t), t.TempDir())
	l := d.Lease("r", quickly)
	campaign(t, l, "first")
	defer resign(t, l)
	owner, err := l.Owner(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	expect(t, l.AskOwner(ended, owner), context.Canceled)
	expect(t, l.Proclaim(ended, []byte("second")), context.Canceled)
	select {
	case <-l.Asked():
		t.Error("the owner was asked to resign")
	case <-time.After(20 * quickly.Poll):
	}
	if now, err := l.Owner(t.Context()); err != nil || string(now.Info) != "first" {
		t.Errorf("the owner is %q, %v", now.Info, err)
	}
}

// The first try of a program gets a free lease or permit, even if the agent starts slowly.
func TestTryAwaitsSlowAgent(t *testing.T) {
	libo2dlm.SlowAgents(t.Setenv)
	join := func() *libo2dlm.Domain {
		run := t.TempDir()
		libo2dlm.SetRun(t.Setenv, run)
		d, err := libo2dlm.JoinNode(t.Context(), domain, newMount(t), run, libo2dlm.JoinOptions{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { d.Close() })
		return d
	}
	l := join().Lease("r", quickly)
	if owned, err := l.Try(nil); !owned || err != nil {
		t.Errorf("Try: %v, %v", owned, err)
	}
	resign(t, l)

	permit, err := join().Semaphore("s", 1).TryAcquire()
	if err != nil {
		t.Fatalf("TryAcquire: %v", err)
	}
	if err := permit.Release(); err != nil {
		t.Error(err)
	}
}
