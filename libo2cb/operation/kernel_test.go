// SPDX-License-Identifier: Apache-2.0

package operation

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/silent"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
)

// A plan that only adds nodes is compared with the kernel by the names of the nodes. Any other plan
// is compared in full.
func TestChangeBetweenPlanAndSteps(t *testing.T) {
	add := func(nodes []cluster.Node) []cluster.Node {
		return append(nodes, cluster.Node{Name: "new", Number: 99, Address: netip.MustParseAddr("10.0.0.99"), Port: 7777})
	}
	remove := func(nodes []cluster.Node) []cluster.Node { return nodes[:len(nodes)-1] }
	newPort := func(node string) error { return os.WriteFile(filepath.Join(node, "ipv4_port"), []byte("1\n"), 0o644) }
	rename := func(node string) error { return os.Rename(node, node+"2") }
	errFirstStep := errors.New("the first step begins")
	for _, c := range []struct {
		name   string
		edit   func([]cluster.Node) []cluster.Node
		change func(node string) error
		want   error
	}{
		{"add, a node is gone", add, os.RemoveAll, plan.ErrStale},
		{"add, a node has another name", add, rename, plan.ErrStale},
		{"add, a node has another port", add, newPort, errFirstStep},
		{"remove, a node has another port", remove, newPort, plan.ErrStale},
	} {
		t.Run(c.name, func(t *testing.T) {
			root := fixture.Lay(t, fixture.Online(), fixture.Descriptors)
			r := &Runner{Root: root, Log: silent.Or(nil), Observe: func(plan.Event) error { return errFirstStep }}
			kernel := configfs.New(r.path("sys/kernel/config"))
			have, err := ReadCluster(kernel)
			if err != nil {
				t.Fatal(err)
			}
			want := *have
			want.Nodes = c.edit(slices.Clone(have.Nodes))
			p, err := plan.Between(have, &want)
			if err != nil {
				t.Fatal(err)
			}
			last := have.Nodes[len(have.Nodes)-1]
			if err := c.change(filepath.Join(kernel.MountPoint(), "cluster", have.Name, "node", last.Name)); err != nil {
				t.Fatal(err)
			}
			if err := r.run(t.Context(), kernel, &Operation{Name: "test"}, p); !errors.Is(err, c.want) {
				t.Errorf("run() = %v, want %v", err, c.want)
			}
		})
	}
}
