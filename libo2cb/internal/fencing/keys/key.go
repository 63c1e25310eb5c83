// SPDX-License-Identifier: Apache-2.0

// Package keys is storage fencing. Each node registers a key on the shared disks, which refuse the writes of a machine
// without one. Two rules say when another node removes it (silence.go):
//
//   - A silent node loses its key on a disk before another node replays its journal there.
//   - A node keeps its key while it writes a heartbeat anywhere on that disk, or in a region that this node runs.
//
// The [Service] applies them to the disks in use, [Access] to a volume whose heartbeat starts, and [AwaitFenced] to one that
// is about to be mounted.
package keys

import (
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// key is a reservation key. From the highest byte down it has keyMark, two bytes of the CRC-32 of the
// cluster's name, the node's number, and four bytes with the time of the registration. The time makes each
// boot's key different, so a late fence cannot hit the node after its next boot.
//
// Other versions read these keys, so the layout never changes.
type key uint64

const (
	keyMark = 0xcb
	// maintenance is the node number in the key of a machine that only runs fsck.ocfs2 or mkfs.ocfs2.
	maintenance = 255
)

// clusterID is the upper three bytes of a key.
type clusterID uint32

func idOf(clusterName string) clusterID {
	return keyMark<<16 | clusterID(crc32.ChecksumIEEE([]byte(clusterName))&0xffff)
}

func (c clusterID) key(node int, now time.Time) key {
	return key(c)<<40 | key(node)<<32 | key(uint32(now.Unix()))
}

// offsetOf is subtracted from the time in a key, so that a node's disks get different keys. Watchdog fencing
// identifies the disks by their keys.
func offsetOf(disk host.Disk) time.Duration {
	return time.Duration(crc32.ChecksumIEEE([]byte(disk.ID))&0xfffff) * time.Second
}

func (k key) cluster() clusterID { return clusterID(k >> 40) }
func (k key) node() int          { return int(k >> 32 & 0xff) }
func (k key) marked() bool       { return k>>56 == keyMark }
func (k key) String() string     { return fmt.Sprintf("%#016x", uint64(k)) }

// splitKeys returns the distinct keys of a cluster, and the others. The kernel leaves the key 0 on an NVMe
// disk when another program unregisters through it.
func splitKeys(all []uint64, c clusterID) (own, foreign []key) {
	for _, raw := range slices.Compact(slices.Sorted(slices.Values(all))) {
		if k := key(raw); k.cluster() == c {
			own = append(own, k)
		} else if k != 0 {
			foreign = append(foreign, k)
		}
	}
	return own, foreign
}

// keyOf returns the last key of a node, or 0.
func keyOf(keys []key, node int) key {
	for _, k := range slices.Backward(keys) {
		if k.node() == node {
			return k
		}
	}
	return 0
}

// keyless returns those of the nodes that have no key.
func keyless(nodes []int, keys []key) []int {
	return slices.DeleteFunc(slices.Clone(nodes), func(n int) bool { return keyOf(keys, n) != 0 })
}
