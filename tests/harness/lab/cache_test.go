// SPDX-License-Identifier: Apache-2.0

package lab_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

func TestWriteCache(t *testing.T) {
	t.Run("UML", func(t *testing.T) { testWriteCache(t) })
	t.Run("QEMU", func(t *testing.T) { testWriteCache(t, lab.QEMU()) })
}

func testWriteCache(t *testing.T, options ...lab.Option) {
	c := lab.Start(t, append(options, lab.Nodes(1), lab.Disk("data", "256K"), lab.WriteCache())...)
	n, random := c.Node(0), rand.New(rand.NewPCG(1, 0))
	if mode := n.MustRun("cat", "/sys/block/"+filepath.Base(c.Disk(0))+"/queue/write_cache").Stdout; mode != "write back\n" {
		t.Errorf("the guest sees the cache as %q, want write back", mode)
	}
	fill := func(letter, flags string) {
		n.MustShell(fmt.Sprintf("tr '\\0' %s </dev/zero | dd of=%s bs=64K count=4 iflag=fullblock oflag=direct %s", letter, c.Disk(0), flags))
	}
	// blocks returns the first letter of each block.
	blocks := func(file string) (letters []byte) {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for block := range slices.Chunk(data, 4096) {
			letters = append(letters, block[0])
		}
		return letters
	}
	// A flushed write is never lost, and some block has kept a later write than the block before it.
	check := func(file string) {
		t.Helper()
		got := blocks(file)
		if !regexp.MustCompile(`^[abc]*a[bc][abc]*$`).Match(got) || !bytes.Contains(got, []byte("c")) {
			t.Errorf("after a power cut the blocks are %q, want a, b and c in any order", got)
		}
	}

	fill("a", "conv=fsync")
	fill("b", "")
	fill("c", "")
	image := filepath.Join(t.TempDir(), "copy")
	c.CopyAfterCut(0, image, random)
	check(image)
	if got := blocks(c.DiskFile(0)); len(bytes.Trim(got, "c")) > 0 {
		t.Errorf("before the power cut the blocks are %q, want only c", got)
	}
	n.PowerOff()
	c.LoseCaches(random)
	check(c.DiskFile(0))
}
