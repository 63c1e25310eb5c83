// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"cmp"
	"io"
	"math"
	"os"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// heartbeatPeriod is fixed in the kernel.
const heartbeatPeriod = 2 * time.Second

// block reads a node's heartbeat block from the file of a disk.
func (s *site) block(disk, node int) volume.Slot { return s.blockOfSize(disk, node, 512) }

func (s *site) blockOfSize(disk, node, sector int) volume.Slot {
	s.Helper()
	f, err := os.Open(s.lab.DiskFile(disk))
	if err != nil {
		s.Fatal(err)
	}
	defer f.Close()
	start := s.volumeStart[disk]
	content := io.NewSectionReader(f, start, math.MaxInt64-start)
	v, err := volume.Read(content, sector)
	if err != nil {
		s.Fatal(err)
	}
	blocks, err := volume.ReadSlots(content, v.Area)
	if err != nil {
		s.Fatal(err)
	}
	for _, b := range blocks {
		if b.Number == node {
			return b
		}
	}
	return volume.Slot{}
}

// awaitHeartbeats returns just after a node has written some more heartbeats to a disk.
func (s *site) awaitHeartbeats(disk, node, count int) {
	s.Helper()
	for range count {
		was, end := s.block(disk, node), time.Now().Add(stepLimit)
		for s.block(disk, node) == was {
			if time.Now().After(end) {
				s.Fatalf("node %d writes no heartbeat to disk %d", node, disk)
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
}

// outlastDeadTime waits until node0 has had ample time to act on another node's silence. The service counts its
// own node's heartbeats, so the test does too. It needs short timeouts.
func (s *site) outlastDeadTime(disk int) {
	s.Helper()
	s.awaitHeartbeats(disk, 0, cmp.Or(s.threshold, rig.DeadThreshold)+3)
}
