// SPDX-License-Identifier: Apache-2.0

package programs

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

func TestMain(m *testing.M) {
	lab.Main(m, map[string]func([]string) int{"changer": changer, "observer": observer})
}

const mountPoint = "/srv/data"

// TestSharedVolume checks the page on the lab's usual kernel.
func TestSharedVolume(t *testing.T) {
	c := mounted(t)
	t.Run("table", func(t *testing.T) { testTable(t, c) })
	t.Run("warning", func(t *testing.T) { testKernelWarning(t, c) })
	t.Run("appends", func(t *testing.T) { testAppends(t, c) })
	t.Run("examples", func(t *testing.T) { testExamples(t, c) })
	t.Run("log", func(t *testing.T) { testSharedLog(t, c) })
	t.Run("moved folder", func(t *testing.T) { testMovedFolder(t, c) })
}

// TestSharedVolumeStock checks the page on Debian's own kernel. Each of the parts kernel-* runs it for its release.
func TestSharedVolumeStock(t *testing.T) {
	rig.Soak(t) // CI runs TestSharedVolume
	c := mounted(t, lab.QEMU())
	t.Run("table", func(t *testing.T) { testTable(t, c) })
	t.Run("warning", func(t *testing.T) { testKernelWarning(t, c) })
	t.Run("appends", func(t *testing.T) { testLockedAppends(t, c, ">>", "", 3) })
	t.Run("moved folder", func(t *testing.T) { testMovedFolder(t, c) })
}

// mounted starts two nodes with one volume.
func mounted(t *testing.T, options ...lab.Option) *lab.Cluster {
	c := lab.Start(t, append(options, lab.Nodes(2), lab.Disk("data", "128M"), lab.Memory("512M"))...)
	for _, n := range c.Nodes() {
		rig.Install(t, n, "clinit", "clstat", "clbuild")
	}
	rig.OnlineWithDefaults(t, c)
	c.Node(0).MustShell("mkfs.ocfs2 -q -x -b 4K -C 4K -N 2 -J size=8M --cluster-stack=o2cb --cluster-name=" + rig.Name + " " + c.Disk(0))
	rig.Together(t, c.Nodes(), "mkdir -p "+mountPoint+" && mount -t ocfs2 -o barrier=1 "+c.Disk(0)+" "+mountPoint)
	return c
}
