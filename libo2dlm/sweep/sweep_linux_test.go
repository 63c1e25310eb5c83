// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockflag"
)

// These tests use a plain directory in place of dlmfs. tests/locks has the leases and the other nodes.

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); !done(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("not in time: %s", what)
		}
	}
}

// raise opens a file in a domain with the flock of a holder.
func raise(t *testing.T, mount, domain, name string) *os.File {
	t.Helper()
	if err := os.MkdirAll(filepath.Join(mount, domain), 0o700); err != nil {
		t.Fatal(err)
	}
	// The sweep must not see the file before it has the flock. A real holder has the flag's claim for that.
	file, err := os.CreateTemp(mount+"/..", "")
	if err == nil {
		err = unix.Flock(int(file.Fd()), unix.LOCK_EX)
	}
	if err == nil {
		err = os.Link(file.Name(), filepath.Join(mount, domain, name))
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	return file
}

func TestSweep(t *testing.T) {
	mount, claimDir := t.TempDir(), filepath.Join(t.TempDir(), "dlm")
	isGone := func(domain, name string) func() bool {
		return func() bool {
			_, err := os.Stat(filepath.Join(mount, domain, name))
			return err != nil
		}
	}
	stale, live, later := dlmfs.Flag("stale"), dlmfs.Flag("live"), dlmfs.Flag("later")
	raise(t, mount, "old", stale).Close()
	raise(t, mount, "old", "lock").Close()
	raise(t, mount, dlmfs.ClinitDomain, stale).Close()
	holder := raise(t, mount, "old", live)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error)
	go func() { ended <- run(ctx, mount, claimDir) }()
	eventually(t, "a flag from before the start is removed", isGone("old", stale))
	if !lockflag.IsSwept(claimDir, int(holder.Fd())) {
		t.Error("the sweep is not announced")
	}

	raise(t, mount, "new", later).Close()
	eventually(t, "a flag in a new domain is removed", isGone("new", later))
	if isGone("old", live)() || isGone("old", "lock")() || isGone(dlmfs.ClinitDomain, stale)() {
		t.Error("the sweep has removed a raised flag, a lock, or a file of clinit")
	}
	holder.Close()
	eventually(t, "a flag is removed after its close", isGone("old", live))

	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if lockflag.IsSwept(claimDir, int(raise(t, mount, "old", "probe").Fd())) {
		t.Error("the sweep is still announced")
	}
}
