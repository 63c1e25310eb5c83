// SPDX-License-Identifier: Apache-2.0

package usage

import (
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

var (
	machine       = fixture.Machine
	onlineMachine = fixture.Online
	says          = fixture.Says
	write         = fixture.Write
	appendTo      = fixture.Append
)

// view lays the files of a machine out and returns its view and its root.
func view(t testing.TB, files map[string]string) (*View, string) {
	t.Helper()
	root := fixture.Lay(t, files, fixture.Descriptors)
	return New(root, stack.New(root, nil)), root
}

// busyMachine is the view of a machine whose processes use volumes and locks.
func busyMachine(t testing.TB) (*View, string) {
	t.Helper()
	id, err := procfs.MountOf(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	root := fixture.Busy(t, id)
	return New(root, stack.New(root, nil)), root
}

// joining is a stack whose dlmfs does not answer until a join ends.
type joining struct {
	Stack
	end chan struct{}
}

func (j joining) DLMFS() (string, error) { <-j.end; return j.Stack.DLMFS() }
