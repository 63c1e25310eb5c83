// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/stored"
)

// TestStoredCopies: an upgrade leaves the copies in /run, and programs with different versions of the library share them.
func TestStoredCopies(t *testing.T) {
	for _, sample := range []string{"3700c06/once", "4b8674f/once"} {
		run := t.TempDir()
		stored.Unpack(t, sample, run)
		c := newCopy(t, run)
		if block, _ := c.Load(); len(block) != BlockSize || block[0] != FrameMagic {
			t.Errorf("%s: the block is %x", sample, block)
		}
		c.Save(make([]byte, BlockSize))
		if block, _ := c.Load(); block == nil || !IsBlank(block) {
			t.Errorf("%s: after Save, the block is %x", sample, block)
		}
		stored.Unpack(t, sample, run)
		c.Remove()
		if block, _ := c.Load(); block != nil {
			t.Errorf("%s: after Remove, the block is %x", sample, block)
		}
	}
}

// TestStoredDiskCopy: the copy on the disk outlasts each upgrade.
func TestStoredDiskCopy(t *testing.T) {
	c := newCopy(t, t.TempDir())
	stored.Unpack(t, "5ae949f/once", c.DiskDir)
	if block, age := c.Load(); len(block) != BlockSize || block[0] != FrameMagic || age != 0 {
		t.Errorf("the block is %x, and its age %v", block, age)
	}
}
