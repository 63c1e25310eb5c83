// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// This file defines the reservation keys. A key names its cluster and its node, so that any node can tell from the list
// of a disk's keys which machines can write to that disk.

// key is a reservation key. The value 0 means no key. From the highest byte down, a key has:
//
//	1 byte   keyPrefix
//	2 bytes  the lower half of the CRC-32 of the cluster's name
//	1 byte   the node's number
//	4 bytes  the time of the registration
//
// The time gives each boot another key. Without it, a late fence of one boot could remove the key of the next boot.
//
// Other versions read these keys, so the layout never changes.
type key uint64

const (
	// keyPrefix tells the keys of O2CB from those of other programs.
	keyPrefix = 0xcb
	// maintenance is the node number in the key of a machine that only runs fsck.ocfs2 or mkfs.ocfs2.
	maintenance = 255
)

// clusterID is the upper three bytes of a key.
type clusterID uint32

// idOf returns the ID of the cluster with the given name.
func idOf(clusterName string) clusterID {
	return keyPrefix<<16 | clusterID(crc32.ChecksumIEEE([]byte(clusterName))&0xffff)
}

// key returns a new key for a node of the cluster.
func (c clusterID) key(node int, now time.Time) key {
	return key(c)<<40 | key(node)<<32 | key(uint32(now.Unix()))
}

// offsetOf returns a duration that is subtracted from the time in a key, so that a node's disks get different keys.
// Watchdog fencing identifies the disks by their keys. With equal keys, it could take one disk for another.
func offsetOf(disk host.Disk) time.Duration {
	return time.Duration(crc32.ChecksumIEEE([]byte(disk.ID))&0xfffff) * time.Second
}

func (k key) cluster() clusterID { return clusterID(k >> 40) }
func (k key) node() int          { return int(k >> 32 & 0xff) }
func (k key) hasPrefix() bool    { return k>>56 == keyPrefix }
func (k key) String() string     { return fmt.Sprintf("%#016x", uint64(k)) }

// splitKeys divides the keys of a disk into those of a cluster and all others. Both results are sorted, and have no
// duplicates.
func splitKeys(all []uint64, c clusterID) (own, foreign []key) {
	for _, raw := range sortedUnique(all) {
		k := key(raw)
		if k.cluster() == c {
			own = append(own, k)
			continue
		}
		// The kernel leaves the key 0 on an NVMe disk when another program unregisters through it.
		if k != 0 {
			foreign = append(foreign, k)
		}
	}
	return own, foreign
}

// keyOf returns the last key of a node in a list, or 0 if the node has none.
func keyOf(keys []key, node int) key {
	for _, k := range slices.Backward(keys) {
		if k.node() == node {
			return k
		}
	}
	return 0
}

// filterKeys returns the keys for which match returns true.
func filterKeys(keys []key, match func(key) bool) (matching []key) {
	for _, k := range keys {
		if match(k) {
			matching = append(matching, k)
		}
	}
	return matching
}

// keyless returns those of the nodes that have no key in a list.
func keyless(nodes []int, keys []key) (missing []int) {
	for _, node := range nodes {
		if keyOf(keys, node) == 0 {
			missing = append(missing, node)
		}
	}
	return missing
}

// sortedUnique returns a sorted copy of a list, without duplicates.
func sortedUnique[T cmp.Ordered](list []T) []T {
	return slices.Compact(slices.Sorted(slices.Values(list)))
}
