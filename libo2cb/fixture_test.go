// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"net/netip"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/internal/regiontest"
)

const conf2 = fixture.Config

var (
	machine       = fixture.Machine
	onlineMachine = fixture.Online
	says          = fixture.Says
	appendTo      = fixture.Append
)

// manager lays the files of a machine out and returns its manager, whose host
// has the address 10.0.0.1, and its root, which ROOT in a content stands for.
func manager(t testing.TB, files map[string]string, o Options) (*Manager, string) {
	t.Helper()
	regiontest.ExpectNoSemaphores(t, regionB)
	o.Root = fixture.Lay(t, files, fixture.Descriptors)
	return manage(o), o.Root
}

func manage(o Options) *Manager {
	m := New(o)
	m.addresses = func() ([]netip.Prefix, error) {
		return []netip.Prefix{netip.MustParsePrefix("127.0.0.1/8"), netip.MustParsePrefix("10.0.0.1/24")}, nil
	}
	return m
}

// busyMachine is the manager of a machine whose processes use volumes and locks.
func busyMachine(t testing.TB) (*Manager, string) {
	t.Helper()
	id, err := procfs.MountOf(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	root := fixture.Busy(t, id)
	return manage(Options{Root: root}), root
}
