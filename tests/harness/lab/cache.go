// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
)

// A disk's file always has the latest data. Its cache is an undo log, which preload/cache.c writes: the
// old contents of each sector that was written since the last flush.
const (
	undoSuffix = ".undo"
	sectorSize = 512
	recordSize = 2 * sectorSize // the sector's offset, padding, and the old contents

	// cacheSize is how much of the latest writes a power cut can lose. The disk has written the rest by itself.
	cacheSize = 1 << 20
	// cacheBlock is the unit in which the disk writes its cache back.
	cacheBlock = 4096
)

// LoseCaches cuts the power of the shared disks, which needs the option WriteCache. Each block with
// unflushed writes goes back to what it had at a random moment since the last flush. So a later
// write can survive an earlier one, and a write can be torn. Turn off the nodes that use the disks first.
func (c *Cluster) LoseCaches(random *rand.Rand) {
	c.tb.Helper()
	for _, disk := range c.disks {
		if err := undoWrites(disk+undoSuffix, disk, random); err != nil {
			c.tb.Fatalf("lab: lose the cache of %s: %v", disk, err)
		}
	}
	if err := c.emptyCaches(); err != nil {
		c.tb.Fatalf("lab: %v", err)
	}
}

// CopyAfterCut writes to a file what LoseCaches could leave of disk i now. It pauses the nodes for a
// moment, and does not change the disk.
func (c *Cluster) CopyAfterCut(i int, file string, random *rand.Rand) {
	c.tb.Helper()
	disk := c.DiskFile(i)
	c.WhilePaused(func() {
		c.copyDisk(disk, file)
		if err := undoWrites(disk+undoSuffix, file, random); err != nil {
			c.tb.Fatalf("lab: lose the cache of %s: %v", file, err)
		}
	})
}

// emptyCaches makes all writes so far durable. It also creates the logs.
func (c *Cluster) emptyCaches() error {
	if !c.config.writeCache {
		return nil
	}
	for _, disk := range c.disks {
		if err := os.WriteFile(disk+undoSuffix, nil, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// undoWrites applies a random part of an undo log to an image.
func undoWrites(logFile, image string, random *rand.Rand) error {
	log, err := os.ReadFile(logFile)
	if errors.Is(err, os.ErrNotExist) {
		return errors.New("the disk has no cache; add lab.WriteCache()")
	} else if err != nil {
		return err
	}
	records := slices.Collect(slices.Chunk(log, recordSize))
	records = records[max(0, len(records)-cacheSize/sectorSize):]
	f, err := os.OpenFile(image, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	firstLost := make(map[int64]int) // by block: an index of records
	for i, record := range slices.Backward(records) {
		offset := int64(binary.NativeEndian.Uint64(record))
		block := offset / cacheBlock
		if _, chosen := firstLost[block]; !chosen {
			firstLost[block] = random.IntN(len(records) + 1)
		}
		if i >= firstLost[block] {
			if _, err := f.WriteAt(record[sectorSize:], offset); err != nil {
				return errors.Join(err, f.Close())
			}
		}
	}
	return f.Close()
}
