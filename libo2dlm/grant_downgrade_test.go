// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// The caller of setShared closes a descriptor that was refused. If the grant kept it too, the release would
// close that number again, when it may belong to another file of the program.
func TestFailedDowngradeKeepsNoDescriptor(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	open := func() int {
		fd, err := unix.Open(path, unix.O_CREAT|unix.O_RDWR|unix.O_CLOEXEC, 0o600)
		fixture.Must(t, err)
		t.Cleanup(func() { unix.Close(fd) })
		return fd
	}
	exclusive := open()
	fixture.Must(t, unix.Flock(exclusive, unix.LOCK_EX)) // this makes the flock of the shared descriptor fail
	g := &grant{shared: lockfd.None, exclusive: exclusive, flocked: exclusive, downgraded: true}

	if g.setShared(open()) {
		t.Fatal("the downgrade has succeeded without its flock")
	}
	if g.shared != lockfd.None || !g.isDowngraded() {
		t.Errorf("the grant has the shared descriptor %d, and downgraded is %t; want none, and true", g.shared, g.isDowngraded())
	}
}
