// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"os/exec"
	"slices"
)

// Save copies all disks, those of KeepRoot too, while the nodes are paused. restore cuts the power of
// all nodes and puts the copies back. It can be called more than once. A second Save replaces the copies.
func (c *Cluster) Save() (restore func()) {
	c.tb.Helper()
	files := slices.Concat(c.disks, c.roots)
	c.WhilePaused(func() {
		for _, file := range files {
			c.copyDisk(file, file+".saved")
		}
	})
	return func() {
		c.tb.Helper()
		for _, n := range c.nodes {
			n.PowerOff()
		}
		for _, file := range files {
			c.copyDisk(file+".saved", file)
		}
		if err := c.emptyCaches(); err != nil {
			c.tb.Fatalf("lab: %v", err)
		}
	}
}

func (c *Cluster) copyDisk(from, to string) {
	c.tb.Helper()
	cmd := exec.Command("cp", "--sparse=always", from, to)
	if out, err := cmd.CombinedOutput(); err != nil {
		c.tb.Fatalf("lab: %s: %v: %s", cmd, err, out)
	}
}
