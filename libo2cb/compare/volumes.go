// SPDX-License-Identifier: Apache-2.0

package compare

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/mounts/mountsource"
	"github.com/o2cb-go/o2cb/internal/sys/debugfs"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file finds mount points at which two nodes have mounted different
// storage: another volume, another folder of the same volume (a bind mount), or
// a copy of the disk with the same UUID.

// mountRecord is what a node publishes about its mounts, in the layout of the value block.
type mountRecord struct {
	Time   uint32 // in Unix seconds, by the clock that also stamps the node's heartbeats
	Mounts [10]mountSum
}

// mountSum is a mount point and its source, shortened to fit.
type mountSum struct {
	Path   [3]byte // a checksum; zero in an unused entry
	UUID   [2]byte // its beginning
	Folder byte    // a checksum
}

// sumOfMount shortens a mount to its entry. It sets the lowest bit of the
// path's checksum, so that a used entry is never zero.
func sumOfMount(path string, s mountsource.Source) mountSum {
	crc := crc32.ChecksumIEEE([]byte(path))
	sum := mountSum{Path: [3]byte{byte(crc) | 1, byte(crc >> 8), byte(crc >> 16)}, Folder: byte(checksum(s.Folder))}
	uuid, _ := hex.DecodeString(s.UUID) // the region of a volume has a valid name
	copy(sum.UUID[:], uuid)
	return sum
}

// readMounts returns the mounts of the volumes that have a heartbeat. The UUID of another volume is only on its disk.
func (q *Inquiry) readMounts() map[string]mountsource.Source {
	uuids := make(map[string]string)
	for _, r := range q.cluster.Regions {
		uuids[r.Device] = r.Name
	}
	mounts := mountsource.Machine{Root: q.Root, Node: q.cluster.Local().Name, Systemd: unitfile.HasSystemd(q.Root),
		UUID: func(device string) string { return uuids[device] }}.Read()
	maps.DeleteFunc(mounts, func(_ string, s mountsource.Source) bool { return s.UUID == "" })
	return mounts
}

// encodeMounts returns a value block with the mounts that fit. Whole volumes come first.
func encodeMounts(mounts map[string]mountsource.Source, now time.Time) []byte {
	paths := slices.SortedFunc(maps.Keys(mounts), func(a, b string) int {
		return cmp.Or(cmp.Compare(mounts[a].Folder, mounts[b].Folder), cmp.Compare(a, b))
	})
	r := mountRecord{Time: uint32(now.Unix())}
	for i, path := range paths[:min(len(paths), len(r.Mounts))] {
		r.Mounts[i] = sumOfMount(path, mounts[path])
	}
	block, _ := binary.Append(nil, binary.BigEndian, r) // the type has a fixed size
	return block
}

// compareMounts returns the mount points that both nodes have, and behind which they have different storage.
func (q *Inquiry) compareMounts(ctx context.Context, peer int, block []byte) (found []peers.Difference) {
	var theirs mountRecord
	if _, err := binary.Decode(block, binary.BigEndian, &theirs); err != nil {
		return nil
	}
	for _, path := range slices.Sorted(maps.Keys(q.mounts)) {
		source := q.mounts[path]
		add := func(setting, there string) {
			found = append(found, peers.Difference{Setting: setting, Path: path, Own: source.String(), Theirs: there})
		}
		own := sumOfMount(path, source)
		i := slices.IndexFunc(theirs.Mounts[:], func(m mountSum) bool { return m.Path == own.Path })
		publishedAt := time.Unix(int64(theirs.Time), 0)
		switch {
		case i < 0: // the peer has not published this mount point
		case theirs.Mounts[i].UUID != own.UUID:
			add(mountsource.SettingVolume, fmt.Sprintf("another volume (%X...)", theirs.Mounts[i].UUID))
		case theirs.Mounts[i].Folder != own.Folder:
			add(mountsource.SettingVolume, "another folder")
		case !source.IsBind() && q.wasAbsent(ctx, *q.cluster.Region(source.UUID), peer, publishedAt):
			add(mountsource.SettingDisk, "another disk with the same UUID")
		}
	}
	return found
}

// wasAbsent reports whether a peer wrote no heartbeats to this node's disk at a
// time when it had mounted the volume. The peer then uses a copy of the disk.
// mounted is the time of the peer's record. Heartbeats are compared with that
// time and not with the present, so the answer stays right if the peer has
// unmounted since. wasAbsent returns false if it cannot tell.
func (q *Inquiry) wasAbsent(ctx context.Context, r cluster.Region, peer int, mounted time.Time) bool {
	if q.Blocks == nil || len(q.cluster.Regions) == 1 { // a peer that answers shares one region
		return false
	}
	mount, _ := stack.New(q.Root, nil).DebugFS() // without it, the disk is read
	if slices.Contains(debugfs.Nodes(mount, "o2hb/"+r.Name+"/livenodes"), peer) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, blockReadTimeout)
	defer cancel()
	slots, err := q.Blocks(ctx, r)
	return err == nil && !slices.ContainsFunc(slots, func(s volume.Slot) bool {
		// Sequence is the time of the last heartbeat, by the peer's clock.
		return s.Number == peer && time.Unix(int64(s.Sequence), 0).After(mounted.Add(-q.own.Timing.DeadTime()))
	})
}
